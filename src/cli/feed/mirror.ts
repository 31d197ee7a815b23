import type { ChangesOptions, ChangesPage } from '../../client/feed.js';
import { withoutMarks } from '../../core/feed/mirror-marks.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { byteText } from '../../stdx/byte-text.js';
import type { CursorFile } from './cursor-file.js';
import { LoopGuard, type MirrorPair } from './loop-guard.js';
import { NO_STAMP } from './mirror-side.js';
import { recordOf } from './render-changes.js';
import { differencesText } from './render-verify.js';
import { scanShare, verify, wrongKeys } from './verify.js';

const WRITES_AT_ONCE = 512;
const DESCRIBE_EVERY_MS = 4_000;

export interface MirrorTask extends MirrorPair {
  readonly feed: Pick<ChangesOptions, 'cursor' | 'follow' | 'timeoutMs' | 'onRetry'>;
  readonly cursorFile: Pick<CursorFile, 'advance' | 'isUnverified'>;
  /** Called once, unless the copy is known to be wrong. */
  readonly onCaughtUp: (changes: number) => Promise<void>;
}

/**
 * Stores a feed in another namespace, and returns the number of changes. A page is stored whole
 * before its cursor is saved and before the next page is written, so the cursor never runs ahead of
 * the target, and no key goes back. @throws KvError
 */
export async function mirror(task: MirrorTask): Promise<number> {
  const { source, target, prefix, worker, feed, cursorFile } = task;
  const { client, namespace, signal } = source.options;
  const isNew = feed.cursor === undefined;
  // A single copy in the other direction is how a user gets lost data back.
  const guard = new LoopGuard(task, isNew && feed.follow === false);
  if (isNew && (await scanShare(target, task).next()).done !== true) {
    cursorFile.isUnverified = true;
    const message =
      'the target already has keys, and keeps those that the source lacks; --mend deletes them';
    task.warn({ code: 'KV_INPUT_AMBIGUOUS', message });
  }
  const beganMs = source.nowMs();
  const pages = client
    .changes({ namespace, prefix, worker, signal, snapshot: true, ...feed })
    .pages();
  let [changes, hasCaughtUp] = [0, false];
  for (let next = await pages.next(); next.done !== true;) {
    // The next page travels while this one is written.
    const fetching = pages.next().catch((error: unknown) => ({ error }));
    const { cursor, isCaughtUp } = next.value;
    if (isCaughtUp || next.value.changes.length > 0) {
      await target.check(DESCRIBE_EVERY_MS);
      changes += await storePage(next.value, guard);
    }
    if (isCaughtUp) await guard.finish();
    await cursorFile.advance(cursor);
    if (isCaughtUp && !hasCaughtUp && (await isRight(task, beganMs))) {
      cursorFile.isUnverified = false;
      await cursorFile.advance(cursor);
      await task.onCaughtUp(changes);
    }
    hasCaughtUp = isCaughtUp;
    const fetched = await fetching;
    if ('error' in fetched) throw fetched.error;
    next = fetched;
  }
  return changes;
}

async function storePage(page: ChangesPage, guard: LoopGuard): Promise<number> {
  // Nodes of release 0.5.0 deliver marks.
  const changes = withoutMarks(page.changes);
  const latest = new Map(
    changes.map((one) => [
      byteText(one.key),
      { version: one.version ?? NO_STAMP, ...recordOf(one) },
    ]),
  );
  const records = await guard.admit([...latest.values()]);
  await eachAtOnce(records, Math.min(records.length, WRITES_AT_ONCE), (one) => guard.store(one));
  return changes.length - (latest.size - records.length);
}

/** A snapshot has no deletions, so only a comparison shows whether it has corrected an older copy. */
async function isRight(task: MirrorTask, beganMs: number): Promise<boolean> {
  await task.target.check();
  if (!task.cursorFile.isUnverified) return true;
  const report = await verify({ untilMs: beganMs, ...task });
  if (wrongKeys(report) === 0) return true;
  const message = `${task.target.title} differs from its source (${differencesText(report)}): repeat the command with --mend`;
  task.warn({ code: 'KV_COPY_DIFFERS', message });
  return false;
}
