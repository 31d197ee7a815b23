import { expect, it, onTestFinished, vi } from 'vitest';
import { Acceptor } from '../../../src/node/serial/paxos/acceptor.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { ChangingCluster } from '../../support/cluster/changing-cluster.js';
import { favourClients } from '../../support/cluster/favour.js';

/** Starts n4, and 100 writes a second to a namespace that holds `keys` keys. */
async function beforeJoin(namespace: string, keys = 0): Promise<ChangingCluster> {
  const cluster = await ChangingCluster.of(3, 1, withLittleUpkeep);
  await createNamespace(cluster, {});
  for (let i = 0; i < keys; i++)
    await cluster.execute('n1', { kind: 'put', key: `old${i}`, namespace, level: '' });
  await favourClients(cluster);
  await cluster.join('n4');
  const write = (i: number): void => {
    const key = utf8Encode(`new${i}`);
    const plain = { level: '', trace: false, ttlMs: undefined, version: undefined };
    const put = { kind: 'put', namespace, key, value: key, ...plain } as const;
    cluster.at('n1').node.execute(put, 2_000, () => undefined);
    cluster.scheduler.after(10, () => write(i + 1));
  };
  write(0);
  await cluster.scheduler.advance(1_000);
  onTestFinished(() => void vi.restoreAllMocks());
  return cluster;
}

it('a joining node gives the copy half of its time, although it gets writes', async () => {
  const cluster = await beforeJoin('default', 200);
  await cluster.change('n1', { action: 'commit' });
  await cluster.stepped('n4', 'read-new');
  expect(cluster.at('n4').metrics.series('kv_background_share').streaming).toBe(0.5);
});

it('a node with clients adopts Paxos state a few partitions at a time', async () => {
  const cluster = await beforeJoin(NAMESPACE, 600);
  await cluster.change('n1', { action: 'commit' });
  await cluster.planEnds();
  const adopt = vi.spyOn(Acceptor.prototype, 'adopt');
  await cluster.change('n1', { action: 'leave', node: 'n4' }, { commit: true, checks: 'skip' });
  let [total, mostAtOnce] = [0, 0];
  // The condition runs after each event.
  await cluster.until(() => {
    mostAtOnce = Math.max(mostAtOnce, adopt.mock.calls.length - total);
    total = adopt.mock.calls.length;
    return cluster.members('n1').includes('n4 removed');
  });
  expect(total).toBeGreaterThan(300);
  expect(mostAtOnce).toBeLessThanOrEqual(64);
});
