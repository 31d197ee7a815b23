import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { blocksOf } from '../../support/docs/pages.js';
import { finish } from '../../support/processes/installed-kv.js';
import { Stage } from '../../support/processes/stage.js';
import { ROOT } from '../../support/processes/staged-process.js';
import { endLocalCluster, recordedState, type RecordedState } from './local-cluster.js';

function stageWith(...names: readonly string[]): { stage: Stage; dirs: readonly string[] } {
  const stage = new Stage();
  const dirs = names.map((name) => join(stage.dir, name));
  onTestFinished(async () => {
    const ofPage = readdirSync(stage.dir).map((name) => join(stage.dir, name, 'cluster'));
    await Promise.all([...dirs, ...ofPage].map(endLocalCluster));
    await stage.clear();
  });
  return { stage, dirs };
}

/** Returns the client address. */
async function up(stage: Stage, dir: string): Promise<string> {
  const end = await stage.command(['dev', 'up', '--nodes', '1', '--dir', dir, '--json']);
  expect(end).toMatchObject({ code: 0 });
  return (JSON.parse(end.stdout) as { result: RecordedState }).result.nodes[0]!.listen;
}

it('three local clusters start at once, and each prints its own address', async () => {
  const { stage, dirs } = stageWith('a', 'b', 'c');
  const addresses = await Promise.all(dirs.map((dir) => up(stage, dir)));
  expect(new Set(addresses).size).toBe(3);
  expect(dirs.map((dir) => recordedState(dir).nodes[0]?.listen)).toEqual(addresses);

  const create = ['namespace', 'create', 'app', '--if-not-exists', '--json', '-e', addresses[0]!];
  const ends = await Promise.all([stage.command(create), stage.command(create)]);
  const results = ends.map(({ stdout }) => JSON.parse(stdout) as { result: { done: string } });
  expect(results.map(({ result }) => result.done).sort()).toEqual(['created', 'exists']);
});

it('a cluster of one node keeps its data, and moves if its port has been taken', async () => {
  const { stage, dirs } = stageWith('a');
  const [dir = ''] = dirs;
  const before = await up(stage, dir);
  await stage.command(['put', 'k', 'v', '-e', before]);
  await stage.command(['dev', 'down', '--dir', dir]);
  const thief = createServer().listen(Number(before.split(':')[1]), '127.0.0.1');
  onTestFinished(() => void thief.close());
  const after = await up(stage, dir);
  expect(after).not.toBe(before);
  expect((await stage.command(['get', 'k', '-e', after])).stdout.trim()).toBe('v');
});

it("the manual's Vitest set-up runs its test, and leaves nothing behind", async () => {
  const { stage } = stageWith();
  const modules = join(stage.dir, 'node_modules');
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text, { mode: 0o755 });
  };
  for (const { code } of blocksOf('docs/coding/testing.md'))
    write(join(stage.dir, code.slice('// '.length, code.indexOf('\n'))), code);
  const library = pathToFileURL(join(ROOT, 'dist/client/package-entry.js'));
  write(join(modules, 'kv/package.json'), '{ "type": "module", "exports": "./index.js" }');
  write(join(modules, 'kv/index.js'), `export * from '${library.href}';`);
  symlinkSync(join(ROOT, 'node_modules/vitest'), join(modules, 'vitest'));
  mkdirSync(join(modules, '.bin'));
  symlinkSync(join(ROOT, 'bin/run.js'), join(modules, '.bin/kv'));

  const vitest = [process.execPath, join(modules, 'vitest/vitest.mjs'), 'run', '--root', stage.dir];
  const PATH = `${join(modules, '.bin')}:${process.env['PATH']}`;
  const end = await finish(stage, vitest, { PATH, TMPDIR: stage.dir, NO_COLOR: '1' });
  expect(end).toMatchObject({ code: 0 });
  expect(end.stdout).toMatch(/Tests +1 passed/);
  expect(readdirSync(stage.dir).filter((name) => name.startsWith('kv-test-'))).toEqual([]);
});
