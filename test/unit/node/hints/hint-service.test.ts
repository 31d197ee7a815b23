import { beforeEach, describe, expect, it, vi } from 'vitest';
import type { DataReply, DataRequest } from '../../../../src/core/messages.js';
import { clusterViewOf } from '../../../../src/core/metadata/cluster-view.js';
import type { ClusterSettings } from '../../../../src/core/settings.js';
import { encodeDataKey } from '../../../../src/core/version/data-key.js';
import { encodeRecord } from '../../../../src/core/version/record-codec.js';
import type { LivenessState } from '../../../../src/core/views/node-views.js';
import { TaskGroup } from '../../../../src/env/task-group.js';
import type { CorruptTarget } from '../../../../src/node/hints/hint-delivery.js';
import { HintService, type HintServiceParts } from '../../../../src/node/hints/hint-service.js';
import type { MetadataService, MissedWrite } from '../../../../src/node/services.js';
import { utf8Decode, utf8Encode } from '../../../../src/stdx/bytes.js';
import { lowestBudget } from '../../../support/cluster/fixed-budget.js';
import type { CoordinatingNode } from '../coordinator/coordinating-node.js';
import { TestCluster } from '../coordinator/test-cluster.js';

const VALUE_BYTES = 10_000;

let cluster: TestCluster;
let n1: CoordinatingNode;
let n3: CoordinatingNode;
let liveness: LivenessState;
let messages: string[];
let corrupt: CorruptTarget[];

beforeEach(async () => {
  cluster = await TestCluster.start();
  [n1, n3] = [cluster.node('n1'), cluster.node('n3')];
  liveness = 'down';
  messages = [];
  corrupt = [];
});

/** Starts a hint service on n1's store and links. */
function begin(options: Partial<HintServiceParts> = {}): HintService {
  const { process, metrics, metadata, store, unlikely, log } = n1;
  const hints = new HintService({
    clock: process,
    tasks: new TaskGroup(process),
    buggify: unlikely.buggify,
    log: log.logger('hints'),
    metrics,
    metadata,
    store,
    boot: 1,
    liveness: { stateOf: () => liveness },
    peers: {
      linkTo: (nodeId) => n1.links.get(nodeId),
      nameOf: (nodeId) => cluster.nodes.find(({ id }) => id === nodeId)?.name ?? nodeId,
    },
    events: { emit: ({ message }) => void messages.push(message) },
    hlc: n1.hlc,
    ownId: n1.id,
    fanouts: () => n1.coordinator.context.fanouts,
    reportCorrupt: (copy) => void corrupt.push(copy),
    ...options,
  });
  hints.start();
  return hints;
}

function missed(name: string): MissedWrite {
  const key = utf8Encode(name);
  const parts = { namespace: 1, token: cluster.tokenOf(name), key };
  const version = { ms: 1_000, logical: 0, writerHi: 0, writerLo: 9 };
  const value = new Uint8Array(VALUE_BYTES);
  const record = encodeRecord(encodeDataKey(parts), { version, tombstone: false, value });
  return { ...parts, record, targets: [n3.id] };
}

async function keep(hints: HintService, ...names: readonly string[]): Promise<readonly boolean[]> {
  const kept = names.map(
    (name) =>
      new Promise<boolean>((resolve) => {
        hints.keep(missed(name), resolve);
      }),
  );
  return await cluster.scheduler.settle(Promise.all(kept), 60_000);
}

/** Returns n1's metadata with some settings overridden. */
function withSettings(settings: Partial<ClusterSettings>): MetadataService {
  const { metadata } = n1;
  return {
    current: () => {
      const view = metadata.current();
      if (view === undefined) return undefined;
      const changed = { ...view.metadata.settings, ...settings };
      return clusterViewOf({ ...view.metadata, settings: changed }, view);
    },
    syncWithVoters: () => Promise.resolve(),
    catchUp: (epoch, remainingMs) => metadata.catchUp(epoch, remainingMs),
    open: (remainingMs) => metadata.open(remainingMs),
    change: () => metadata.change(),
    subscribe: () => metadata.subscribe(),
  };
}

const NAMES = Array.from({ length: 40 }, (_, i) => `k${i}`);

