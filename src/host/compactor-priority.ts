import { readdirSync } from 'node:fs';
import { constants, getPriority, setPriority } from 'node:os';
import type { Logger } from '../env/log.js';

/**
 * Gives the thread a third of the weight of another. It must keep a real share of a full core, because
 * writes wait for its flushes, and an unprivileged process cannot raise a priority again.
 */
const NICER_BY = 5;

/** Set while a node looks out for the thread. Other programs keep their priorities. */
let searchLog: Logger | undefined;

/** Lets LevelDB's compaction thread yield to requests, once it starts. */
export function lowerCompactor(log: Logger): void {
  // Only Linux gives each thread a priority of its own.
  if (process.platform === 'linux') searchLog = log;
}

/** Runs a call in which LevelDB may start the process's one compaction thread, which has no name. */
export async function findingCompactor(call: () => Promise<void>): Promise<void> {
  const before = ifAllowed(threadIds);
  await call();
  ifAllowed(() => {
    const [id, ...others] = threadIds().filter((one) => before?.includes(one) === false);
    if (id === undefined) return;
    const nice = Math.min(constants.priority.PRIORITY_LOW, getPriority() + NICER_BY);
    if (others.length === 0) setPriority(Number(id), nice);
    searchLog = undefined;
  });
}

function ifAllowed<T>(work: () => T): T | undefined {
  try {
    return searchLog && work();
  } catch (error) {
    searchLog?.debug('cannot lower the priority of the compaction thread', { error });
    searchLog = undefined;
    return undefined;
  }
}

function threadIds(): readonly string[] {
  return readdirSync('/proc/self/task');
}
