import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { availableParallelism, cpus, totalmem, type } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import { ROOT } from '../../test/support/processes/staged-process.js';
import { findCassandra } from '../requests/peers/cassandra.js';
import { defaultEnvironment } from '../support/real-cluster.js';
import { fileOf, nodeArgsOf } from '../benchmarks.js';
import type { Figure } from './plan.js';
import { outcomeOf, type Conditions, type Run } from './results.js';

const BUILT = ['src', 'bin', 'proto', 'package-lock.json'];
/** The time in which a benchmark may report and clean up after SIGTERM. */
const GRACE_MS = 30_000;

const withTools = (list: string | undefined, ...folders: readonly string[]): string =>
  [list ?? [], folders.map((folder) => join(ROOT, '.cache', folder))].flat().join(delimiter);

/** It also finds the other stores and their clients where the scripts that install them put them. */
const ENV = {
  ...defaultEnvironment(),
  PATH: withTools(process.env.PATH, 'kubernetes/bin', 'redis-tools/conda/bin'),
  NODE_PATH: withTools(
    process.env.NODE_PATH,
    'redis-tools/js/node_modules',
    'cassandra/node_modules',
  ),
  CASSANDRA_HOME: process.env.CASSANDRA_HOME ?? join(ROOT, '.cache/cassandra'),
};

const git = (...args: readonly string[]): string =>
  execFileSync('git', [...args, '--', ...BUILT], { cwd: ROOT, encoding: 'utf8' }).trim();

export function conditionsNow(): Conditions {
  const { version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as {
    version: string;
  };
  const model = cpus()[0]
    ?.model.replaceAll(/\((?:R|TM)\)/g, '')
    .replaceAll(/\s+/g, ' ')
    .trim();
  return {
    release: version,
    commit: git('log', '-1', '--format=%H').slice(0, 8),
    nodeJs: process.versions.node,
    hardware: `${type()} with ${availableParallelism()} cores (${model ?? process.arch}) and ${Math.round(totalmem() / 2 ** 30)} GiB of memory`,
  };
}

/** `npm run bench` has built the sources, so they must be those of the commit that the results name. */
export function requireCommitted(): void {
  if (git('status', '--porcelain') !== '')
    throw new Error('the sources have changes; commit them, or try the command with --out DIR');
}

/** Throws if a program is missing. */
export function versionsOf({ programs = [] }: Figure): readonly string[] {
  return programs.map((program) => {
    if (program === 'cassandra') return `Cassandra ${findCassandra(ENV.CASSANDRA_HOME).version}`;
    const { error, stdout } = spawnSync(program, ['--version'], { env: ENV, encoding: 'utf8' });
    if (error !== undefined)
      throw new Error(`${program} is not on the PATH; install it, or choose figures with --only`);
    return `${program} ${/\d+\.\d+\.\d+/.exec(stdout)?.[0] ?? 'of an unknown version'}`;
  });
}

/** Runs a benchmark until it ends or `signal` aborts. Its output goes straight to files named `raw`. */
export async function measure(
  figure: Figure,
  conditions: Conditions,
  { raw, signal }: { readonly raw: string; readonly signal: AbortSignal },
): Promise<Run> {
  const head = { command: figure.command, ...conditions, versions: versionsOf(figure) };
  writeFileSync(`${raw}.log`, `${JSON.stringify(head)}\n`);
  const files = [openSync(`${raw}.jsonl`, 'w'), openSync(`${raw}.log`, 'a')];
  const [name = '', ...options] = figure.command.split(' ');
  const startMs = performance.now();
  const child = spawn(
    process.execPath,
    [
      ...nodeArgsOf(name),
      '--import',
      './bench/release/exit-on-signal.ts',
      fileOf(name),
      ...options,
      '--json',
    ],
    {
      cwd: ROOT,
      env: ENV,
      stdio: ['ignore', ...files],
    },
  );
  for (const file of files) closeSync(file);
  const stop = (): void => {
    child.kill('SIGTERM');
    setTimeout(() => child.kill('SIGKILL'), GRACE_MS).unref();
  };
  signal.addEventListener('abort', stop);
  const deadline = Number.isFinite(figure.minutes)
    ? setTimeout(stop, 60_000 * (2 * figure.minutes + 3))
    : undefined;
  const [exitCode] = (await once(child, 'exit')) as [number | null];
  clearTimeout(deadline);
  signal.removeEventListener('abort', stop);
  const seconds = Math.round((performance.now() - startMs) / 1_000);
  // The results are checked in, so they must not name this checkout.
  const stdout = readFileSync(`${raw}.jsonl`, 'utf8').replaceAll(resolve(ROOT), '.');
  return { ...head, seconds, ...outcomeOf(stdout, exitCode) };
}
