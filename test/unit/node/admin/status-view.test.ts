import { describe, expect, it } from 'vitest';
import type {
  MetadataChange,
  NamespaceSpec,
  NodeId,
} from '../../../../src/core/metadata/cluster-metadata.js';
import type { StatusView } from '../../../../src/core/views/status-views.js';
import { rangesView } from '../../../../src/node/views/ranges-view.js';
import { statusView } from '../../../../src/node/admin/status-view.js';
import type { ViewContext } from '../../../../src/node/reports/view-context.js';
import { Incremental } from '../../../../src/pacing/incremental.js';
import { clusterOf, idOf, nodeOf } from '../../../support/metadata/states.js';
import { fourNodes, ViewsUnderTest } from '../cleanup/views-under-test.js';

/** Returns the status that n1 reports when the given nodes are down and no other node responds. */
function statusOf(
  { now: view }: ViewsUnderTest,
  down: readonly NodeId[] = [],
  linkFailure: ViewContext['linkFailure'] = () => undefined,
): StatusView {
  const context: ViewContext = {
    ...{ view, ownId: idOf(1), results: new Map(), otherClusters: [], atMs: 0, round: 0 },
    gossipIntervalMs: 1000,
    stateOf: (nodeId) => (down.includes(nodeId) ? 'down' : 'up'),
    addressesOf: () => undefined,
    livenessOf: () => undefined,
    linkFailure,
  };
  return new Incremental(statusView(context, rangesView(context).get())).get();
}

/** Three nodes in dc1, and `count` in dc2. */
function twoCentres(count: number): ViewsUnderTest {
  const there = Array.from({ length: count }, (_, i) => nodeOf(4 + i, { dc: 'dc2' }));
  return new ViewsUnderTest(clusterOf([nodeOf(1), nodeOf(2), nodeOf(3), ...there]));
}

function madeWith(spec: Partial<NamespaceSpec>): MetadataChange {
  const defaults = { name: 'orders', mode: 'lww', replication: undefined } as const;
  const namespace = { ...defaults, defaultTtlMs: undefined, defaultLevel: 'quorum', ...spec };
  return { kind: 'create-namespace', namespace };
}

describe('ranges have no quorum', () => {
  it('when one data centre has none and a namespace defaults to a local level', () => {
    const views = twoCentres(3);
    const down = [idOf(4), idOf(5)];
    views.change(madeWith({ name: 'spread' }));
    expect(statusOf(views, down).ranges).toMatchObject({ noQuorum: 0, degraded: 6 });
    views.change(madeWith({ defaultLevel: 'local-quorum' }));
    expect(statusOf(views, down).ranges).toMatchObject({ noQuorum: 6, noQuorumIn: ['orders'] });
  });

  it('when their new owners are down, because writes need those too', () => {
    const views = new ViewsUnderTest(fourNodes());
    const [token = 0] = views.now.metadata.members[0]?.tokens ?? [];
    views.change(
      madeWith({ replication: { dc1: 1 } }),
      { kind: 'stage-rebalance', moves: [{ token, to: idOf(4) }] },
      { kind: 'begin-plan' },
    );
    const lost = statusOf(views, [idOf(4)]).ranges.noQuorum;
    views.step('write-both');
    expect(statusOf(views, [idOf(4)]).ranges.noQuorum).toBe(lost + 1);
  });
});

it('a data centre whose nodes refuse the viewed node is not reported as unreachable', () => {
  const causes = new Map([[idOf(4), 'expired']]);
  const peers = [2, 3, 4, 5].map(idOf);
  const { alerts } = statusOf(twoCentres(2), peers, (nodeId) => ({
    ...{ cause: causes.get(nodeId) ?? 'own-untrusted', detail: '', forMs: 9, isLasting: true },
  }));
  const down = alerts.filter(({ code }) => code === 'KV_NODE_DOWN');
  expect(down.map(({ node, dc }) => node ?? dc?.name)).toEqual(['n4']);
});

describe('missing replicas', () => {
  const fewer = ({ alerts }: StatusView): readonly string[] =>
    alerts.flatMap(({ code, message }) => (code === 'KV_FEWER_COPIES' ? [message] : []));

  it('are reported for the data centre that has too few nodes', () => {
    const status = statusOf(twoCentres(1));
    expect(status).toMatchObject({ replicationFactor: 3, effectiveReplication: 1 });
    expect(fewer(status)).toEqual(['only 1 node in dc2: each key has 1 of 3 replicas there']);
    expect(fewer(statusOf(twoCentres(3)))).toEqual([]);
  });

  it('are still reported while a node is only staged to join', () => {
    const views = new ViewsUnderTest(clusterOf([nodeOf(1), nodeOf(2)]));
    views.change(
      { kind: 'open' },
      { kind: 'stage-join', member: nodeOf(3), tokens: [409_600], replaces: undefined },
    );
    expect(fewer(statusOf(views))).toEqual([
      'only 2 nodes: each key has 2 of 3 replicas, until a plan has added n3',
    ]);
  });

  it('are not reported when the replication factor is lowered', () => {
    const views = new ViewsUnderTest(fourNodes());
    views.change({ kind: 'stage-replication', namespace: 1, replication: { dc1: 2 } });
    views.change({ kind: 'begin-plan' });
    views.step('write-both', 'read-new', 'done');
    const status = statusOf(views);
    expect(status).toMatchObject({ replicationFactor: 2, effectiveReplication: 2 });
    expect(fewer(status)).toEqual([]);
  });
});
