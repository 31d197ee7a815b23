import { expect, it } from 'vitest';
import { ScanCluster } from '../../support/scan/scan-cluster.js';

it('siblings that expired one after the other stay expired when the clock goes back', async () => {
  const cluster = await ScanCluster.of(1);
  const where = await cluster.addNamespace({ mode: 'siblings', defaultLevel: 'quorum' });
  const kv = cluster.via('n1');
  const values = async () => (await cluster.run(kv.get('k', where))).values;
  for (const ttlMs of [2_000, 4_000])
    await cluster.run(kv.put('k', `${ttlMs}`, { ttlMs, ...where }));
  for (const left of [1, 0]) {
    await cluster.scheduler.advance(2_100);
    expect(await values()).toHaveLength(left);
  }
  cluster.stepClock('n1', -1_000);
  expect([await cluster.keys('n1', where), await values()]).toEqual([[], []]);
});
