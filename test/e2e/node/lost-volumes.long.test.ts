import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { FAST_GOSSIP, spawnNode } from '../../support/processes/real-node.js';
import { WarmStage } from '../../support/processes/warm-stage.js';

const stage = new WarmStage();
const LOST = ['n2', 'n3'];

afterAll(() => stage.clear());

it('brings back two of three volumes by the advice, and outlives its endpoint', async () => {
  const cluster = await RealCluster.start(stage, 3, FAST_GOSSIP);
  const { listen } = cluster.node('n1').ready;
  const kv = async (line: string, exit = 0): Promise<string> => {
    const { code, stdout, stderr } = await stage.command([...line.split(' '), '-e', listen]);
    expect(code, `${line}\n${stdout}${stderr}`).toBe(exit);
    return (stdout + stderr).replace(/\s+/g, ' ');
  };
  await kv('put k v --consistency all');
  for (const name of LOST) {
    await cluster.node(name).process.kill();
    rmSync(join(stage.dir, name), { recursive: true });
    spawnNode(stage, name, ['--join', listen, ...FAST_GOSSIP]);
  }
  await cluster.until('n1', ({ nodes, alerts }) => {
    const waiting = alerts.filter(({ message }) => message.includes('without its data'));
    return waiting.length === 2 && nodes.filter((one) => one.liveness === 'down').length === 2;
  });
  expect(await kv('cluster recover --minority --confirm kv')).toContain(
    'replace each of n2 n3 with --forget --stage',
  );
  for (const name of LOST)
    await kv(`node replace ${name} --with ${name} --stage --confirm ${name}`);
  expect(await kv('cluster commit --yes', 6)).toContain('replace them with --forget --stage');
  for (const name of LOST)
    await kv(`node replace ${name} --with ${name} --forget --stage --confirm kv`);
  expect(await kv('cluster commit --yes')).toContain('Done');
  expect(await kv('get k --consistency all')).toMatch(/^v/);

  await kv('node decommission n1 --stage --confirm n1');
  expect(await kv('cluster commit --yes --checks enabled')).toMatch(/Done p-\d+: n1 leaves/);
}, 240_000);
