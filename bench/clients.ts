import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Library from '../src/client/client.js';
import type * as Grpc from '../src/client/grpc/grpc-client-transport.js';
import type * as Env from '../src/client/grpc/system-env.js';
import type { Endpoint } from '../src/client/transport.js';
import { utf8Encode } from '../src/stdx/bytes.js';
import { startRealCluster } from './real-cluster.js';
import { printReport } from './report.js';

/**
 * Compares this client library with another build, alternating on the same three nodes. Only the
 * ratio is meaningful.
 *
 *     npm run bench -- clients --before=DIR [--json]
 */
const ROUNDS = 7;
const ROUND_MS = 1_500;
const KEYS = 10_000;

interface Case {
  readonly operation: 'put' | 'get';
  readonly valueBytes: number;
  readonly inFlight: number;
}

interface Pace {
  readonly perSecond: number;
  readonly cpuMicros: number;
}

const CASES: readonly Case[] = [1_024, 10_240].flatMap((valueBytes) =>
  (['put', 'get'] as const).flatMap((operation) =>
    [64, 256].map((inFlight) => ({ operation, valueBytes, inFlight })),
  ),
);

async function run(before: string, options: { readonly json: boolean }): Promise<void> {
  const cluster = await startRealCluster(3);
  const clients = [
    await clientOf(before, cluster.endpoints),
    await clientOf('.', cluster.endpoints),
  ];
  const rows = [];
  for (const one of CASES) {
    const ratios: Pace[] = [];
    for (let round = 0; round <= ROUNDS; round++) {
      const paces: Pace[] = [];
      for (const client of clients) paces.push(await paceOf(client, one));
      const [old, now] = paces as [Pace, Pace];
      // The first round warms up.
      if (round > 0)
        ratios.push({
          perSecond: now.perSecond / old.perSecond,
          cpuMicros: now.cpuMicros / old.cpuMicros,
        });
    }
    rows.push({
      ...one,
      rateOverBefore: median(ratios.map(({ perSecond }) => perSecond)),
      clientCpuOverBefore: median(ratios.map(({ cpuMicros }) => cpuMicros)),
    });
  }
  for (const client of clients) client.close();
  await cluster.stop();
  printReport('this client relative to the other build', rows, options);
}

/** Creates a client from the build in `directory`. */
async function clientOf(
  directory: string,
  endpoints: readonly Endpoint[],
): Promise<Library.KvClient> {
  const load = async (file: string): Promise<unknown> =>
    await import(pathToFileURL(resolve(directory, 'dist/client', file)).href);
  const library = (await load('client.js')) as typeof Library;
  const grpc = (await load('grpc/grpc-client-transport.js')) as typeof Grpc;
  const { systemEnv } = (await load('grpc/system-env.js')) as typeof Env;
  const env = systemEnv();
  const transport = new grpc.GrpcClientTransport(env);
  return new library.KvClient({ ...env, endpoints, transport });
}

/** Runs `inFlight` concurrent operations for one round. */
async function paceOf(client: Library.KvClient, one: Case): Promise<Pace> {
  const value = new Uint8Array(one.valueBytes).fill(120);
  const [startMs, startCpu] = [performance.now(), process.cpuUsage()];
  let done = 0;
  const worker = async (): Promise<void> => {
    while (performance.now() < startMs + ROUND_MS) {
      const key = utf8Encode(`user:${(done++ * 7_919) % KEYS}`);
      if (one.operation === 'put') await client.put(key, value);
      else await client.get(key);
    }
  };
  await Promise.all(Array.from({ length: one.inFlight }, worker));
  const cpu = process.cpuUsage(startCpu);
  return {
    perSecond: (done * 1_000) / (performance.now() - startMs),
    cpuMicros: (cpu.user + cpu.system) / done,
  };
}

function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  return Number(sorted[Math.floor(sorted.length / 2)]!.toFixed(2));
}

const before = process.argv.find((word) => word.startsWith('--before='))?.slice(9);
if (before === undefined) {
  process.stderr.write('pass --before=DIR, the directory of the other build\n');
  process.exit(2);
}
await run(before, { json: process.argv.includes('--json') });
