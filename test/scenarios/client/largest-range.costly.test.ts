import { expect, it } from 'vitest';
import { TRANSACTION_KEYS_MAX } from '../../../src/core/transaction.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

it('a transaction can scan the most keys twice, and fails at once on one more', async () => {
  const cluster = await BootedCluster.of(3);
  await createNamespace(cluster, {});
  const { client: kv } = cluster.client('c1', { namespace: NAMESPACE });
  const writes = Array.from(
    { length: TRANSACTION_KEYS_MAX },
    (_, n) => ({ kind: 'put', key: `{a}:${n}`, value: '' }) as const,
  );
  await cluster.run(kv.transact({ writes }));
  let runs = 0;
  const addOne = () =>
    kv.transaction(async (t) => {
      runs += 1;
      const count = () => t.scan({ tag: 'a' }).count();
      t.put(`{a}:${await count().then(count, () => 'caught')}`, '');
    });
  await cluster.run(addOne());
  await expect(cluster.run(addOne())).rejects.toMatchObject({
    code: 'KV_USAGE',
    message: expect.stringContaining('set a limit') as string,
  });
  expect(runs).toBe(2);
});
