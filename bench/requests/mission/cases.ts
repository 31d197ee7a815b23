import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { devLogin } from '../../../src/cli/dev/dev-dir.js';
import { loadTls } from '../../../src/cli/security/load-login.js';
import { asError } from '../../../src/stdx/as-error.js';
import { DataSet, LongKeys } from '../../support/data-set.js';
import { startRealCluster } from '../../support/real-cluster.js';
import { printReport } from '../../support/report.js';
import { ROOMY_HEAP } from '../../support/roomy-heap.js';
import { backup, collection, decommission, join as joining, repair, scan } from './background.js';
import { COLD_FLAGS, disk } from './disk.js';
import { probeOwnCore } from './own-core.js';
import { parseOptions, ratesOf, type Options } from './options.js';
import { startClient, startFloor, type Layout, type Side } from './processes.js';
import { printResult, type Result } from './results.js';
import { leadIn, measure, roundsOf, warmUp, type Round, type Stage } from './rounds.js';

const AFTER_IDLE_MS = 6_000;
const AFTER_RESTART_MS = 30_000;
const FLOOR_WARM_UP_MS = 5_000;
/** The record cache holds at most this share of the data, so that most reads miss it. */
const CACHED_SHARE = 3 / 16;
const CACHE_MAX_BYTES = 96 * 1024 * 1024;

export type Case = (stage: Stage) => Promise<Result>;

export interface Suite extends Layout {
  /** The cases, in order. Those of a group share a cluster. */
  readonly groups: readonly Readonly<Record<string, Case>>[];
  /** Brings a loaded cluster into the state in which its cases run. */
  readonly age?: (stage: Stage) => Promise<void>;
}

const steady: Case = async (stage) => ({
  rounds: await roundsOf(stage, stage.options.rounds, (run) => run(stage.options.roundMs)),
});

/** What a small program sees if it is started without the heap flag. */
const defaultHeap: Case = async (stage) => {
  const client = await startClient(stage.clientSetup, []);
  const own = { ...stage, kv: { ...stage.kv, client } };
  await warmUp(own);
  return await steady(own).finally(() => client.kill());
};

export const idle: Case = async (stage) => {
  const { repeats, idleMs, floorMs } = stage.options;
  const rounds: Round[] = [];
  while (rounds.length < repeats) {
    await sleep(Math.max(0, idleMs - floorMs));
    rounds.push(...(await roundsOf(stage, 1, (run) => run(AFTER_IDLE_MS))));
    await warmUp(stage);
  }
  return { rounds };
};

/** It is always the same node, so that the other two are warm in every round. */
const restart: Case = async (stage) => ({
  rounds: await roundsOf(stage, stage.options.repeats, async (run) => {
    leadIn(stage);
    await stage.cluster.kill('n3', 'SIGTERM');
    await stage.cluster.restart('n3');
    return await run(AFTER_RESTART_MS);
  }),
});

/** The cases that leave garbage, a cold node or differences run last. */
export const MISSION_GROUPS: Suite['groups'] = [
  { steady, 'default-heap': defaultHeap, idle, scan, backup, collection, restart, repair },
  { join: joining, decommission },
  { disk },
  { tls: steady },
];

async function runGroup(
  cases: ReadonlyMap<string, Case>,
  options: Options,
  { nodes, prepare, age, floor, v8Flags = [] }: Suite & { readonly floor: Side | undefined },
): Promise<void> {
  const { keys, valueBytes, build, connections, isSerial, json } = options;
  const isCold = cases.has('disk');
  prepare?.('nodes');
  const cluster = await startRealCluster(nodes, join(build, 'bin/run.js'), {
    secure: cases.has('tls'),
    redis: options.hasOwnCore,
    nodeFlags: isCold ? COLD_FLAGS : [],
  });
  prepare?.('client');
  process.stderr.write(`loading ${keys} values and warming up\n`);
  const namespace = isSerial ? 'serial' : 'default';
  const admin = isSerial ? await cluster.serialClient(namespace) : cluster.client();
  const data = new (isCold ? LongKeys : DataSet)('mission', keys, valueBytes);
  await data.load(admin, 0, isSerial ? 'serial' : 'all');
  const tls = loadTls(devLogin(cluster.directoryOf('')));
  const store = { build, connections, options: { endpoints: cluster.endpoints, tls, namespace } };
  const clientSetup = { keys, valueBytes, isCold, store };
  const client = await startClient(clientSetup, [ROOMY_HEAP, ...v8Flags]);
  const probe = options.hasOwnCore ? await probeOwnCore(cluster) : undefined;
  const kv = { servers: cluster, client, probe };
  const stage = { options, cluster, admin, data, floor, kv, clientSetup };
  await age?.(stage);
  if (!isCold) await warmUp(stage);
  let base: Result | undefined;
  for (const [name, run] of cases) {
    process.stderr.write(`${name}\n`);
    const result = await run(stage);
    if (name === 'steady') base = result;
    const isCompared = name === 'idle' || name === 'restart';
    const { rate } = result.load ?? options.load;
    printResult(name, result, { json, rate, steady: isCompared ? base : undefined });
  }
  client.kill();
  probe?.kill();
  await admin.close();
  await cluster.stop();
}

/** Runs the cases that `args` name, and exits, which ends all processes and removes their data. */
export async function runCases(args: string[], suite: Suite): Promise<never> {
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(130));
  let options: Options | undefined;
  try {
    options = parseOptions(args, suite.groups.flatMap(Object.keys));
    const { keys, valueBytes, load, cases, floorMs, warmUpMs } = options;
    if (options.hasOwnCore && cases.includes('tls'))
      throw new Error('the probe of --own-core has no certificate; run the case tls without it');
    if (options.isSerial && suite.nodes === 1)
      throw new Error('a single node sends no Paxos messages; run the benchmark modes instead');
    const cacheBytes = Math.min(CACHE_MAX_BYTES, Math.floor(CACHED_SHARE * keys * valueBytes));
    process.env['KV_NODE_CACHE_SIZE'] ??= `${cacheBytes}B`;
    const row = { ...ratesOf(load), valueBytes, keys, nodes: suite.nodes, nodeJs: process.version };
    const level = options.isSerial ? 'serial' : 'quorum';
    printReport(`${level} operations a second on ${options.build}`, [row], options);
    const floor = floorMs === 0 ? undefined : await startFloor(options, suite);
    if (floor) await measure(floor, { durationMs: Math.min(warmUpMs, FLOOR_WARM_UP_MS), ...load });
    for (const group of suite.groups) {
      const chosen = new Map(Object.entries(group).filter(([name]) => cases.includes(name)));
      if (chosen.size > 0) await runGroup(chosen, options, { floor, ...suite });
    }
  } catch (error) {
    process.stderr.write(`${asError(error).message}\n`);
    process.exitCode = options === undefined ? 2 : 1;
  }
  process.exit();
}
