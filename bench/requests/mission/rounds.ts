import { setTimeout as sleep } from 'node:timers/promises';
import { Tally, type TallyData } from '../../../src/cli/bench/tally.js';
import type { KvClient } from '../../../src/client/client.js';
import type { AdminCalls } from '../../../src/core/admin-calls.js';
import type { DataSet } from '../../support/data-set.js';
import type { RealCluster } from '../../support/real-cluster.js';
import { coreWaitSeconds, cpuSeconds, diskReadBytes, stealMeter } from '../../support/usage.js';
import type { ClientSetup, Load, LoadResult } from './client.js';
import { counts, type Conditions } from './counting.js';
import type { Options } from './options.js';
import { answer, type Side } from './processes.js';

const WAIT_MS = 180_000;
export const LEAD_IN_MS = 1_000;

/** A loaded cluster, and all that a case needs to measure it. */
export interface Stage {
  readonly options: Options;
  readonly cluster: RealCluster;
  readonly admin: KvClient;
  readonly data: DataSet;
  readonly kv: Side;
  readonly clientSetup: ClientSetup;
  readonly floor: Side | undefined;
  /** Stops the nodes during the floor's rounds, in which their work would otherwise go on. */
  readonly pausesNodes?: boolean;
  /** Whether the nodes load the disk so much that the hypervisor takes CPU time for it. */
  readonly movesData?: boolean;
}

export type Measured = Awaited<ReturnType<typeof measure>>;

export interface Round extends Readonly<Measured>, Conditions {
  /** The floor's rounds before and after. */
  readonly floors: readonly Measured[];
}

/** Runs a load, and returns its latencies and what it used per second. */
export async function measure({ servers, client, probe }: Side, load: Load) {
  const since = (read: (pids: readonly number[]) => number, of = servers.pids) => {
    const [before, beganMs] = [of.map((pid) => ({ pid, used: read([pid]) })), performance.now()];
    return (): number => {
      // A node exits when its decommission ends, and its use in this round is then unknown.
      const running = before.filter(({ pid }) => pid === client.pid || servers.pids.includes(pid));
      const total = running.reduce((sum, { pid, used }) => sum + read([pid]) - used, 0);
      return (1_000 * total) / (performance.now() - beganMs);
    };
  };
  const [nodes, own] = [since(cpuSeconds), since(cpuSeconds, [client.pid ?? 0])];
  const [wait, disk, steal] = [since(coreWaitSeconds), since(diskReadBytes), stealMeter()];
  const pings = async (): Promise<Tally> =>
    probe ? new Tally().merge(await answer<TallyData>(probe, 'take')) : new Tally();
  await pings();
  const { tally, fullCollections } = await answer<LoadResult>(client, load);
  return {
    tally: (await pings()).merge(tally),
    fullCollections,
    nodeCores: nodes(),
    clientCores: own(),
    nodeWait: wait(),
    diskBytes: disk(),
    steal: steal(),
  };
}

/** The p99 of the writes and of the reads. */
export function p99sOf({ tally }: Measured): number[] {
  return ['write', 'read'].map((kind) => tally.of(kind).percentile(99));
}

/** Runs `count` rounds of kv, each between two of the floor. */
export async function roundsOf(
  { kv, floor, options, pausesNodes, movesData = false }: Stage,
  count: number,
  run: (measureFor: (durationMs: number) => Promise<Measured>) => Promise<Measured>,
): Promise<Round[]> {
  const { load, floorMs } = options;
  const floorRound = async (): Promise<Measured[]> => {
    if (floor === undefined) return [];
    const paused = pausesNodes === true ? kv.servers.pids : [];
    for (const pid of paused) process.kill(pid, 'SIGSTOP');
    const round = await measure(floor, { durationMs: floorMs, ...load });
    for (const pid of paused) process.kill(pid, 'SIGCONT');
    return [round];
  };
  const listed = (all: number[]): string => all.map((ms) => ms.toFixed(1)).join('/') || '-';
  const rounds: Round[] = [];
  while (rounds.length < count) {
    const before = rounds.at(-1)?.floors.slice(1) ?? (await floorRound());
    const own = await run((durationMs) => measure(kv, { durationMs, ...load }));
    const floors = [...before, ...(await floorRound())];
    const floorSteal = floors.reduce((sum, { steal }) => sum + steal / floors.length, 0);
    const round = {
      floors,
      floorP99Ms: floors.map((one) => Math.max(...p99sOf(one))),
      ...(movesData && floors.length > 0 && { floorSteal }),
      ...own,
    };
    process.stderr.write(
      `  ${rounds.push(round)} of ${count}: write/read p99 ${listed(p99sOf(own))} ms, floor before/after ${listed(round.floorP99Ms)} ms, steal of kv/floor ${listed([100 * own.steal, 100 * floorSteal])} %, ${own.fullCollections} full collections of the client, ${counts(round) ? 'counts' : 'does not count'}\n`,
    );
  }
  return rounds;
}

export async function warmUp({ kv, options }: Stage): Promise<void> {
  await measure(kv, { durationMs: options.warmUpMs, ...options.load });
}

/** Starts an unmeasured load, which kv's next round continues without a gap. */
export function leadIn({ kv, options }: Stage): void {
  kv.client.send({ durationMs: Infinity, ...options.load });
}

/** Ends that load where a round of the floor comes first. */
export async function endLeadIn({ kv, options }: Stage): Promise<void> {
  await measure(kv, { durationMs: LEAD_IN_MS, ...options.load });
}

export function askAll<T>(
  { admin, cluster }: Stage,
  call: (node: AdminCalls, timeoutMs: number) => Promise<T>,
): Promise<T[]> {
  return Promise.all(cluster.endpoints.map((endpoint) => admin.askNode(endpoint, call)));
}

export async function until(what: string, isDone: () => Promise<boolean>): Promise<void> {
  const endMs = performance.now() + WAIT_MS;
  while (!(await isDone())) {
    if (performance.now() > endMs) throw new Error(`waited ${WAIT_MS / 1_000} s for ${what}`);
    await sleep(50);
  }
}
