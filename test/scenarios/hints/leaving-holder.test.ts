import { describe, expect, it } from 'vitest';
import { ChangingCluster } from '../../support/cluster/changing-cluster.js';

const OTHERS = ['n1', 'n3', 'n4'] as const;

/** The node that drives the plan: the first voter. */
function driverOf(cluster: ChangingCluster): string | undefined {
  const { voters, members } = cluster.view('n1').metadata;
  return members.find(({ nodeId }) => nodeId === voters[0])?.name;
}

describe('a leaving node that holds the only copy of a write', () => {
  it('is not removed after a restart until it has loaded its hints', async () => {
    const cluster = await ChangingCluster.of(4);
    const key = cluster.keyWhere('n1', (replicas) => !replicas.includes('n2'));
    for (const name of OTHERS) await cluster.lose(name);
    await cluster.execute('n2', { kind: 'put', key, value: 'only here', level: 'any' });
    cluster.at('n2').node.hints.pause(undefined);
    for (const name of OTHERS) await cluster.start(name);
    await cluster.until(() => cluster.isSettled(4));
    await cluster.change('n1', { action: 'leave', node: 'n2' }, { commit: true });
    await cluster.stepped('n1', 'read-new');

    // n2 can compare clocks with only one peer, so it waits three seconds before it loads its
    // hints.
    for (const name of OTHERS) if (name !== driverOf(cluster)) cluster.network.cut(name, 'n2');
    cluster.kill('n2');
    await cluster.start('n2');
    cluster.network.healAll();
    await cluster.planEnds();
    expect(await cluster.get('n1', key)).toBe('only here');
  });
});
