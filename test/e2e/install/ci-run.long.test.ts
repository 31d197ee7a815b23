import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { SHARES } from '../../../scripts/test/ci-plan.js';
import config from '../../../vitest.config.js';
import { ROOT } from '../../support/processes/staged-process.js';
import { temporaryDir } from '../../support/temporary-dir.js';

/** Stands in for npm and the installers. It prints its arguments, and fails if they equal `$FAILS`. */
const TOOL = '#!/bin/sh\n[ "$1" != tsx ] || cat >/dev/null\necho "$*"\n[ "$*" != "$FAILS" ]\n';

type Run = (args?: readonly string[], fails?: string) => { status: number | null; stdout: string };

/** An empty project. `run` runs CI on a new commit, and `rerun` on the same one. */
function project(): {
  run: Run;
  rerun: Run;
  write: (path: string, text: string) => void;
  home: string;
} {
  const home = temporaryDir();
  const cwd = join(home, 'kv');
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(cwd, path)), { recursive: true });
    writeFileSync(join(cwd, path), text, { mode: 0o755 });
  };
  write('.ci/run', readFileSync(join(ROOT, '.ci/run'), 'utf8'));
  write('.gitignore', '/.cache/\n');
  write('../shared/compat/all.mjs', '');
  for (const path of ['../bin/npm', '../bin/npx', '../bin/node']) write(path, TOOL);
  for (const name of ['deploy', 'python', 'redis', 's3'])
    write(`scripts/install/install-${name}-tools.sh`, TOOL);
  const env = { HOME: home, PATH: `${home}/bin:${process.env['PATH'] ?? ''}` };
  const git = (line: string) => execFileSync('git', line.split(' '), { cwd, env, stdio: 'pipe' });
  git('init');
  const rerun: Run = (args = [], FAILS = 'nothing') =>
    spawnSync(join(cwd, '.ci/run'), args, { cwd, env: { FAILS, ...env }, encoding: 'utf8' });
  const run: Run = (args, fails) => {
    git('add --all');
    git('-c user.name=test -c user.email=test commit --allow-empty -m next');
    return rerun(args, fails);
  };
  return { run, rerun, write, home };
}

/** The steps that a run has carried out, without the installers. */
const stepsOf = ({ stdout }: { stdout: string }): string[] =>
  [...new Set(stdout.match(/(?<=^\[)[\w-]+(?<!-tools)(?=\] took)/gm))].sort();

const firstLine = ({ stdout }: { stdout: string }): string => stdout.split('\n')[0]!;

it('passes in a row run each share of the plan once', () => {
  const { run } = project();
  const shares = Array.from({ length: SHARES }, (_, i) => i + 1);
  const runs = shares.map(() => run());
  expect(runs.map((one) => Number(firstLine(one).at(-1))).sort((a, b) => a - b)).toEqual(shares);
  expect(run([String(SHARES + 1)]).status).toBe(2);
});

it('a free lane takes the next step while the second check still runs', () => {
  const { run, write, home } = project();
  // Each end of a named pipe waits for the other, so both steps pass only if they overlap.
  execFileSync('mkfifo', [join(home, 'pipe')]);
  write('../bin/node', '#!/bin/sh\ntimeout 30 cat ~/pipe\n');
  write('../bin/npx', `${TOOL}[ "$4" != --project=s3 ] || timeout 30 tee ~/pipe </dev/null\n`);
  const ran = run(['compatibility', 's3']);
  expect([ran.status, stepsOf(ran)]).toEqual([0, ['compatibility', 's3']]);
});

it('a share that failed runs again until it passes', () => {
  const { run } = project();
  const runs = [run([], 'test'), run([], 'run check'), run()];
  expect(runs.map(({ status }) => status)).toEqual([1, 1, 0]);
  expect(new Set(runs.map(firstLine)).size).toBe(1);
  expect(firstLine(run())).not.toBe(firstLine(runs[0]!));
});

it('all runs every project, with a seed that follows from the commit', () => {
  const { run } = project();
  const all = run(['all']);
  const names = (config.test?.projects as { test: { name: string } }[]).map(
    ({ test }) => test.name,
  );
  expect(all.stdout.match(/(?<=--project=)\S+/g)?.sort()).toEqual(
    names.filter((name) => !/^(?:main|soak)/.test(name)).sort(),
  );
  expect(firstLine(run(['all']))).not.toBe(firstLine(all));
});

it('all resumes on the same commit with the steps that have not passed', () => {
  const { run, rerun, write, home } = project();
  write('../bin/npx', `${TOOL}echo '2 passed, 0 failed'\necho "1\t1\tp\t$4" >>"$KV_TEST_COSTS"\n`);
  const costs = (): string[] =>
    readFileSync(join(home, 'kv/.cache/test-costs.tsv'), 'utf8').split('\n').sort();
  const lastLine = ({ stdout }: { stdout: string }) => stdout.trimEnd().split('\n').at(-1);
  const failed = run(['all'], 'run check');
  const firstCosts = costs();
  expect(failed.status).toBe(1);
  expect(failed.stdout).toMatch(/yet to pass on commit \w+: check\n/);

  const resumed = rerun(['all']);
  expect([resumed.status, stepsOf(resumed)]).toEqual([0, ['check']]);
  expect(resumed.stdout).toContain('every step has passed on commit');
  expect(resumed.stdout).toContain('[s3-tools] took');
  expect([lastLine(resumed), costs()]).toEqual([lastLine(failed), firstCosts]);
  expect(stepsOf(run(['all']))).toEqual(stepsOf(failed));
});

it('only all skips steps', () => {
  const { run, rerun } = project();
  const all = stepsOf(run(['all']));
  expect(stepsOf(rerun([String(SHARES)]))).toEqual(all);
  expect(stepsOf(rerun())).toEqual(expect.arrayContaining(all));
  expect(stepsOf(rerun(['check']))).toEqual(['check']);
});

it('all neither skips nor records steps while the files differ from the commit', () => {
  const { run, rerun, write, home } = project();
  const all = stepsOf(run(['all'], 'test'));
  write('new.ts', '');
  const edited = rerun(['all']);
  expect([edited.status, stepsOf(edited)]).toEqual([0, all]);
  expect(edited.stdout).not.toContain('every step has passed');
  rmSync(join(home, 'kv/new.ts'));
  write('../bin/npm', `${TOOL}[ "$1" != test ] || touch new.ts\n`);
  expect(rerun(['all']).stdout).toMatch(/yet to pass on commit \w+: test\n/);
});

it('all passes in a clone that has nothing beside it, and checks the earlier releases', () => {
  const { run, home } = project();
  rmSync(join(home, 'shared'), { recursive: true });
  const { status, stdout } = run(['all']);
  expect(status).toBe(0);
  expect(stdout).toContain('--project=releases');
  expect(stdout).toContain('every step has passed on commit');
});
