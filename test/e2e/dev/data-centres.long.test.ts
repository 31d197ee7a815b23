import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { shellBlocksOf } from '../../support/docs/pages.js';
import { FAST_GOSSIP, startNode, type RealNode } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';
import { ROOT } from '../../support/processes/staged-process.js';

const stage = new Stage();
const unrun = new Set(
  shellBlocksOf('docs/operating/data-centres.md').filter(({ isScript }) => isScript),
);
/** The node that the commands go to. */
let endpoint = '';

beforeAll(() => {
  mkdirSync(join(stage.dir, 'bin'));
  symlinkSync(join(ROOT, 'bin/run.js'), join(stage.dir, 'bin/kv'));
});

afterAll(async () => {
  await stage.clear();
});

async function start(name: string, dc: string, extra: readonly string[] = []): Promise<RealNode> {
  const how = endpoint === '' ? ['--init'] : ['--join', endpoint];
  return await startNode(stage, name, [
    ...how,
    '--dc',
    dc,
    '--vnodes',
    '8',
    ...FAST_GOSSIP,
    ...extra,
  ]);
}

/** Runs a line, and expects the exit code that its comment announces. Returns all its output. */
async function run(line: string): Promise<string> {
  const env = { PATH: `${stage.dir}/bin:${process.env['PATH'] ?? ''}`, KV_ENDPOINTS: endpoint };
  const shell = stage.run(['bash', '-c', line], { env, cwd: stage.dir });
  const { code } = await shell.ended;
  const output = `${shell.stdout}${shell.stderr}`;
  expect(code, `${line}\n${output}`).toBe(Number(/# .*exits with (\d+)/.exec(line)?.[1] ?? 0));
  return output;
}

/** Runs the block of a section of the page. */
async function runBlock(anchor: string): Promise<string> {
  const block = [...unrun].find(({ section }) => section.endsWith(`#${anchor}`));
  if (block === undefined) throw new Error(`no block is left in ${anchor}`);
  unrun.delete(block);
  let output = '';
  for (const line of block.lines) output += await run(line);
  return output;
}

/** Repeats a command until it succeeds, because nodes take a moment to agree on who is up. */
async function until(command: string): Promise<void> {
  await run(`until ${command}; do [ $SECONDS -lt 30 ] || exit 1; done`);
}

it('a data centre is added and retired, and a third outlives the first', async () => {
  const first = await start('n1', 'dc1');
  endpoint = first.ready.listen;
  const third = await start('n2', 'dc3');
  const created = await run(
    [
      'kv namespace create audit',
      'kv namespace create accounts --mode serial --home dc1',
      'kv namespace create sessions --replication dc1=1',
      'kv put hello world',
      'kv put -n accounts alice 5',
    ].join(' && '),
  );
  expect(created).toContain('warning: namespace audit depends on the link');
  expect(third.process.stderr).toContain('default depends on the link');
  expect(await run('kv namespace alter sessions --replication 1 # exits with 6')).toContain(
    'dc1=1,dc3=1',
  );
  const spread = 'kv namespace alter sessions --replication dc1=1,dc3=1 --dry-run';
  expect(await run(`${spread} # exits with 6`)).toMatch(
    /FAIL +namespace sessions would depend on the link/,
  );
  await run('kv namespace alter sessions --replication 1 --yes # exits with 6');
  expect(await run(`${spread} --local-level`)).toContain('quorum -> local-quorum');

  const second = await start('n3', 'dc2');
  await until('kv dc add dc2 --decide keep --dry-run');
  const added = await runBlock('add-a-data-centre');
  expect(second.process.stderr).toMatch(/kv dc add dc2/);
  expect(added).toMatch(/FAIL +namespaces default, audit, accounts would be copied to dc2/);
  expect(added).toMatch(/default +dc1=1,dc3=1 +dc1=1,dc2=1,dc3=1 +quorum -> local-quorum/);
  expect(added).toMatch(/dc2 +up +1\/1 .* 2 +- +accounts/);

  await runBlock('retire-a-data-centre');
  expect((await second.process.ended).code).toBe(0);
  expect(await run('kv dc retire dc2 --confirm dc2')).toContain('dc2 has already left');

  endpoint = third.ready.listen;
  expect(await run('kv dc abandon dc1 --lose sessions --confirm dc1 # exits with 6')).toContain(
    'n1 is alive',
  );
  await until('kv dc list | grep -E "^dc3 +up +1/1 +1 +0 "');
  await first.process.kill();
  await until('kv dc abandon dc1 --lose sessions --dry-run');
  const abandoned = await runBlock('abandon-a-lost-data-centre');
  expect(abandoned).toMatch(/accounts .* dc1 -> dc3 +recent writes\n +sessions .* all keys/);
  expect(abandoned).toContain('a partition looks the same as a loss');
  expect(abandoned).toContain('dc1 held 1 of 1 voter');
  expect(await run('kv get hello && kv get -n accounts alice')).toMatch(/world\s*5/);
  expect(await run('kv dc list --json && kv namespace list --json')).not.toMatch(/dc[12]"/);

  // Confirming a plan decides nothing.
  await start('n4', 'dc4');
  await until('kv cluster commit --decide keep --dry-run');
  await run('kv dc add dc4 --yes # exits with 6');
  expect(await run('kv cluster commit --yes --json # exits with 6')).toContain(
    'default would be copied to dc4',
  );
  await run('kv cluster commit --decide keep --yes');
  await run('kv namespace create later');
  const fifth = await start('n5', 'dc5', ['--commit']);
  await expect
    .poll(() => fifth.process.stderr, { timeout: 30_000 })
    .toMatch(/no plan was started: .*later would be copied to dc5/);
  expect([...unrun]).toEqual([]);
}, 360_000);
