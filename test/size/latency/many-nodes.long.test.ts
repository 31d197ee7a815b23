import { expect, it } from 'vitest';
import { clusterViewOf } from '../../../src/core/metadata/cluster-view.js';
import type { PeerLivenessView } from '../../../src/core/views/node-views.js';
import { pause } from '../../../src/env/pause.js';
import type { PeerLink } from '../../../src/env/transport.js';
import { withLists } from '../../../src/core/latency/latency-views.js';
import { LatencyResponse } from '../../../src/generated/kv/v1/latency.js';
import { eachTurn } from '../../../src/host/turn.js';
import { ClusterLatency } from '../../../src/node/latency/cluster-latency.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimProcess } from '../../../src/sim/sim-process.js';
import { HEALTHY_FIGURES } from '../../support/latency/figures.js';
import { clusterOfSize, idOf } from '../../support/metadata/states.js';

it('finds one starved node among 1,200, beside a dead one', async () => {
  const scheduler = new Scheduler(eachTurn);
  const clock = new SimProcess('n1', scheduler);
  const view = clusterViewOf(clusterOfSize(1_200));
  const peers = Array.from({ length: 8 }, (_, at) => ({
    node: `n${1000 + at}`,
    replies: 50,
    meanMs: 2,
    fastestMs: 1,
  }));
  const measured = (cpuWaitShare: number) => {
    const figures = { ...HEALTHY_FIGURES, cpuWaitShare, peers };
    const window = { figures, readBuckets: [9], writeBuckets: [9], worstAgeMs: 0, worstLostMs: 0 };
    return [window, window];
  };
  let requests = 0;
  const linkTo = (nodeId: string): Pick<PeerLink, 'meta'> => ({
    meta: async () => {
      requests++;
      if (nodeId === idOf(700)) await pause(clock, 4_000);
      return { kind: 'latency', windows: measured(nodeId === idOf(700) ? 0.8 : 0.1) };
    },
  });
  const latency = new ClusterLatency({
    ownId: idOf(1),
    clock,
    metadata: { current: () => view },
    liveness: {
      stateOf: (nodeId) => (nodeId === idOf(2) ? 'down' : 'up'),
      livenessOf: () => ({ forMs: 3_600_000 }) as PeerLivenessView,
    },
    peers: { linkTo: (nodeId) => linkTo(nodeId) as PeerLink, nameOf: (nodeId) => nodeId },
    measure: () => measured(0.1),
    hot: { view: () => Promise.reject(new Error('no namespace is in serial mode')) },
  });
  const ask = (node?: string) => scheduler.settle(latency.view({ node }), 2_500);

  const first = await ask();
  const down = { cause: 'down', nodes: ['n2'] };
  expect(first.findings).toMatchObject([{ cause: 'paused', nodes: ['n700'] }, down]);
  expect(first.uncounted.map(({ cause }) => cause)).toEqual(['down', 'unreachable']);
  const listed = first.nodes.map(({ node, figures }) => ({
    node,
    figures: figures && withLists(figures),
  }));
  expect(
    LatencyResponse.encode({ ...first, nodes: listed, contendedKeys: [] }).finish().length,
  ).toBeLessThan(1_000_000);
  expect(await ask('n9')).toMatchObject({
    nodes: [{ node: 'n9' }],
    findings: [{ cause: 'outside' }],
  });
  expect(requests).toBe(1_198);

  await scheduler.advance(5_000);
  expect((await ask()).findings).toMatchObject([{ cause: 'cpu-shortage', nodes: ['n700'] }, down]);
});
