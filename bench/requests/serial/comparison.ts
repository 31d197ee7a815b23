import type { KvClient } from '../../../src/client/client.js';
import { closedLoop, type Round } from '../../support/closed-loop.js';
import { startRealCluster, type RealCluster } from '../../support/real-cluster.js';
import { NotInstalled } from '../peers/contender.js';
import { startEtcd, type Etcd } from '../peers/etcd.js';

export const SERIAL = { namespace: 'accounts' };
const TURN_MS = 2_000;

/** An operation, and the servers whose CPU time it uses. */
export interface Case {
  readonly pids: readonly number[];
  readonly operate: (n: number) => Promise<unknown>;
  /** Replaces the number that all cases share. */
  readonly inFlight?: number;
}

interface Load {
  readonly inFlight: number;
  readonly durationMs: number;
  readonly turnMs?: number;
}

/** Returns the figures of each case. They take turns, so a change of machine speed hits all. */
export async function inTurns(
  cases: readonly Case[],
  { durationMs, turnMs = TURN_MS, ...shared }: Load,
): Promise<Round[]> {
  const rounds = cases.map((): Round[] => []);
  for (let leftMs = durationMs; leftMs > 0; leftMs -= turnMs)
    for (const [at, { pids, operate, inFlight = shared.inFlight }] of cases.entries()) {
      const loop = { pids, inFlight, durationMs: Math.min(turnMs, leftMs) };
      rounds[at]!.push(await closedLoop(loop, operate));
    }
  return rounds.map(meanOf);
}

/** Averages the figures of a case's turns, and adds up their failures. */
function meanOf(rounds: readonly Round[]): Round {
  const sum = (figure: keyof Round): number => rounds.reduce((all, one) => all + one[figure], 0);
  const mean = (figure: keyof Round): number => sum(figure) / rounds.length;
  return {
    perSecond: mean('perSecond'),
    p50Ms: mean('p50Ms'),
    p99Ms: mean('p99Ms'),
    nodesCpuUs: mean('nodesCpuUs'),
    clientCpuUs: mean('clientCpuUs'),
    failed: sum('failed'),
  };
}

/** Divides a figure of one round by that of another. It is empty if a case did not run. */
export function ratioOf(
  figure: keyof Round,
  over: Round | undefined,
  under: Round | undefined,
): string {
  return over === undefined || under === undefined ? '' : (over[figure] / under[figure]).toFixed(2);
}

export async function withSerialCluster<T>(
  use: (cluster: RealCluster, client: KvClient) => Promise<T>,
): Promise<T> {
  const cluster = await startRealCluster(3);
  const client = cluster.client();
  try {
    const namespace = {
      name: SERIAL.namespace,
      mode: 'serial',
      replication: undefined,
      defaultTtlMs: undefined,
      defaultLevel: 'serial',
    } as const;
    await client.askAny((node, ms) => node.changeNamespace({ action: 'create', namespace }, ms));
    return await use(cluster, client);
  } finally {
    await client.close();
    await cluster.stop();
  }
}

export async function startEtcdIfInstalled(): Promise<Etcd | undefined> {
  try {
    return await startEtcd();
  } catch (error) {
    if (!(error instanceof NotInstalled)) throw error;
    process.stderr.write(`etcd is skipped: ${error.message}\n`);
    return undefined;
  }
}

export function figuresOf({
  perSecond,
  p50Ms,
  p99Ms,
  nodesCpuUs,
  clientCpuUs,
  failed,
}: Round): object {
  return {
    perSecond: Math.round(perSecond),
    p50Ms: p50Ms.toFixed(2),
    p99Ms: p99Ms.toFixed(1),
    nodesCpuUs: Math.round(nodesCpuUs),
    clientCpuUs: Math.round(clientCpuUs),
    failed,
  };
}
