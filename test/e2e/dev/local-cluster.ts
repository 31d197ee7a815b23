import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isAlive } from '../../support/processes/staged-process.js';

const GONE_MS = 20_000;

/** The state file of `kv dev`. */
export interface RecordedState {
  readonly pid: number;
  readonly nodes: readonly {
    readonly name: string;
    readonly pid?: number | undefined;
    readonly state: string;
    readonly listen: string;
    readonly http: string;
  }[];
  readonly router?: RecordedState['nodes'][number];
}

/** The state that the supervisor of a directory has recorded. */
export function recordedState(dir: string): RecordedState {
  // `kv dev` writes this file atomically.
  return JSON.parse(readFileSync(join(dir, 'state.json'), 'utf8')) as RecordedState;
}

/** Returns the process ids of the supervisor, the nodes and the router. */
export function processesOf({ pid, nodes, router }: RecordedState): readonly number[] {
  return [pid, ...[...nodes, router].flatMap((one) => one?.pid ?? [])];
}

/**
 * Waits until all the processes have exited. It polls, because they are not children of this
 * process.
 */
export async function gone(pids: readonly number[]): Promise<void> {
  const deadlineMs = performance.now() + GONE_MS;
  while (pids.some(isAlive)) {
    if (performance.now() > deadlineMs)
      throw new Error(`still running: ${pids.filter(isAlive).join(', ')}`);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

/** Kills any processes of a local cluster that a failed test left behind. */
export async function endLocalCluster(dir: string): Promise<void> {
  if (!existsSync(join(dir, 'state.json'))) return;
  const pids = processesOf(recordedState(dir)).filter(isAlive);
  for (const pid of pids) process.kill(pid, 'SIGKILL');
  await gone(pids);
}
