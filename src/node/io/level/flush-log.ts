import { readdir } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { KvError } from '../../../core/errors.js';

export interface FlushSteps {
  /** `CompactRange` of an empty range: LevelDB begins a new log, and writes the memory of the old one to a table. */
  readonly switchLog: () => Promise<void>;
  /** Runs a step while no write is under way, and lets no write begin before it has ended. */
  readonly betweenWrites: (step: () => Promise<void>) => Promise<void>;
}

const LOG_FILE = /^\d+\.log$/;
/** A log that is still there after so many tries stays. */
const TRIES = 4;
/** How often it is looked for a flush that is under way, and how many times in all. */
const FLUSH_LOOK_MS = 20;
const FLUSH_LOOKS = 100;
/** The same for the new log: writes wait for so long at most. */
const SWITCH_LOOK_MS = 1;
const SWITCH_LOOKS = 20;

/**
 * Resolves when all that was in the log of an open LevelDB at the call is in synced tables. `CompactRange` returns no error, and does nothing when it
 * cannot create the new log. The proof is that the old logs are gone: LevelDB deletes a log only after it has synced the table with its content, and the
 * MANIFEST that names this table.
 * @throws KvError KV_STORE_FAILED when an old log is still there after the last try
 */
export async function flushLog(path: string, steps: FlushSteps): Promise<void> {
  const before = await logsIn(path);
  // An open LevelDB always has a log: when somebody else has removed it, its absence proves nothing.
  if (before.length === 0) throw unproven(path, 'its log is missing');
  let looks = FLUSH_LOOKS;
  for (let tries = 0; tries < TRIES; tries++) {
    // While LevelDB flushes by itself it has two logs, and a switch would hold up all writes until that is done.
    while ((await logsIn(path)).length > 1 && looks-- > 0) await sleep(FLUSH_LOOK_MS);
    await switchBetweenWrites(path, steps);
    const left = await logsIn(path);
    if (!before.some((name) => left.includes(name))) return;
  }
  throw unproven(path, `${before.join(', ')} is still needed`);
}

/** LevelDB takes a switch that waits behind a write for a part of this write, and forgets it. So the next write begins after the switch. */
async function switchBetweenWrites(path: string, steps: FlushSteps): Promise<void> {
  let flushed = Promise.resolve();
  await steps.betweenWrites(async () => {
    const known = await logsIn(path);
    flushed = steps.switchLog();
    await Promise.race([flushed, newLog(path, known)]);
  });
  await flushed;
}

async function newLog(path: string, known: readonly string[]): Promise<void> {
  for (let looks = 0; looks < SWITCH_LOOKS; looks++) {
    if ((await logsIn(path)).some((name) => !known.includes(name))) return;
    await sleep(SWITCH_LOOK_MS);
  }
}

async function logsIn(path: string): Promise<readonly string[]> {
  try {
    return (await readdir(path)).filter((name) => LOG_FILE.test(name));
  } catch (cause) {
    throw unproven(path, cause instanceof Error ? cause.message : String(cause), cause);
  }
}

function unproven(path: string, why: string, cause?: unknown): KvError {
  const message = `The store in ${path} cannot write what is in memory to tables: ${why}`;
  return new KvError('KV_STORE_FAILED', message, { cause });
}
