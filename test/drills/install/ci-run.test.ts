import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import config from '../../../vitest.config.js';
import { ROOT } from '../../support/processes/staged-process.js';
import { temporaryDir } from '../../support/temporary-dir.js';

/** Stands in for npm and the installers. It prints its arguments, and fails if they equal `$FAILS`. */
const TOOL = '#!/bin/sh\n[ "$1" != tsx ] || cat >/dev/null\necho "$*"\n[ "$*" != "$FAILS" ]\n';

/** Returns a function that makes a new commit in an empty project, and runs CI on it. */
function project(): (
  args?: readonly string[],
  fails?: string,
) => { status: number | null; stdout: string } {
  const cwd = temporaryDir();
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(cwd, path)), { recursive: true });
    writeFileSync(join(cwd, path), text, { mode: 0o755 });
  };
  write('.ci/run', readFileSync(join(ROOT, '.ci/run'), 'utf8'));
  for (const path of ['bin/npm', 'bin/npx', 'bin/node', '.cache/node24/bin/node'])
    write(path, TOOL);
  for (const name of ['deploy', 'redis', 's3']) write(`scripts/install-${name}-tools.sh`, TOOL);
  const env = { HOME: cwd, PATH: `${cwd}/bin:${process.env['PATH'] ?? ''}` };
  const git = (line: string) => execFileSync('git', line.split(' '), { cwd, env, stdio: 'pipe' });
  git('init');
  return (args = [], FAILS = 'nothing') => {
    git('-c user.name=test -c user.email=test commit --allow-empty -m next');
    return spawnSync(join(cwd, '.ci/run'), args, { cwd, env: { FAILS, ...env }, encoding: 'utf8' });
  };
}

const firstLine = ({ stdout }: { stdout: string }): string => stdout.split('\n')[0]!;

it('three passes run the three shares, and one of them Node.js 24', () => {
  const run = project();
  const runs = [run(), run(), run()];
  expect(runs.map((one) => firstLine(one).at(-1)).sort((a, b) => Number(a) - Number(b))).toEqual([
    '1',
    '2',
    '3',
  ]);
  expect(runs.filter(({ stdout }) => stdout.includes('[node-24]'))).toHaveLength(1);
});

it('a share that failed runs again until it passes', () => {
  const run = project();
  const runs = [run([], 'test'), run([], 'run check'), run()];
  expect(runs.map(({ status }) => status)).toEqual([1, 1, 0]);
  expect(new Set(runs.map(firstLine)).size).toBe(1);
  expect(firstLine(run())).not.toBe(firstLine(runs[0]!));
});

it('all runs every project, with a seed that follows from the commit', () => {
  const run = project();
  const all = run(['all']);
  const names = (config.test?.projects as { test: { name: string } }[]).map(
    ({ test }) => test.name,
  );
  expect(all.stdout.match(/(?<=--project=)\S+/g)?.sort()).toEqual(
    names.filter((name) => !/^(?:main|slow)/.test(name)).sort(),
  );
  expect(firstLine(run(['all']))).not.toBe(firstLine(all));
});
