import { isOutage, type ChangesOptions, type ChangesPage } from '../../client/feed.js';
import { expected } from '../../core/errors.js';
import { withoutMarks } from '../../core/feed/mirror-marks.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { byteText } from '../../stdx/byte-text.js';
import type { CursorFile } from './cursor-file.js';
import { LoopGuard, type MirrorPair } from './loop-guard.js';
import { MirrorSide, NO_STAMP } from './mirror-side.js';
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
      await target.check('target', DESCRIBE_EVERY_MS);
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
  await task.target.check('target');
  if (!task.cursorFile.isUnverified) return true;
  // A comparison needs more replicas than the mirror's writes may, so it must not wait for them.
  const withoutRetries = ({ options }: MirrorSide): Promise<MirrorSide> =>
    MirrorSide.open({ ...options, onRetry: undefined });
  let finding: string;
  try {
    const [source, target] = await Promise.all([
      withoutRetries(task.source),
      withoutRetries(task.target),
    ]);
    const report = await verify({ ...task, source, target, untilMs: beganMs });
    if (wrongKeys(report) === 0) return true;
    finding = `differs from its source (${differencesText(report)}): repeat the command with --mend`;
  } catch (error) {
    const failure = expected(error);
    if (!isOutage(failure)) throw error;
    finding = `may differ from its source, because the comparison failed with ${failure.code}: compare them later with --verify`;
  }
  task.warn({ code: 'KV_COPY_DIFFERS', message: `${task.target.title} ${finding}` });
  return false;
}
