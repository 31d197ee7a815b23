import { expect, it } from 'vitest';
import type { NamespaceSpec } from '../../../../src/core/metadata/cluster-metadata.js';
import type { LivenessState, NodeReport } from '../../../../src/core/views/node-views.js';
import { refuseOutage } from '../../../../src/node/rebalance/request-refusals.js';
import { allSteps } from '../../../../src/stdx/steps.js';
import { after, clusterOf, idOf, nodeOf } from '../../../support/metadata/states.js';
import { ViewsUnderTest } from '../cleanup/views-under-test.js';

/** Three nodes in each of two data centres, with an extra namespace that has six replicas. */
function sixNodes(defaultLevel: NamespaceSpec['defaultLevel']): ViewsUnderTest {
  const nodes = [1, 2, 3, 4, 5, 6].map((n) => nodeOf(n, { dc: n <= 3 ? 'dc1' : 'dc2' }));
  const defaults = { mode: 'lww', replication: undefined, defaultTtlMs: undefined } as const;
  const namespace = { ...defaults, name: 'orders', defaultLevel };
  return new ViewsUnderTest(after(clusterOf(nodes), { kind: 'create-namespace', namespace }));
}

it('an outage is refused if a data centre would lose a quorum that the default level needs', () => {
  const stateOf = (nodeId: string): LivenessState => (nodeId === idOf(5) ? 'down' : 'up');
  const report = { ready: true, writesRefused: '' } as NodeReport;
  const reports = new Map([1, 2, 3, 4, 6].map((n) => [idOf(n), report]));
  const request = (level: string, name: string) => () => {
    allSteps(refuseOutage(sixNodes(level).now, [name], { reports, stateOf, wallMs: 0 }));
  };
  expect(request('quorum', 'n4')).not.toThrow();
  for (const level of ['local-quorum', 'each-quorum']) {
    expect(request(level, 'n4')).toThrow(
      'without n4, 6 ranges of namespace orders would have no quorum: bring the other nodes back first',
    );
    expect(request(level, 'n1')).not.toThrow();
  }
});
