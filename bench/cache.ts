import { subscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { medianOf } from '../src/stdx/median.js';
import { closedLoop } from './closed-loop.js';
import { DataSet } from './data-set.js';
import { positiveOf, sizeOf } from './flags.js';
import { startRealCluster } from './real-cluster.js';
import { printReport } from './report.js';

/**
 * Compares cached reads with plain ones, in alternating rounds: 128 keys that are confirmed by etag,
 * and one key with a bound of 100 ms. Bytes are those on the clients' sockets, in both directions.
 *
 * Options: `--seconds 1.5` (for each round), `--rounds 4`, `--clients 16`, `--size 10KiB`, `--json`.
 */
const { values: flags } = parseArgs({
  options: {
    seconds: { type: 'string', default: '1.5' },
    rounds: { type: 'string', default: '4' },
    clients: { type: 'string', default: '16' },
    size: { type: 'string', default: '10KiB' },
    json: { type: 'boolean', default: false },
  },
});
const ROUND_MS = 1_000 * positiveOf('--seconds', flags.seconds);
const ROUNDS = positiveOf('--rounds', flags.rounds);
const CLIENTS = positiveOf('--clients', flags.clients);
const data = new DataSet('page', 128, sizeOf('--size', flags.size));
const CASES = [
  { name: 'not modified', keys: data.keys, maxStaleMs: 0 },
  { name: '100 ms bound', keys: 1, maxStaleMs: 100 },
];

const sockets: Socket[] = [];
subscribe('net.client.socket', (message) => {
  sockets.push((message as { socket: Socket }).socket);
});
const cluster = await startRealCluster(3);
const clients = Array.from({ length: CLIENTS }, () => cluster.client());

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);
const socketBytes = (): number => sum(sockets.map((one) => one.bytesRead + one.bytesWritten));
const hits = (): number => sum(clients.map((client) => client.stats().cacheHits));

async function round(keys: number, maxStaleMs: number | undefined) {
  const before = { bytes: socketBytes(), hits: hits() };
  let reads = 0;
  const { perSecond, failed } = await closedLoop(
    { pids: cluster.pids, inFlight: 4 * clients.length, durationMs: ROUND_MS },
    async (n, worker) => {
      await clients[worker % clients.length]!.get(data.key(n % keys), { maxStaleMs });
      reads += 1;
      // A hit waits for nothing, so a loop of hits would keep the sockets from being read.
      await nextTurn();
    },
  );
  if (failed > 0) throw new Error(`${failed} reads failed`);
  const bytes = (socketBytes() - before.bytes) / reads;
  return { perSecond, bytes, requests: 1 - (hits() - before.hits) / reads };
}

try {
  await data.load(clients[0]!);
  const keys = Array.from({ length: data.keys }, (_, n) => data.key(n));
  for (const client of clients) await client.getMany(keys, { maxStaleMs: 0 });
  const rows = [];
  for (const { name, keys: count, maxStaleMs } of CASES) {
    const pairs: Awaited<ReturnType<typeof round>>[][] = [];
    for (let i = 0; i < ROUNDS; i++)
      pairs.push([await round(count, undefined), await round(count, maxStaleMs)]);
    const ratio = (figure: 'perSecond' | 'bytes' | 'requests'): string =>
      medianOf(pairs.map((pair) => pair[1]![figure] / pair[0]![figure])).toPrecision(3);
    rows.push({
      case: name,
      rate: ratio('perSecond'),
      bytesPerRead: ratio('bytes'),
      requestsPerRead: ratio('requests'),
    });
  }
  printReport('cached reads, relative to plain reads', rows, { json: flags.json });
} finally {
  for (const client of clients) await client.close();
  await cluster.stop();
}
