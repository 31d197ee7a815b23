import { pathToFileURL } from 'node:url';
import type { KvClient } from '../../src/client/client.js';
import { closedLoop, type Round } from '../support/closed-loop.js';
import { DataSet } from '../support/data-set.js';
import { jsonOption } from '../support/flags.js';
import { startRealCluster } from '../support/real-cluster.js';
import { printReport } from '../support/report.js';

export interface Case {
  readonly operation: 'put' | 'get';
  readonly valueBytes: number;
  readonly inFlight: number;
}

const KEYS = 20_000;
const ROUNDS = 3;
const ROUND_MS = Number(process.env.ROUND_MS ?? 3_000);
const WARM_MS = 2_000;

/** Quorum puts and gets against three node processes on this machine. */
export async function run(options: { readonly json: boolean }): Promise<void> {
  const cluster = await startRealCluster(3);
  const client = cluster.client();
  const rows = [];
  try {
    for (const valueBytes of [1_024, 10_240]) {
      await new DataSet('user', KEYS, valueBytes).load(client);
      for (const operation of ['put', 'get'] as const) {
        for (const inFlight of [64, 256])
          rows.push(
            await measure({ client, pids: cluster.pids }, { operation, valueBytes, inFlight }),
          );
      }
    }
  } finally {
    client.close();
    await cluster.stop();
  }
  printReport('quorum operations, 3 processes and the client on this machine', rows, options);
}

export interface Target {
  readonly client: KvClient;
  readonly pids: readonly number[];
}

async function measure(target: Target, one: Case): Promise<object> {
  await load(target, one, WARM_MS);
  const rounds: Round[] = [];
  for (let i = 0; i < ROUNDS; i++) rounds.push(await load(target, one, ROUND_MS));
  const sorted = [...rounds].sort((a, b) => a.perSecond - b.perSecond);
  const median = sorted[Math.floor(sorted.length / 2)]!;
  return {
    operation: one.operation,
    valueBytes: one.valueBytes,
    inFlight: one.inFlight,
    perSecond: Math.round(median.perSecond),
    min: Math.round(sorted[0]!.perSecond),
    max: Math.round(sorted[sorted.length - 1]!.perSecond),
    p50Ms: round(median.p50Ms),
    p99Ms: round(median.p99Ms),
    nodesCpuUs: Math.round(median.nodesCpuUs),
    clientCpuUs: Math.round(median.clientCpuUs),
    failed: rounds.reduce((sum, each) => sum + each.failed, 0),
  };
}

/** Runs `inFlight` concurrent operations for `durationMs`. */
export async function load(
  { client, pids }: Target,
  one: Case,
  durationMs: number,
): Promise<Round> {
  const data = new DataSet('user', KEYS, one.valueBytes);
  return await closedLoop({ pids, inFlight: one.inFlight, durationMs }, (n) => {
    const key = data.key(n * 7_919);
    return one.operation === 'put'
      ? client.put(key, data.value(n), { level: 'quorum' })
      : client.get(key, { level: 'quorum' });
  });
}

function round(value: number): number {
  return Math.round(value * 10) / 10;
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) await run(jsonOption());
