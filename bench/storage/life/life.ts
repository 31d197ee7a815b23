import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { KvClient } from '../../../src/client/client.js';
import { DataSet } from '../../support/data-set.js';
import { keepingCold } from '../../support/page-cache.js';
import type { RealCluster } from '../../support/real-cluster.js';
import { bytesIn, cpuSeconds } from '../../support/usage.js';

export type Figures = Readonly<Record<string, string | number>>;

/** What a run keeps for the next. */
export interface Progress {
  /** The keys below this one are stored. */
  filled: number;
  /** The node's CPU time for a put, in each part of the fill that clients wrote. */
  readonly putUs: number[];
  /** The size of the first node's store before it gave any data away. */
  fullBytes: number;
  /** The figures of the finished steps. */
  readonly steps: Record<string, Figures>;
}

/** What the steps share. They measure the first node, `n1`. */
export interface Life {
  readonly cluster: RealCluster;
  readonly client: KvClient;
  readonly data: DataSet;
  readonly dir: string;
  readonly measureMs: number;
  /** Whether the cleanup runs without clients. */
  readonly isIdle: boolean;
  readonly progress: Progress;
  readonly save: () => void;
}

export const NAMESPACE = 'large';
/** The load beside a cleanup. It uses few keys of the default namespace, so that it costs little itself. */
export const BESIDE = { perSecond: 300, data: new DataSet('small', 1_000, 100) };
const POLL_MS = 1_000;
const STEP_MS = 6 * 3_600_000;

export async function namespaceIdOf({ client }: Life): Promise<number | undefined> {
  const { namespaces } = await client.namespaces();
  return namespaces.find(({ name }) => name === NAMESPACE)?.id;
}

export function storeBytes({ cluster }: Life, node = 'n1'): number {
  return bytesIn(cluster.directoryOf(node));
}

/** Keeps the log out of the page cache, as that of a node with 10 TB would be. */
export function withColdLog<T>({ cluster }: Life, work: () => Promise<T>): Promise<T> {
  return keepingCold(join(cluster.directoryOf('n1'), 'log-0'), work);
}

export interface Used {
  readonly seconds: number;
  readonly cpuSeconds: number;
}

/** Returns a function that reports the time since now, and the node's CPU time. */
export function meterOf({ cluster }: Life): () => Used {
  const pids = cluster.pids.slice(0, 1);
  const startMs = performance.now();
  const before = cpuSeconds(pids);
  return () => ({
    seconds: (performance.now() - startMs) / 1000,
    cpuSeconds: cpuSeconds(pids) - before,
  });
}

export async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return round((performance.now() - startMs) / 1000);
}

/** Collects the durations that a job has predicted for itself. */
export class Forecasts {
  readonly #all: { readonly at: number; readonly end: number }[] = [];

  add({ seconds }: Used, leftMs: number | undefined): void {
    if (leftMs !== undefined) this.#all.push({ at: seconds, end: seconds + leftMs / 1000 });
  }

  /** Returns the time left that the job gave after each quarter, as a share of the true one. */
  sharesOfTruth({ seconds }: Used): string {
    const shares = [0.25, 0.5, 0.75].map((part) => {
      const given = this.#all.find(({ at }) => at >= part * seconds && at < seconds);
      return given && ((given.end - given.at) / (seconds - given.at)).toFixed(2);
    });
    return shares.map((share) => share ?? 'none').join(', ');
  }
}

export async function until(isDone: () => Promise<boolean>): Promise<void> {
  const deadlineMs = performance.now() + STEP_MS;
  while (!(await isDone())) {
    if (performance.now() > deadlineMs) throw new Error('a step did not end within six hours');
    await sleep(POLL_MS);
  }
}

export function round(value: number): number {
  return Number(value.toPrecision(3));
}
