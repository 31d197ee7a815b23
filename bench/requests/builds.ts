import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import type * as Library from '../../src/client/client.js';
import type * as Grpc from '../../src/client/grpc/grpc-client-transport.js';
import type * as Env from '../../src/client/grpc/system-env.js';
import type { Endpoint } from '../../src/client/transport.js';
import { medianOf } from '../../src/stdx/median.js';
import type { Round } from '../support/closed-loop.js';
import { load, type Case, type Target } from './cluster.js';
import { positiveOf } from '../support/flags.js';
import { startRealCluster } from '../support/real-cluster.js';
import { printReport } from '../support/report.js';

/**
 * Compares this build with the one in `--before DIR`. Each runs its own three nodes and its own
 * client library, and their rounds alternate. The CPU ratios show which side changed.
 *
 *     npm run bench -- builds --before DIR [--pairs 7] [--seconds 1.5] [--json]
 *       [--sizes 100,1024,10240]
 */
const { values: flags } = parseArgs({
  options: {
    before: { type: 'string' },
    pairs: { type: 'string', default: '7' },
    seconds: { type: 'string', default: '1.5' },
    sizes: { type: 'string', default: '100,1024,10240' },
    json: { type: 'boolean', default: false },
  },
});
if (flags.before === undefined || !existsSync(resolve(flags.before, 'dist'))) {
  process.stderr.write('pass --before DIR, a checkout of kv that has been built\n');
  process.exit(2);
}
const PAIRS = Math.ceil(positiveOf('--pairs', flags.pairs));
const ROUND_MS = 1_000 * positiveOf('--seconds', flags.seconds);
const SIZES = flags.sizes.split(',').map((size) => positiveOf('--sizes', size));

/** Puts come before gets, so that the gets find values of their size. */
const CASES: readonly Case[] = SIZES.flatMap((valueBytes) =>
  (['put', 'get'] as const).flatMap((operation) =>
    [64, 256].map((inFlight) => ({ operation, valueBytes, inFlight })),
  ),
);

async function startBuild(directory: string): Promise<Target & { stop(): Promise<void> }> {
  const cluster = await startRealCluster(3, resolve(directory, 'bin/run.js'));
  const client = await clientOf(directory, cluster.endpoints);
  const stop = async (): Promise<void> => {
    await client.close();
    await cluster.stop();
  };
  return { client, pids: cluster.pids, stop };
}

async function clientOf(
  directory: string,
  endpoints: readonly Endpoint[],
): Promise<Library.KvClient> {
  const built = async (file: string): Promise<unknown> =>
    await import(pathToFileURL(resolve(directory, 'dist/client', file)).href);
  const library = (await built('client.js')) as typeof Library;
  const grpc = (await built('grpc/grpc-client-transport.js')) as typeof Grpc;
  const env = ((await built('grpc/system-env.js')) as typeof Env).systemEnv();
  return new library.KvClient({ ...env, endpoints, transport: new grpc.GrpcClientTransport(env) });
}

async function compare(before: Target, now: Target, one: Case): Promise<object> {
  const pairs: (readonly [before: Round, now: Round])[] = [];
  for (let i = 0; i <= PAIRS; i++)
    pairs.push([await load(before, one, ROUND_MS), await load(now, one, ROUND_MS)]);
  const warm = pairs.slice(1);
  const ratio = (name: keyof Round): string =>
    medianOf(warm.map((pair) => pair[1][name] / pair[0][name])).toFixed(2);
  return {
    ...one,
    perSecond: Math.round(medianOf(warm.map((pair) => pair[1].perSecond))),
    rateOverBefore: ratio('perSecond'),
    nodesCpuOverBefore: ratio('nodesCpuUs'),
    clientCpuOverBefore: ratio('clientCpuUs'),
    p99OverBefore: ratio('p99Ms'),
    failed: pairs.flat().reduce((sum, { failed }) => sum + failed, 0),
  };
}

const [before, now] = [await startBuild(flags.before), await startBuild('.')];
try {
  const rows = [];
  for (const one of CASES) rows.push(await compare(before, now, one));
  printReport(`this build relative to the other, medians of ${PAIRS} pairs`, rows, flags);
} finally {
  await Promise.all([before.stop(), now.stop()]);
}
