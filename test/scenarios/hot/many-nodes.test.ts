import { describe, expect, it } from 'vitest';
import type { HotQuery } from '../../../src/core/hot/hot-views.js';
import { clusterViewOf } from '../../../src/core/metadata/cluster-view.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import type { PeerLink } from '../../../src/env/transport.js';
import { eachTurn } from '../../../src/host/turn.js';
import { HotHistory } from '../../../src/node/hot/hot-history.js';
import { HotKeys } from '../../../src/node/hot/hot-keys.js';
import { LogRecorder, MetricsRecorder } from '../../../src/sim/recorders.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimProcess } from '../../../src/sim/sim-process.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { defined } from '../../support/defined.js';
import { clusterOfSize, idOf } from '../../support/metadata/states.js';

/** Node n1 of a cluster whose other members only count keys and reply with their counts. */
function clusterOf(size: number) {
  const scheduler = new Scheduler(eachTurn);
  const clock = new SimProcess('all', scheduler);
  const view = clusterViewOf(clusterOfSize(size));
  const metadata = { current: () => view };
  const peers = new Map(
    view.metadata.members
      .slice(1)
      .map(({ nodeId }) => [
        nodeId,
        new HotHistory({ clock, metadata, onWindow: () => undefined }),
      ]),
  );
  let requests = 0;
  const linkTo = (nodeId: string): Pick<PeerLink, 'meta'> => ({
    meta: (request) => {
      requests++;
      const periods =
        request.kind === 'hot-counts' ? defined(peers.get(nodeId)).select(request.query) : [];
      return Promise.resolve({ kind: 'hot-counts', periods });
    },
  });
  const hot = new HotKeys({
    ownId: idOf(1),
    clock,
    metadata,
    liveness: { stateOf: () => 'up' },
    peers: { linkTo: (nodeId) => linkTo(nodeId) as PeerLink, nameOf: (nodeId) => nodeId },
    log: new LogRecorder().logger('hot'),
    metrics: new MetricsRecorder(),
  });
  return {
    scheduler,
    requests: () => requests,
    view: (query: HotQuery) => scheduler.settle(hot.view(query), 1000),
    /** Counts reads of a key on the peer with this number, from 2. */
    read(node: number, text: string, times: number): void {
      const key = utf8Encode(text);
      const request = { kind: 'get', namespace: 'default', key, level: '', trace: false } as const;
      const startMs = clock.monotonicMs();
      const operation = { request, token: tokenOf(key), startMs, isForwarded: false };
      const { sketch } = defined(peers.get(idOf(node)));
      for (let i = 0; i < times; i++) sketch.count(operation);
    },
  };
}

describe('the busiest keys of 300 nodes', () => {
  it('include a steady key whose peaks on the nodes fall in different periods', async () => {
    const cluster = clusterOf(300);
    for (let second = 0; second < 120; second++) {
      const period = Math.floor(second / 10);
      for (let node = 2; node <= 300; node++)
        cluster.read(node, 'steady', node % 12 === period ? 21 : 20);
      if (period === 3) for (let i = 0; i < 40; i++) cluster.read(2 + i, `burst${i}`, 600);
      await cluster.scheduler.advance(1000);
    }
    for (const query of [{}, { sinceMs: 900_000 }]) {
      const { keys, nodes } = await cluster.view(query);
      const busiest = defined(keys[0]);
      expect([nodes, utf8Decode(defined(busiest.key))]).toEqual([300, 'steady']);
      expect(busiest.readsPerSecond).toBeCloseTo(299 * 20 + 25, -1);
    }
  });
});

describe('a caller that polls for the busiest keys', () => {
  it.each([
    { size: 300, rounds: 5 },
    { size: 32, rounds: 50 },
  ])('causes $rounds rounds with 50 calls in 6 s on $size nodes', async ({ size, rounds }) => {
    const cluster = clusterOf(size);
    for (let i = 0; i < 50; i++) {
      await cluster.view({});
      await cluster.scheduler.advance(121);
    }
    expect(cluster.requests()).toBe(rounds * (size - 1));
  });

  it('finds only the latest 8 views kept', async () => {
    const cluster = clusterOf(300);
    for (let limit = 1; limit <= 9; limit++) await cluster.view({ limit });
    await cluster.view({ limit: 2 });
    expect(cluster.requests()).toBe(9 * 299);
    await cluster.view({ limit: 1 });
    expect(cluster.requests()).toBe(10 * 299);
  });
});
