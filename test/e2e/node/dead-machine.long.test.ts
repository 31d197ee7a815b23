import { afterAll, expect, it } from 'vitest';
import { FAST_GOSSIP, startNode, type RealNode } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';

const stage = new Stage();

afterAll(() => stage.clear());

function start(name: string, rack: string, flags: readonly string[]): Promise<RealNode> {
  const host = name.slice(0, 2);
  return startNode(stage, name, ['--host', host, '--rack', rack, ...FAST_GOSSIP, ...flags]);
}

it('replaces a killed machine of two nodes as the guide says, after a start in the wrong rack', async () => {
  const { ready } = await start('m1a', 'a', ['--init']);
  const join = ['--join', ready.listen];
  const kv = async (line: string, exit = 0): Promise<string> => {
    const { code, stdout, stderr } = await stage.command(`${line} -e ${ready.listen}`.split(' '));
    expect(code, `${line}\n${stdout}${stderr}`).toBe(exit);
    return stdout + stderr;
  };
  await start('m2a', 'b', join);
  const dead = [await start('m3a', 'c', join), await start('m3b', 'c', join)];
  await kv('status --until healthy --nodes 4');
  await kv('put k v');
  for (const node of dead) await node.process.kill();

  const machine = 'node replace --host m3 --with-host m5';
  const wrong = [await start('m5a', 'b', join), await start('m5b', 'b', join)];
  await expect.poll(() => kv('status'), { timeout: 60_000 }).toContain(`kv ${machine} --dry-run`);
  expect(await wrong[1]?.process.line(/^try: /)).toContain(`kv ${machine} --dry-run`);
  for (const view of ['status', 'cluster plan']) expect(await kv(view)).not.toContain('node join');
  expect(await kv('node replace m3a --with m5a --confirm m3a', 6)).toMatch(
    /\(m5b joins\)[^]*--host m3 --with-host m5/,
  );
  expect(await kv(`${machine} --dry-run --json`, 6)).toContain('KV_REPLICAS_CROWDED');
  expect(await kv(`${machine} --confirm m3`, 6)).toContain('restart m5a with --rack c');
  for (const words of ['--host m3 --with m5a', 'm3a --with-host m5', '--host m3', 'm3a'])
    await kv(`node replace ${words}`, 2);

  for (const node of wrong) await node.process.stop('SIGTERM');
  for (const name of ['m5a', 'm5b']) await start(name, 'c', join);
  await expect
    .poll(() => kv(`${machine} --dry-run --checks enabled --json`), { timeout: 60_000 })
    .toContain('all other nodes are up');
  await kv(machine, 7);
  expect(await kv(`${machine} --confirm m3`)).toMatch(
    /Done p-\d+: m5a replaces m3a, m5b replaces m3b/,
  );
  expect(await kv('status --until healthy --nodes 4')).not.toContain('share a rack');
  expect(await kv('get k --consistency all')).toMatch(/^v/);
}, 300_000);
