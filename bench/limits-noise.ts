import { setTimeout as sleep } from 'node:timers/promises';
import { closedLoop, openLoop } from '../src/cli/bench/loops.js';
import { Tally } from '../src/cli/bench/tally.js';
import { KvClient, type ClientOptions } from '../src/client/client.js';
import { GrpcClientTransport } from '../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../src/client/grpc/system-env.js';
import type { Endpoint } from '../src/client/transport.js';
import { clock } from './closed-loop.js';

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

async function run(noise: Noise): Promise<NoiseCounts> {
  const { namespace, keys, perSecond, leadMs, durationMs } = noise;
  const clients = keys === 1 ? oneNode : everywhere;
  const refusals = (): number => clients.reduce((sum, one) => sum + one.stats().rateLimited, 0);
  let written = 0;
  const write = async (n: number, worker: number): Promise<void> => {
    await clients[worker % clients.length]!.put(`noise:${n % keys}`, VALUE, { namespace });
    written += 1;
  };
  const tally = new Tally();
  const loop = { clock, durationMs: leadMs + durationMs, tally: () => tally };
  const writing =
    perSecond === undefined
      ? closedLoop({ inFlight: 32 * clients.length, ...loop }, write)
      : openLoop({ perSecond, inFlight: Infinity, ...loop }, (n) => write(n, n));
  await sleep(leadMs);
  const before = { written, refused: refusals() };
  await sleep(durationMs);
  const counts = { written: written - before.written, refused: refusals() - before.refused };
  await writing;
  return { failed: tally.failed, ...counts };
}

process.on('message', (noise: Noise) => {
  void run(noise).then((counts) => process.send?.(counts));
});
process.once('disconnect', () => process.exit());
process.send?.('ready');
