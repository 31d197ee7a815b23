import { fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { DEFAULT_NAMESPACE } from '../src/core/metadata/namespaces.js';
import { Histogram } from '../src/stdx/histogram.js';
import { medianOf } from '../src/stdx/median.js';
import { closedLoop } from './closed-loop.js';
import { positiveOf } from './flags.js';
import type { Noise, NoiseCounts } from './limits-noise.js';
import { startRealCluster } from './real-cluster.js';
import { printReport } from './report.js';
import { DataSet } from './steady-load.js';

/**
 * Measures the gets and puts of eight quiet clients while another process floods a namespace or one
 * key with writes. Rounds with and without that noise alternate. `admitted` is the rate of the
 * noise's successful writes, relative to the limits of the nodes that it uses: three, or one for a key.
 *
 * Options: `--seconds 1.5` (for each round), `--rounds 4`, `--limit 300` and `--key-limit 100` (a
 * second), `--json`.
 */
const { values: flags } = parseArgs({
  options: {
    seconds: { type: 'string', default: '1.5' },
    rounds: { type: 'string', default: '4' },
    limit: { type: 'string', default: '300' },
    'key-limit': { type: 'string', default: '100' },
    json: { type: 'boolean', default: false },
  },
});
const ROUND_MS = 1_000 * positiveOf('--seconds', flags.seconds);
const ROUNDS = positiveOf('--rounds', flags.rounds);
/** The noise first uses up the tokens that the nodes have saved. */
const LEAD_MS = 300;
const NODES = 3;
const WARM_UP_ROUNDS = 5;
const perSecond = (name: 'limit' | 'key-limit') => ({
  count: positiveOf(`--${name}`, flags[name]),
  periodMs: 1_000,
});
const CASES = [
  { name: 'limit', keys: 100_000, limit: perSecond('limit') },
  { name: 'key-limit', keys: 1, keyLimit: perSecond('key-limit') },
  { name: 'no-limit', keys: 100_000 },
];

const cluster = await startRealCluster(NODES);
const clients = Array.from({ length: 8 }, () => cluster.client());
const data = new DataSet('user', 2_000, 1_024);
const noisy = fork(new URL('limits-noise.ts', import.meta.url), [
  JSON.stringify(cluster.endpoints),
]);

/** Returns the quiet clients' p99. */
async function neighbours(durationMs: number): Promise<number> {
  const latency = new Histogram();
  const { failed } = await closedLoop(
    { pids: cluster.pids, inFlight: clients.length, durationMs },
    async (n, worker) => {
      const [client, key] = [clients[worker]!, data.key(n * 7_919)];
      const startMs = performance.now();
      await (n % 2 === 0 ? client.get(key) : client.put(key, data.value(n)));
      latency.record(performance.now() - startMs);
      await sleep(10);
    },
  );
  if (failed > 0) throw new Error(`${failed} operations of the quiet clients failed`);
  return latency.percentile(99);
}

async function pair(namespace: string, keys: number) {
  const aloneMs = await neighbours(ROUND_MS);
  noisy.send({ namespace, keys, leadMs: LEAD_MS, durationMs: ROUND_MS } satisfies Noise);
  const counted = once(noisy, 'message', { signal: AbortSignal.timeout(ROUND_MS + 30_000) });
  await sleep(LEAD_MS);
  const besideMs = await neighbours(ROUND_MS);
  const [counts] = (await counted) as [NoiseCounts];
  return { aloneMs, besideMs, ...counts };
}

try {
  await once(noisy, 'message', { signal: AbortSignal.timeout(30_000) });
  await data.load(clients[0]!);
  const { id: _id, ...defaults } = DEFAULT_NAMESPACE;
  for (const { keys: _keys, ...spec } of CASES)
    await clients[0]!.askAny((node, ms) =>
      node.changeNamespace({ action: 'create', namespace: { ...defaults, ...spec } }, ms),
    );
  // Cold processes could not even serve the writes that the limit admits.
  for (let i = 0; i < WARM_UP_ROUNDS; i++) await pair('no-limit', 100_000);
  const rows = [];
  for (const { name, keys, limit, keyLimit } of CASES) {
    const count = (limit ?? keyLimit)?.count;
    const pairs: Awaited<ReturnType<typeof pair>>[] = [];
    for (let i = 0; i < (count === undefined ? 1 : ROUNDS); i++) pairs.push(await pair(name, keys));
    const median = (figure: (one: (typeof pairs)[number]) => number): string =>
      medianOf(pairs.map(figure)).toFixed(2);
    rows.push({
      case: name,
      aloneP99Ms: median((one) => one.aloneMs),
      p99Ratio: median((one) => one.besideMs / one.aloneMs),
      admitted:
        count &&
        median((one) => one.written / (((keys === 1 ? 1 : NODES) * count * ROUND_MS) / 1_000)),
      refusalsPerWrite: median((one) => one.refused / one.written),
      failed: pairs.reduce((sum, one) => sum + one.failed, 0),
    });
  }
  const shown = rows.map((row) => ({ ...row, admitted: row.admitted ?? '-' }));
  printReport('quiet clients beside a flood of writes', shown, { json: flags.json });
} finally {
  noisy.kill();
  for (const client of clients) await client.close();
  await cluster.stop();
}
