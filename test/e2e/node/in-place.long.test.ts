import { renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { FAST_GOSSIP, spawnNode, startNode, whenReady } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';
import { ownHost } from '../../support/processes/unused-address.js';

const stage = new Stage();
const tls = (name: string): string[] => [
  ...['--tls-dir', join(stage.dir, '.config/kv/certs/prod/nodes', name)],
  ...FAST_GOSSIP,
];

afterAll(() => stage.clear());

async function kv(line: string, exit = 0): Promise<string> {
  const { code, stdout, stderr } = await stage.command(line.split(' '));
  expect(code, `${line}\n${stdout}${stderr}`).toBe(exit);
  return stdout + stderr;
}

it('replaces the first node twice, with its name, address and certificate', async () => {
  await kv('cert init --name prod');
  const host = ownHost();
  await kv(`cert node n1 ${host}`);
  for (const name of ['n2', 'n3']) await kv(`cert node ${name} 127.0.0.1`);
  let n1 = await startNode(stage, 'n1', ['--init', '--listen', `${host}:0`, ...tls('n1')]);
  const { listen, peer } = n1.ready;
  const n2 = await startNode(stage, 'n2', ['--join', listen, ...tls('n2')]);
  const n3 = await startNode(stage, 'n3', ['--join', listen, ...tls('n3')]);
  const at = `--context prod -e ${n3.ready.listen}`;
  await kv(`status --until healthy --nodes 3 ${at}`);
  await kv(`put k v ${at}`);
  const seeds = [n1, n2, n3].map(({ ready }) => ready.listen).join();
  const pod = ['--init', '--join', seeds, '--listen', listen, '--peer-listen', peer, ...tls('n1')];
  const lost = join(stage.dir, 'lost');
  for (let round = 0; round < 2; round++) {
    await n1.process.kill();
    rmSync(lost, { recursive: true, force: true });
    renameSync(join(stage.dir, 'n1'), lost);
    const empty = spawnNode(stage, 'n1', pod);
    await expect
      .poll(() => empty.stdout + empty.stderr, { timeout: 60_000 })
      .toContain('kv node replace n1 --with n1');
    expect(await kv(`node replace n1 --with n1 --confirm n1 ${at}`)).toContain('Done');
    n1 = await whenReady(stage, 'n1', empty);
    await kv(`status --until healthy --nodes 3 ${at}`);
    expect(await kv(`get k --consistency all ${at}`)).toMatch(/^v/);
  }
  const old = spawnNode(stage, 'n1', ['--data-dir', lost, '--listen', `${host}:0`, ...tls('n1')]);
  await old.ended;
  expect(old.stdout + old.stderr).toContain('was removed from cluster');
}, 240_000);