function keysOf(requests: readonly DataRequest[]): readonly string[] {
  return requests.map(({ key }) => utf8Decode(key));
}

describe('hint replay', () => {
  it.each([false, true])('has small batches only beside clients: %s', async (hasClients) => {
    const hints = begin({ background: lowestBudget(n1.process, () => hasClients) });
    for (const round of 'abc') await keep(hints, ...NAMES.map((name) => round + name));
    let [open, most] = [0, 0];
    n3.intercept = () => {
      if (open === 0) n1.process.after(10, () => (open = 0));
      most = Math.max(most, ++open);
      return false;
    };
    liveness = 'up';
    await cluster.scheduler.until(() => n3.served.length >= 3 * NAMES.length, 60_000);
    expect(most * VALUE_BYTES <= 64 * 1024).toBe(hasClients);
  });

  it('keeps few bytes in flight and runs at background priority', async () => {
    const hints = begin();
    await keep(hints, ...NAMES);
    const waiting: ((reply: DataReply) => void)[] = [];
    n3.intercept = (_request, done) => waiting.push(done) > 0;
    liveness = 'up';
    await cluster.scheduler.advance(1_500);

    expect(n3.served.length).toBeGreaterThan(0);
    expect(n3.served.length * VALUE_BYTES).toBeLessThan(64 * 1024);
    expect(n3.served).toEqual(
      n3.served.map(() => expect.objectContaining({ background: true, repair: false }) as unknown),
    );
  });

  it('eventually delivers every hint to a target that is overloaded at first', async () => {
    const hints = begin();
    await keep(hints, ...NAMES);
    let refusals = 12;
    n3.intercept = (_request, done) => {
      refusals -= 1;
      if (refusals < 0) return false;
      done({ kind: 'failed', code: 'KV_OVERLOADED', message: 'full' });
      return true;
    };
    liveness = 'up';
    await cluster.scheduler.until(() => hints.count === 0, 60_000);

    expect(refusals).toBeLessThan(0);
    expect(new Set(keysOf(n3.served))).toEqual(new Set(NAMES));
    expect(n1.metrics.value('kv_node_hints_delivered_total')).toBe(NAMES.length);
  });

  it('skips a hint blocked by a corrupt record, and reports the record for healing', async () => {
    const hints = begin();
    await keep(hints, 'a', 'b', 'c');
    n3.intercept = (request, done) => {
      if (corrupt.length > 2 || utf8Decode(request.key) !== 'a') return false;
      done({ kind: 'corrupt' });
      return true;
    };
    liveness = 'up';
    await cluster.scheduler.until(() => hints.count === 1, 10_000);
    expect(corrupt[0]).toMatchObject({ namespace: 'default', nodeId: n3.id });
    await cluster.scheduler.until(() => hints.count === 0, 30_000);
  });

  it('stops when the target goes down and resumes when it is back', async () => {
    const hints = begin();
    await keep(hints, 'a', 'b');
    liveness = 'up';
    n3.intercept = (_request, done) => {
      liveness = 'down';
      done({ kind: 'failed', code: 'KV_UNREACHABLE', message: 'gone' });
      return true;
    };
    await cluster.scheduler.advance(20_000);
    const tries = n3.served.length;
    expect([hints.count, tries <= 2]).toEqual([2, true]);

    n3.intercept = undefined;
    liveness = 'up';
    await cluster.scheduler.until(() => hints.count === 0, 10_000);
  });

  it('stops with the node and keeps the remaining hints', async () => {
    const tasks = new TaskGroup(n1.process);
    const hints = begin({ tasks });
    await keep(hints, ...NAMES);
    liveness = 'up';
    n3.intercept = (_request, done) => {
      hints.stop();
      done({ kind: 'failed', code: 'timeout', message: 'late' });
      return true;
    };
    await cluster.scheduler.advance(20_000);
    await cluster.scheduler.settle(tasks.idle(), 1_000);
    const tries = n3.served.length;
    await cluster.scheduler.advance(20_000);
    expect([hints.count, n3.served.length]).toEqual([NAMES.length, tries]);
  });
});

