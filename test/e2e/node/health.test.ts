import { afterAll, expect, it } from 'vitest';
import { spawnNode, startNode } from '../../support/processes/real-node.js';
import { WarmStage } from '../../support/processes/warm-stage.js';
import { unusedAddress } from '../../support/processes/unused-address.js';

const stage = new WarmStage();

afterAll(async () => {
  await stage.clear();
});

it('kv node health tells an absent, a waiting and a ready node apart', async () => {
  const [http, peer] = [await unusedAddress(), await unusedAddress()];
  // As in a container whose node gets --advertise as a flag.
  const env = { KV_NODE_LISTEN: '0.0.0.0:7400', KV_NODE_HTTP_LISTEN: http };
  const health = () => stage.command(['node', 'health'], { env });
  expect(await health()).toMatchObject({ code: 69, stdout: '' });

  const waiting = spawnNode(stage, 'n1', ['--init', '--join', peer, '--http-listen', http]);
  await waiting.line(/waiting for/);
  const refused = await health();
  expect(refused.code).toBe(75);
  expect(refused.stderr).toContain('waiting to create or join a cluster');
  await waiting.kill();

  await startNode(stage, 'n1', ['--init', '--http-listen', http]);
  expect(await health()).toMatchObject({ code: 0, stdout: 'ready\n' });
});
