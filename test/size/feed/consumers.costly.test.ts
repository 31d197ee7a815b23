import { describe, expect, it } from 'vitest';
import { applied, largeCluster } from '../../../bench/size/large-cluster.js';
import { encodeFeedCursor } from '../../../src/core/feed/feed-cursor.js';
import { FEED_LIMITS } from '../../../src/core/feed/feed-limits.js';
import { clusterViewOf } from '../../../src/core/metadata/cluster-view.js';
import { RING_SIZE, tokenOf } from '../../../src/core/ring/token.js';
import { encodeDataKey } from '../../../src/core/version/data-key.js';
import { makeRecord } from '../../../src/core/version/record-codec.js';
import { pause } from '../../../src/env/pause.js';
import type { BatchOperation, Storage } from '../../../src/env/storage.js';
import { TaskGroup } from '../../../src/env/task-group.js';
import { eachTurn } from '../../../src/host/turn.js';
import { LatencyMeter } from '../../../src/measures/latency-meter.js';
import { FeedPace } from '../../../src/node/feed/feed-pace.js';
import {
  NoteReplica,
  type FeedRequest,
  type NoteReplicaParts,
} from '../../../src/node/feed/note-replica.js';
import { NoteSources, type NoteSourcesParts } from '../../../src/node/feed/note-sources.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { SimProcess } from '../../../src/sim/sim-process.js';
import { byteText } from '../../../src/stdx/byte-text.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { NoteLog } from '../../../src/store/feed/note-log.js';
import { defined } from '../../support/defined.js';

const NONE = new Uint8Array(0);
const EMPTY = { iterate: () => [] } as unknown as Storage;
const RECORD = {
  version: { ms: 1, logical: 0, writerHi: 0, writerLo: 1 },
  tombstone: false,
  value: NONE,
};

/** Each member has its real notes and serves them, over a map in place of its store. */
async function clusterOf(size: number) {
  const alter = {
    kind: 'alter-namespace',
    id: 1,
    defaultTtlMs: undefined,
    defaultLevel: 'quorum',
  } as const;
  const view = clusterViewOf(applied(largeCluster(size), { changesMs: 60_000, ...alter }));
  const scheduler = new Scheduler(eachTurn);
  const clock = new SimProcess('all', scheduler);
  const metadata = { current: () => view };
  const nodes = new Map<string, { replica: NoteReplica; note(dataKey: Uint8Array): void }>();
  for (const { nodeId } of view.metadata.members) {
    const stored = new Map<string, Uint8Array>();
    const write = (operations: readonly BatchOperation[]): void => {
      for (const one of operations)
        if (one.type === 'put') stored.set(byteText(one.key), one.value);
    };
    const notes = await NoteLog.open({ clock, random: new SeededRandom(1) }, EMPTY, 1);
    const parts = {
      ownId: nodeId,
      clock,
      metadata,
      notes,
      tasks: new TaskGroup(clock),
      pace: new FeedPace({ clock, meter: new LatencyMeter(clock), utilisation: () => undefined }),
      recovery: { isOver: () => true },
    };
    const replica = new NoteReplica(parts as unknown as NoteReplicaParts);
    notes.start(
      {
        readSystem: (keys) => Promise.resolve(keys.map((key) => stored.get(byteText(key)))),
        writeSystem: (_, done) => {
          write(notes.extraOperations());
          done({ kind: 'written' });
        },
        atRest: (run) => run(undefined),
      },
      replica,
    );
    const note = (dataKey: Uint8Array): void =>
      write(notes.derive([{ dataKey, before: undefined, after: makeRecord(dataKey, RECORD) }]));
    nodes.set(nodeId, { replica, note });
  }
  return { view, scheduler, clock, metadata, nodes };
}

/** Follows one of `workers` shares for ten seconds. The keys are written in the first five. */
async function consume(size: number, { workers = 1, writes = 0, down = '' }) {
  const { view, scheduler, clock, metadata, nodes } = await clusterOf(size);
  const state = view.metadata;
  const scope = { state, namespace: state.namespaces[0]! };
  const counts = { requests: 0, notes: 0 };
  const dead = new Set(
    state.members.filter(({ rack }) => rack === down).map(({ nodeId }) => nodeId),
  );
  const linkTo = (nodeId: string) => ({
    repair: (request: FeedRequest, ms: number) => {
      counts.requests += 1;
      return defined(nodes.get(nodeId)).replica.handle(request, ms);
    },
  });
  const parts = {
    clock,
    metadata,
    peers: { linkTo },
    context: { router: { isAlive: (id: string) => !dead.has(id) } },
  };
  const filter = { feed: state.epoch, prefix: NONE, fromToken: 0, toToken: RING_SIZE / workers };
  const sources = new NoteSources(
    parts as unknown as NoteSourcesParts,
    { scope, filter, onReply: () => undefined },
    'now',
  );
  const turn = async (): Promise<void> => {
    sources.review(scope);
    for (const entry of sources.due()) {
      counts.notes += entry.notes.length;
      entry.notes = [];
      entry.source.advance();
    }
    sources.request();
    await scheduler.settle(pause(clock, 100), 1_000);
  };
  while (!sources.hasStarted) await turn();
  Object.assign(counts, { requests: 0 });
  for (let n = 0; n < 100; n++) {
    for (let i = 0; i < writes / 50 && n < 50; i++) {
      const key = utf8Encode(`k${n}.${i}`);
      const token = tokenOf(key);
      for (const nodeId of view.ownersOf(scope.namespace, token).write)
        defined(nodes.get(nodeId)).note(encodeDataKey({ namespace: 1, token, key }));
    }
    await turn();
  }
  const fixed = { scope: 0, filter: 0, feed: 0, nonce: 0, scan: undefined };
  return { ...counts, cursor: encodeFeedCursor({ ...fixed, ...sources.positions() }) };
}

describe.each([300, 1_200])('a consumer of %i members', (size) => {
  it('asks each once in ten idle seconds, has a cursor under 32 KB, and needs no node of a lost rack', async () => {
    const { requests, cursor } = await consume(size, {});
    expect(FEED_LIMITS.pollMs).toBe(10_000);
    expect(requests).toBe(size);
    expect(cursor.length).toBeLessThan(32_000);
    expect((await consume(size, { down: 'rack1' })).requests).toBe((2 * size) / 3);
  });

  it('gets notes and sends further requests in proportion to its share', async () => {
    const all = await consume(size, { writes: 800 });
    const one = await consume(size, { writes: 800, workers: 16 });
    expect(all.notes).toBe(3 * 800);
    expect(one.notes).toBeGreaterThan(all.notes / 32);
    expect(one.notes).toBeLessThan(all.notes / 10);
    expect(one.requests - size).toBeLessThanOrEqual(one.notes);
  });
});
