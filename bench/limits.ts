import { fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { DEFAULT_NAMESPACE } from '../src/core/metadata/namespaces.js';
import { Histogram } from '../src/stdx/histogram.js';
import { closedLoop } from './closed-loop.js';
import { DataSet } from './data-set.js';
import { positiveOf } from './flags.js';
import type { Noise, NoiseCounts } from './limits-noise.js';
import { startRealCluster } from './real-cluster.js';
import { printReport } from './report.js';

/**
 * Measures the gets and puts of eight quiet clients while another process floods a namespace or one
 * key with writes. The case `paced` is the control: it writes evenly at the rate that the namespace
 * limit admits, so it shows what the admitted writes cost without any limiter.
 *
 * The cases take turns, and each p99 covers all rounds of its case. `admitted` is the rate of the
 * noise's successful writes, relative to the limits of the nodes that it uses: three, or one for a key.
 *
 * Options: `--seconds 2` (for each round), `--rounds 12`, `--limit 100` and `--key-limit 100` (a
 * second), `--json`.
 */
const { values: flags } = parseArgs({
  options: {
    seconds: { type: 'string', default: '2' },
    rounds: { type: 'string', default: '12' },
    limit: { type: 'string', default: '100' },
    'key-limit': { type: 'string', default: '100' },
    json: { type: 'boolean', default: false },
  },
});
const ROUND_MS = 1_000 * positiveOf('--seconds', flags.seconds);
const ROUNDS = positiveOf('--rounds', flags.rounds);
const LIMIT = positiveOf('--limit', flags.limit);
const KEY_LIMIT = positiveOf('--key-limit', flags['key-limit']);
/** The noise first uses up the tokens that the nodes have saved. */
const LEAD_MS = 300;
const NODES = 3;
const KEYS = 100_000;
const WARM_UP_ROUNDS = 5;
const NAMESPACES = [
  { name: 'limit', limit: { count: LIMIT, periodMs: 1_000 } },
  { name: 'key-limit', keyLimit: { count: KEY_LIMIT, periodMs: 1_000 } },
  { name: 'no-limit' },
];

/** A kind of noise, and the sums of its rounds. */
class Case {
  readonly latency = new Histogram();
  readonly counts = { written: 0, refused: 0, failed: 0 };
  readonly name: string;
  readonly noise: Omit<Noise, 'leadMs' | 'durationMs'> | undefined;
  readonly allowedPerSecond: number | undefined;

  constructor(name: string, noise?: Case['noise'], allowedPerSecond?: number) {
    this.name = name;
    this.noise = noise;
    this.allowedPerSecond = allowedPerSecond;
  }
}

const alone = new Case('alone');
const limited = [
  new Case('key-limit', { namespace: 'key-limit', keys: 1 }, KEY_LIMIT),
  new Case('limit', { namespace: 'limit', keys: KEYS }, NODES * LIMIT),
  new Case('paced', { namespace: 'no-limit', keys: KEYS, perSecond: NODES * LIMIT }, NODES * LIMIT),
];
const unlimited = new Case('no-limit', { namespace: 'no-limit', keys: KEYS });

const cluster = await startRealCluster(NODES);
const clients = Array.from({ length: 8 }, () => cluster.client());
const data = new DataSet('user', 2_000, 1_024);
const noisy = fork(new URL('limits-noise.ts', import.meta.url), [
  JSON.stringify(cluster.endpoints),
]);

async function neighbours(latency: Histogram): Promise<void> {
  const { failed } = await closedLoop(
    { pids: cluster.pids, inFlight: clients.length, durationMs: ROUND_MS },
    async (n, worker) => {
      const [client, key] = [clients[worker]!, data.key(n * 7_919)];
      const startMs = performance.now();
      await (n % 2 === 0 ? client.get(key) : client.put(key, data.value(n)));
      latency.record(performance.now() - startMs);
      await sleep(10);
    },
  );
  if (failed > 0) throw new Error(`${failed} operations of the quiet clients failed`);
}

async function round({ noise, latency, counts }: Case): Promise<void> {
  if (noise === undefined) {
    await neighbours(latency);
    return;
  }
  noisy.send({ leadMs: LEAD_MS, durationMs: ROUND_MS, ...noise } satisfies Noise);
  const counted = once(noisy, 'message', { signal: AbortSignal.timeout(ROUND_MS + 30_000) });
  await sleep(LEAD_MS);
  await neighbours(latency);
  const [more] = (await counted) as [NoiseCounts];
  for (const name of ['written', 'refused', 'failed'] as const) counts[name] += more[name];
}

function rowOf({ name, latency, counts, allowedPerSecond }: Case): object {
  const { written, refused, failed } = counts;
  const allowed = ((allowedPerSecond ?? 0) * ROUNDS * ROUND_MS) / 1_000;
  return {
    case: name,
    p99Ms: latency.percentile(99).toFixed(1),
    p99Ratio: (latency.percentile(99) / alone.latency.percentile(99)).toFixed(2),
    admitted: allowed === 0 ? '-' : (written / allowed).toFixed(2),
    refusalsPerWrite: written === 0 ? '-' : (refused / written).toFixed(2),
    failed,
  };
}

try {
  await once(noisy, 'message', { signal: AbortSignal.timeout(30_000) });
  await data.load(clients[0]!);
  const { id: _id, ...defaults } = DEFAULT_NAMESPACE;
  for (const spec of NAMESPACES)
    await clients[0]!.askAny((node, ms) =>
      node.changeNamespace({ action: 'create', namespace: { ...defaults, ...spec } }, ms),
    );
  // Cold processes could not even serve the writes that the limit admits.
  for (let i = 0; i < WARM_UP_ROUNDS; i++) await round(new Case('warm-up', unlimited.noise));
  for (const { noise } of [...limited, alone]) await round(new Case('warm-up', noise));
  for (let i = 0; i < ROUNDS; i++) for (const one of [alone, ...limited]) await round(one);
  // It runs last, because the compactions after it would slow the next case.
  for (let i = 0; i < ROUNDS / 4; i++) await round(unlimited);
  const rows = [alone, ...limited, unlimited].map(rowOf);
  printReport('quiet clients beside a flood of writes', rows, { json: flags.json });
} finally {
  noisy.kill();
  for (const client of clients) await client.close();
  await cluster.stop();
}