describe('dropped hints', () => {
  it('leave dirty slots, unless their namespace was dropped', async () => {
    const hints = begin();
    await keep(hints, 'a');
    const dropped = { ...missed('b'), namespace: 2 };
    await cluster.scheduler.settle(
      new Promise((resolve) => {
        hints.keep(dropped, resolve);
      }),
      60_000,
    );
    await cluster.scheduler.advance(2_000);
    expect(await cluster.scheduler.settle(hints.purge(n3.id), 60_000)).toBe(2);
    expect(hints.marks.from(0, 10).map(({ namespace }) => namespace)).toEqual([1]);
  });
});

describe('a purge that leaves the hints in place', () => {
  let hints: HintService;

  beforeEach(async () => {
    hints = begin();
    await keep(hints, 'a');
    await cluster.scheduler.until(() => hints.recovered, 10_000);
  });

  it('fails on a node that is stopping', async () => {
    hints.stop();
    await expect(hints.purge(n3.id)).rejects.toMatchObject({ code: 'KV_NOT_READY' });
  });

  it('fails if the store refuses the deletes', async () => {
    vi.spyOn(n1.store, 'writeSystem').mockImplementation((_, done) => done({ kind: 'overloaded' }));
    const purged = hints.purge(n3.id).catch((error: unknown) => error);
    expect(await cluster.scheduler.settle(purged, 60_000)).toMatchObject({ code: 'KV_OVERLOADED' });
  });
});

describe('hints from an earlier boot', () => {
  it('cannot be purged until all are counted', async () => {
    const tasks = new TaskGroup(n1.process);
    const before = begin({ tasks });
    await keep(before, 'a', 'b');
    await cluster.scheduler.settle(tasks.stop(), 1_000);

    const hints = begin({ boot: 2 });
    await expect(hints.purge(n3.id)).rejects.toMatchObject({ code: 'KV_NOT_READY' });
    expect([hints.recovered, hints.count]).toEqual([false, 0]);

    await cluster.scheduler.until(() => hints.recovered, 10_000);
    expect(hints.count).toBe(2);
    expect(await cluster.scheduler.settle(hints.purge(n3.id), 60_000)).toBe(2);
    expect(hints.count).toBe(0);
  });
});

describe('hint events', () => {
  it('report all stored hints before their replay', async () => {
    const hints = begin();
    await keep(hints, 'a');
    await cluster.scheduler.advance(2_000);
    await keep(hints, 'b', 'c');
    await cluster.scheduler.advance(2_000);
    expect(messages).toEqual(['stored 1 hint for n3']);
    liveness = 'up';
    await cluster.scheduler.until(() => hints.count === 0, 10_000);
    await cluster.scheduler.advance(2_000);
    expect(messages).toEqual([
      'stored 1 hint for n3',
      'stored 2 hints for n3',
      'started replaying 3 hints to n3',
      'replayed 3 hints to n3, none left',
    ]);
  });
});

describe('hints over the size limit', () => {
  it("of the node's own space are rejected at a quarter for one target", async () => {
    const hints = begin({ hintBytes: 4 * 2 * (VALUE_BYTES + 200) });
    expect(await keep(hints, ...NAMES.slice(0, 3))).toEqual([true, true, false]);
  });

  it.each([false, true])(
    "follow the cluster's space unless the node has its own: %s",
    async (isHintSpaceSet) => {
      const metadata = withSettings({ chosen: { 'hint-space': 4 * (VALUE_BYTES + 200) } });
      const hints = begin({ metadata, hintBytes: 2 ** 30, isHintSpaceSet });
      expect(await keep(hints, ...NAMES.slice(0, 2))).toEqual([true, isHintSpaceSet]);
    },
  );

  it('are rejected, counted and reported once, and leave dirty slots', async () => {
    const hints = begin({ metadata: withSettings({ hintTargetBytes: 3 * (VALUE_BYTES + 200) }) });
    expect(await keep(hints, ...NAMES.slice(0, 5))).toEqual([true, true, true, false, false]);
    await cluster.scheduler.advance(2_000);

    expect(hints.marks.count).toBe(2);
    expect(n1.metrics.value('kv_node_hints_refused_total')).toBe(2);
    expect(messages).toEqual([
      'stored 3 hints for n3',
      'has no room for 2 hints for n3; their ranges are marked for repair',
    ]);
  });
});
