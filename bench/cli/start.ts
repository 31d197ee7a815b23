import { spawnSync } from 'node:child_process';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { medianOf } from '../../src/stdx/median.js';
import { jsonOption } from '../support/flags.js';
import { startRealCluster } from '../support/real-cluster.js';
import { printReport } from '../support/report.js';

const LAUNCHER = fileURLToPath(new URL('../../bin/run.js', import.meta.url));
const ROUNDS = 15;

/** Times CLI commands from exec to exit, relative to `node -e 0` in the same run. */
export async function run(options: { readonly json: boolean }): Promise<void> {
  const cluster = await startRealCluster(3);
  try {
    const [first] = cluster.endpoints;
    const endpoint = `${first?.host ?? ''}:${String(first?.port ?? 0)}`;
    timed([LAUNCHER, 'put', 'hello', 'world', '-e', endpoint]);
    const cases: readonly (readonly [string, readonly string[]])[] = [
      ['node -e 0', ['-e', '0']],
      ['kv --version', [LAUNCHER, '--version']],
      ['kv version', [LAUNCHER, 'version']],
      ['kv get', [LAUNCHER, 'get', 'hello', '-e', endpoint]],
      ['kv status', [LAUNCHER, 'status', '-e', endpoint]],
    ];
    // Interleave the cases so that a load spike affects them equally.
    const times = cases.map((): number[] => []);
    for (let i = 0; i < ROUNDS; i++)
      for (const [at, [, args]] of cases.entries()) times[at]!.push(timed(args));
    const bare = medianOf(times[0]!);
    const rows = cases.map(([name], at) => ({
      process: name,
      medianMs: Math.round(medianOf(times[at]!)),
      ratio: Math.round((medianOf(times[at]!) / bare) * 100) / 100,
    }));
    printReport('process run time', rows, options);
  } finally {
    await cluster.stop();
  }
}

function timed(args: readonly string[]): number {
  const startMs = performance.now();
  const { status, stderr } = spawnSync(process.execPath, [...args], { encoding: 'utf8' });
  if (status !== 0)
    throw new Error(`${args.join(' ')} exited with code ${String(status)}: ${stderr}`);
  return performance.now() - startMs;
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) await run(jsonOption());
