import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { openLoop } from '../../src/cli/bench/loops.js';
import { Tally } from '../../src/cli/bench/tally.js';
import type { KvClient } from '../../src/client/client.js';
import { defaultLevelOf, parseMode } from '../../src/core/mode-rules.js';
import { parseDuration } from '../../src/stdx/duration.js';
import { clock, closedLoop } from '../support/closed-loop.js';
import { DataSet } from '../support/data-set.js';
import { BadOption, numberOf, sizeOf } from '../support/flags.js';
import { startRealCluster } from '../support/real-cluster.js';
import { printReport } from '../support/report.js';

/**
 * Measures gets and puts at a steady rate while one of three nodes is paused with SIGSTOP. Healthy
 * rounds alternate with paused ones of the same length, and the nodes take turns. A paused round
 * includes the time after the node wakes up.
 *
 * Options: `--pause 200ms,1s,10s`, `--mode lww`, `--rate 200` (operations a second, half of them
 * puts), `--size 1KiB`, `--rounds N` (for each pause), `--warm-up 10` (seconds), `--json`.
 */
const { values: flags } = parseArgs({
  options: {
    pause: { type: 'string', default: '200ms,1s,10s' },
    mode: { type: 'string', default: 'lww' },
    rate: { type: 'string', default: '200' },
    size: { type: 'string', default: '1KiB' },
    rounds: { type: 'string' },
    'warm-up': { type: 'string', default: '10' },
    json: { type: 'boolean', default: false },
  },
});
const MODE = parseMode(flags.mode);
const PAUSES_MS = flags.pause.split(',').map((text) => {
  const ms = parseDuration(text);
  if (ms !== undefined && ms > 0) return ms;
  throw new BadOption(`--pause must list durations such as 200ms,1s, not "${text}"`);
});
const RATE = countOf('--rate', flags.rate);
const ROUNDS = flags.rounds === undefined ? undefined : countOf('--rounds', flags.rounds);
const WARM_UP_MS = 1_000 * numberOf('--warm-up', flags['warm-up']);
const IN_NAMESPACE = { namespace: 'paused' };
const KINDS = ['get', 'put'] as const;

const data = new DataSet('user', 2_000, sizeOf('--size', flags.size));
let operations = 0;

function countOf(name: string, text: string): number {
  const count = numberOf(name, text);
  if (count >= 1) return count;
  throw new BadOption(`${name} must be at least 1, not "${text}"`);
}

/** Even numbers are gets, and odd ones puts. */
function operate(client: KvClient, n: number): Promise<unknown> {
  const key = data.key((n >> 1) * 7_919 + (n % 2) * (data.keys / 2));
  if (n % 2 === 0) return client.get(key, IN_NAMESPACE);
  // Each put to a stored key would add a sibling.
  return client.put(MODE === 'siblings' ? `new:${n}` : key, data.value(n), IN_NAMESPACE);
}

function round(client: KvClient, durationMs: number, tally = new Tally()): Promise<void> {
  const first = operations;
  operations += Math.ceil((RATE * durationMs) / 1_000);
  const kindOf = (n: number): string => KINDS[(first + n) % 2]!;
  const loop = { clock, perSecond: RATE, durationMs, kindOf, tally: () => tally };
  return openLoop(loop, (n) => operate(client, first + n));
}

async function pause(pid: number, forMs: number): Promise<void> {
  process.kill(pid, 'SIGSTOP');
  await sleep(forMs);
  process.kill(pid, 'SIGCONT');
}

async function measure(
  client: KvClient,
  pids: readonly number[],
  pauseMs: number,
): Promise<object[]> {
  const awakeMs = Math.min(3_000, Math.max(800, pauseMs));
  const roundMs = pauseMs + awakeMs;
  const [healthy, paused] = [new Tally(), new Tally()];
  for (let i = 0; i < (ROUNDS ?? (pauseMs > 2_000 ? 3 : 9)); i++) {
    await round(client, roundMs, healthy);
    await Promise.all([pause(pids[i % pids.length]!, pauseMs), round(client, roundMs, paused)]);
    // The rest of the recovery must not raise the healthy figure.
    await round(client, awakeMs / 2);
  }
  return KINDS.map((kind) => ({
    pauseMs,
    operation: kind,
    healthyP99Ms: rounded(healthy.of(kind).percentile(99)),
    healthyMaxMs: rounded(healthy.of(kind).percentile(100)),
    pausedP99Ms: rounded(paused.of(kind).percentile(99)),
    pausedMaxMs: rounded(paused.of(kind).percentile(100)),
    ratio: rounded(paused.of(kind).percentile(99) / healthy.of(kind).percentile(99)),
    failed: healthy.failed + paused.failed,
  }));
}

function rounded(value: number): number {
  return Math.round(value * 10) / 10;
}

const cluster = await startRealCluster(3);
const client = cluster.client();
try {
  const namespace = {
    name: IN_NAMESPACE.namespace,
    mode: MODE,
    replication: undefined,
    defaultTtlMs: undefined,
    defaultLevel: defaultLevelOf(MODE),
  } as const;
  await client.askAny((node, ms) => node.changeNamespace({ action: 'create', namespace }, ms));
  const entries = Array.from(
    { length: data.keys },
    (_, n) => [data.key(n), data.value(n)] as const,
  );
  await client.putMany(entries, IN_NAMESPACE);
  // The steady rate alone would take minutes to get the nodes' code compiled.
  const warmUp = { pids: cluster.pids, inFlight: 4, durationMs: WARM_UP_MS };
  await closedLoop(warmUp, () => operate(client, operations++));
  await round(client, WARM_UP_MS / 4);
  const rows = [];
  for (const pauseMs of PAUSES_MS) rows.push(...(await measure(client, cluster.pids, pauseMs)));
  printReport(`${MODE}, ${RATE} operations a second, one of three nodes paused`, rows, flags);
} finally {
  await client.close();
  await cluster.stop();
}
