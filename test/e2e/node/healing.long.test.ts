import { afterAll, expect, it } from 'vitest';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { FAST_GOSSIP, spawnNode } from '../../support/processes/real-node.js';
import { WarmStage } from '../../support/processes/warm-stage.js';

const stage = new WarmStage();
const cluster = new RealCluster(stage, FAST_GOSSIP);

afterAll(() => stage.clear());

async function kv(line: string, exit = 0): Promise<string> {
  const words = [...line.split(' '), '--timeout', '30s', '-e', cluster.node('n1').ready.listen];
  const { code, stdout, stderr } = await stage.command(words);
  expect(code, `${line}\n${stdout}${stderr}`).toBe(exit);
  return stdout + stderr;
}

it('removes a dead machine with two nodes, and tells them why when they return', async () => {
  const { ready } = await cluster.startNode('n1', ['--init', '--host', 'm1']);
  await Promise.all(
    [2, 3, 4, 5].map((n) =>
      cluster.startNode(`n${n}`, ['--join', ready.listen, '--host', `m${Math.min(n, 4)}`]),
    ),
  );
  await cluster.settled();
  await kv('put k v');
  expect(await kv('cluster heal --after 1s', 2)).toContain('must be 5');
  expect(await kv('cluster heal --after 1h')).toContain('healing after 1h');
  await Promise.all(['n4', 'n5'].map((name) => cluster.node(name).process.kill()));
  await cluster.until('n1', ({ healing }) => healing?.state === 'waiting');
  await kv('cluster heal --after 5s');
  await cluster.until('n1', ({ nodes, ranges }) => nodes.length === 3 && ranges.degraded === 0);
  expect(await kv('get k --consistency all')).toMatch(/^v/);
  expect(await kv('status')).toContain('no machine is down');
  expect(await kv('events --audit')).toMatch(/after-ms=5000[^]*healing starts a plan/);
  expect(await kv('cluster heal --off --json')).toMatch(/"enabled": ?false/);
  const old = spawnNode(stage, 'n4', ['--host', 'm4']);
  await old.ended;
  expect(old.stdout + old.stderr).toContain('by healing');
}, 180_000);
