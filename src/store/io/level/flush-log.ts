import { readdir } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { KvError } from '../../../core/errors.js';
import { withDescriptor } from '../../../host/descriptors.js';
import { errorMessage } from '../../../stdx/as-error.js';

export interface FlushSteps {
  /**
   * Runs `CompactRange` on an empty range, which makes LevelDB start a new log and flush the
   * memtable to a table.
   */
  readonly switchLog: () => Promise<void>;
  /** Runs a step with no write in progress, and blocks new writes until it finishes. */
  readonly betweenWrites: (step: () => Promise<void>) => Promise<void>;
  /** Waits until LevelDB can create files again. Returns whether it had to. */
  readonly recover: () => Promise<boolean>;
}

const LOG_FILE = /^\d+\.log$/;
/** Maximum flush attempts. */
const TRIES = 4;
/** Poll interval and maximum poll count while waiting for a flush in progress. */
const FLUSH_POLL_MS = 20;
const MAX_FLUSH_POLLS = 100;
/**
 * Poll interval and maximum poll count while waiting for the new log. These bound how long writes
 * are blocked.
 */
const SWITCH_POLL_MS = 1;
const MAX_SWITCH_POLLS = 20;

/**
 * Flushes an open LevelDB, and resolves once everything in its log at the time of the call is in
 * synced tables.
 *
 * `CompactRange` silently does nothing if it cannot create the new log, so this verifies that the
 * old logs are gone. LevelDB deletes a log only after syncing both the table that holds its
 * contents and the MANIFEST that lists that table.
 * @throws KvError KV_STORE_FAILED if an old log remains after the last attempt
 */
export async function flushLog(path: string, steps: FlushSteps): Promise<void> {
  const before = await logsIn(path);
  // An open LevelDB always has a log. If another process removed it, its absence proves nothing.
  if (before.length === 0) throw unprovenFlush(path, 'its log is missing');
  let polls = MAX_FLUSH_POLLS;
  for (let tries = 0; tries < TRIES; tries++) {
    // Two logs mean that a background flush is running. Switching now would block all writes until
    // it finishes.
    while ((await logsIn(path)).length > 1 && polls-- > 0) await sleep(FLUSH_POLL_MS);
    await switchBetweenWrites(path, steps);
    const left = await logsIn(path);
    if (!before.some((name) => left.includes(name))) return;
    if (await steps.recover()) tries -= 1;
  }
  throw unprovenFlush(path, `${before.join(', ')} is still in use`);
}

/**
 * Switches logs while writes are blocked. LevelDB would merge a switch queued behind a write into
 * that write's batch and lose it.
 */
async function switchBetweenWrites(path: string, steps: FlushSteps): Promise<void> {
  let flushed = Promise.resolve();
  await steps.betweenWrites(async () => {
    const known = await logsIn(path);
    flushed = steps.switchLog();
    await Promise.race([flushed, awaitNewLog(path, known)]);
  });
  await flushed;
}

async function awaitNewLog(path: string, known: readonly string[]): Promise<void> {
  for (let polls = 0; polls < MAX_SWITCH_POLLS; polls++) {
    if ((await logsIn(path)).some((name) => !known.includes(name))) return;
    await sleep(SWITCH_POLL_MS);
  }
}

async function logsIn(path: string): Promise<readonly string[]> {
  try {
    return (await withDescriptor('change', () => readdir(path))).filter((name) =>
      LOG_FILE.test(name),
    );
  } catch (cause) {
    throw unprovenFlush(path, errorMessage(cause), cause);
  }
}

function unprovenFlush(path: string, why: string, cause?: unknown): KvError {
  const message = `The store in ${path} cannot flush its memtable: ${why}`;
  return new KvError('KV_STORE_FAILED', message, { cause });
}
