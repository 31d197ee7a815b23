import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { Stage } from '../../support/processes/stage.js';

const stage = new Stage();
let cluster: RealCluster;
beforeAll(async () => {
  cluster = await RealCluster.start(stage, 3);
});
afterAll(() => stage.clear());

function words(line: string, ...command: readonly string[]): readonly string[] {
  return [...line.split(' '), '-e', cluster.node('n1').ready.listen, ...command];
}

it('restarts each node through one endpoint, and keeps the JSON clean', async () => {
  const script = 'echo "please restart $KV_RESTART_NODE $0"';
  const run = stage.kv(words('cluster restart --json', '--', 'sh', '-c', script, '$HOME --help'));
  // Safe steps go first, so the order depends on which nodes have hints or respond slowly.
  const asked = (): readonly string[] =>
    [...run.stderr.matchAll(/please restart (n\d) \$HOME --help/g)].map((match) => match[1]!);
  for (let step = 0; step < 3; step++) {
    await expect.poll(() => asked()[step] ?? run.stderr, { timeout: 60_000 }).toMatch(/^n\d$/);
    const name = asked()[step]!;
    const { process, ready } = cluster.node(name);
    process.signal('SIGTERM');
    await process.ended;
    await cluster.startNode(name, ['--listen', ready.listen, '--peer-listen', ready.peer]);
  }
  expect(await run.ended).toMatchObject({ code: 0 });
  expect(asked().toSorted()).toEqual(['n1', 'n2', 'n3']);
  expect(JSON.parse(run.stdout)).toMatchObject({ result: { steps: { length: 3 } } });
});

it('exits with 75 if it has left out a node that is down', async () => {
  const { process, ready } = cluster.node('n3');
  await process.kill();
  const status = async (): Promise<string> => (await stage.command(words('status'))).stdout;
  await expect.poll(status, { timeout: 60_000 }).toContain('1 down');
  const { code, stderr } = await stage.command(words('cluster restart --skip n1,n2', '--', 'true'));
  await cluster.startNode('n3', ['--listen', ready.listen, '--peer-listen', ready.peer]);
  expect([code, stderr]).toEqual([75, expect.stringContaining('left out: n3')]);
});

it('holds its node also after Ctrl-C, which ends the command', async () => {
  const run = stage.kv(words('cluster restart --skip n2,n3', '--', 'tail', '-f', '/dev/null'));
  await expect.poll(() => run.stderr, { timeout: 60_000 }).toContain('n1: restarting');
  expect(await stage.command(words('node safe-to-stop n2'))).toMatchObject({ code: 5 });
  const wait = words('node safe-to-stop n2 --wait --timeout 1ms');
  expect(await stage.command(wait)).toMatchObject({ code: 124 });
  run.signal('SIGINT');
  expect(await run.ended).toMatchObject({ code: 130 });
  expect(await stage.command(words('node safe-to-stop n2'))).toMatchObject({ code: 5 });
  expect(await stage.command(words('node safe-to-stop n1 --wait'))).toMatchObject({ code: 0 });
});

it.each([
  ['node safe-to-stop', [], 2, 'give either'],
  ['node safe-to-stop n1 n2 --wait', [], 6, '--allow-outage'],
  ['cluster restart true', [], 2, 'after --'],
  ['cluster restart', ['--', 'no such program'], 2, 'cannot run'],
  ['cluster restart', ['--', 'false'], 75, 'exit code 1'],
  ['cluster restart --step-timeout 1s', ['--', 'tail', '-f', '/dev/null'], 124, 'timed out'],
])('kv %s %j exits with %i', async (...[line, command, exit, text]) => {
  const { code, stdout, stderr } = await stage.command(words(line, ...command));
  expect([code, stdout + stderr]).toEqual([exit, expect.stringContaining(text)]);
});

it('does not start beside the command of a killed run, but continues once that has ended', async () => {
  const script = 'echo "command $$."; exec tail -f /dev/null';
  const run = stage.kv(words('cluster restart --take-over', '--', 'sh', '-c', script));
  await expect.poll(() => run.stderr, { timeout: 60_000 }).toMatch(/command \d+\./);
  const pid = Number(/command (\d+)\./.exec(run.stderr)?.[1]);
  const isMarked = (name: string): boolean =>
    name.endsWith('.pid') && readFileSync(join(stage.dir, name), 'utf8') !== '';
  await expect.poll(() => readdirSync(stage.dir).some(isMarked), { timeout: 60_000 }).toBe(true);
  const again = words('cluster restart --dry-run').with(-1, cluster.node('n2').ready.listen);
  try {
    run.signal('SIGKILL');
    await cluster.node('n1').process.kill();
    const { code, stderr } = await stage.command(again);
    expect([code, stderr.replace(/\s+/g, ' ')]).toEqual([
      6,
      expect.stringContaining(`process ${pid}`),
    ]);
  } finally {
    process.kill(pid);
  }
  await expect.poll(async () => (await stage.command(again)).code, { timeout: 60_000 }).toBe(0);
});
