import { afterAll, expect, it } from 'vitest';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { Stage } from '../../support/processes/stage.js';

const stage = new Stage();

afterAll(async () => {
  await stage.clear();
});

it('nodes started together with --commit all join', async () => {
  const cluster = await RealCluster.start(stage, 1);
  const client = cluster.client();
  const key = utf8Encode('k');
  await client.put(key, utf8Encode('v'));
  const join = ['--join', cluster.node('n1').ready.listen, '--commit'];
  await Promise.all(['n2', 'n3'].map((name) => cluster.startNode(name, join)));
  await cluster.until('n1', ({ nodes, plan }) => {
    const owners = nodes.filter(({ membership, holds }) => membership === 'normal' && holds > 0);
    return owners.length === 3 && plan === undefined;
  });
  const { value } = await client.get(key, { level: 'all' });
  expect(utf8Decode(value ?? new Uint8Array())).toBe('v');
  client.close();

  // A node that is discarded while down finds out when it restarts, and asks to join again.
  const again = join.slice(0, 2);
  const waiting = await cluster.startNode('n4', again);
  await waiting.process.kill();
  const at = ['-e', cluster.endpoints()];
  expect(await stage.command(['cluster', 'discard', '--yes', ...at])).toMatchObject({ code: 0 });
  await cluster.startNode('n4', again);
  const { stdout } = await stage.command(['cluster', 'plan', ...at]);
  expect(stdout).toContain('n4');
});
