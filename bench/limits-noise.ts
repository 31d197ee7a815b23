import { setTimeout as sleep } from 'node:timers/promises';
import { KvClient, type ClientOptions } from '../src/client/client.js';
import { GrpcClientTransport } from '../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../src/client/grpc/system-env.js';
import type { Endpoint } from '../src/client/transport.js';
import { closedLoop } from './closed-loop.js';

/** One round of writes from the noisy clients of `limits.ts`, which runs this file in its own process. */
export interface Noise {
  readonly namespace: string;
  readonly keys: number;
  /** If set, the writes start evenly at this rate. Otherwise 256 are in flight. */
  readonly perSecond?: number | undefined;
  /** Counting starts after this time, and lasts for `durationMs`. */
  readonly leadMs: number;
  readonly durationMs: number;
}

export interface NoiseCounts {
  readonly written: number;
  readonly refused: number;
  readonly failed: number;
}

const VALUE = new Uint8Array(1_024);
const endpoints = JSON.parse(process.argv[2] ?? '[]') as Endpoint[];
const env = systemEnv();

function clientsWith(options: Pick<ClientOptions, 'endpoints' | 'routing'>): readonly KvClient[] {
  const client = () =>
    new KvClient({ ...env, ...options, transport: new GrpcClientTransport(env) });
  return Array.from({ length: 8 }, client);
}

const everywhere = clientsWith({ endpoints });
/** With the ring, one key would use one node or three, depending on whether its writes merge. */
const oneNode = clientsWith({ endpoints: endpoints.slice(0, 1), routing: 'any' });
await Promise.all([...everywhere, ...oneNode].map((client) => client.ready()));

/** Starts writes on schedule, whether or not earlier ones have ended. */
async function paced(
  { perSecond, durationMs }: { readonly perSecond: number; readonly durationMs: number },
  write: (n: number, worker: number) => Promise<void>,
): Promise<{ readonly failed: number }> {
  const startMs = performance.now();
  const ends: Promise<unknown>[] = [];
  let failed = 0;
  for (let passedMs = 0; passedMs < durationMs; passedMs = performance.now() - startMs) {
    for (let n = ends.length; n < (passedMs * perSecond) / 1_000; n++)
      ends.push(write(n, n).catch(() => (failed += 1)));
    await sleep(1);
  }
  await Promise.all(ends);
  return { failed };
}

async function run(noise: Noise): Promise<NoiseCounts> {
  const { namespace, keys, perSecond, leadMs, durationMs } = noise;
  const clients = keys === 1 ? oneNode : everywhere;
  const refusals = (): number => clients.reduce((sum, one) => sum + one.stats().rateLimited, 0);
  let written = 0;
  const write = async (n: number, worker: number): Promise<void> => {
    await clients[worker % clients.length]!.put(`noise:${n % keys}`, VALUE, { namespace });
    written += 1;
  };
  const totalMs = leadMs + durationMs;
  const writing =
    perSecond === undefined
      ? closedLoop({ pids: [], inFlight: 32 * clients.length, durationMs: totalMs }, write)
      : paced({ perSecond, durationMs: totalMs }, write);
  await sleep(leadMs);
  const before = { written, refused: refusals() };
  await sleep(durationMs);
  const counts = { written: written - before.written, refused: refusals() - before.refused };
  return { failed: (await writing).failed, ...counts };
}

process.on('message', (noise: Noise) => {
  void run(noise).then((counts) => process.send?.(counts));
});
process.once('disconnect', () => process.exit());
process.send?.('ready');
