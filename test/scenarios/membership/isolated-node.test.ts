import { expect, it } from 'vitest';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

const OPERATIONS = 200;

it('a client soon stops using a node that is isolated from its peers', async () => {
  const cluster = await BootedCluster.of(5);
  await cluster.execute('n1', { kind: 'put', key: 'k', value: 'v' });
  cluster.isolate('n1');
  const others = ['n2', 'n3', 'n4', 'n5'];
  await cluster.until(() => others.every((name) => cluster.sees('n1', name) === 'down'));
  await cluster.until(() => others.every((name) => cluster.sees(name, 'n1') === 'down'));

  let attempts = 0;
  const { client } = cluster.client('c1', {
    onRequest: ({ direct }) => direct?.role !== 'plain' && (attempts += 1),
  });
  for (let i = 0; i < OPERATIONS; i++) {
    const key = utf8Encode(`k${i}`);
    const { coordinator } = await cluster.run(client.put(key, key, { level: 'quorum' }));
    expect(others).toContain(coordinator);
  }
  // Only the first requests try n1. A client that kept trying it would exhaust its retries.
  expect(attempts).toBeLessThan(OPERATIONS + 10);
});
