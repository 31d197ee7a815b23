import { isOutage, type ChangesOptions, type ChangesPage } from '../../client/feed.js';
import { badUsage, expected } from '../../core/errors.js';
import { decodeFeedCursor } from '../../core/feed/feed-cursor.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { byteText } from '../../stdx/byte-text.js';
import type { KeyRecord } from '../data/records.js';
import type { CursorFile } from './cursor-file.js';
import { LoopGuard, type MirrorPair } from './loop-guard.js';
import { MirrorSide, NO_STAMP, READS_AT_ONCE } from './mirror-side.js';
import { Receipt } from './receipt.js';
import { recordOf } from './render-changes.js';
import { differencesText } from './render-verify.js';
import { isEmpty, verify, wrongKeys, type Difference } from './verify.js';

const WRITES_AT_ONCE = 512;
const DESCRIBE_EVERY_MS = 4_000;

export interface MirrorTask extends MirrorPair {
  readonly feed: Pick<ChangesOptions, 'cursor' | 'follow' | 'timeoutMs' | 'onRetry'>;
  readonly cursorFile: Pick<CursorFile, 'advance' | 'isUnverified' | 'receipt'>;
  /** Called once, unless the copy is known to be wrong. */
  readonly onCaughtUp: (changes: number) => Promise<void>;
  /** Copies the ids of serial writes when the feed has ended, and returns whether there were any. */
  readonly copyIds?: () => Promise<boolean>;
}

/** How far one pass over the feed has come. */
interface Pass {
  readonly changes: number;
  readonly cursor: string | undefined;
}

/** Stores a feed in another namespace, and returns the number of changes. @throws KvError */
export async function mirror(task: MirrorTask): Promise<number> {
  const { feed } = task;
  // A single copy in the other direction is how a user gets lost data back.
  const mayOverwrite = feed.cursor === undefined && feed.follow === false;
  const { changes, cursor } = await storeFeed(task, mayOverwrite);
  if ((await task.copyIds?.()) !== true) return changes;
  // An id without its write would make a retry in the target look like a repeat.
  const newer = await storeFeed({ ...task, feed: { ...feed, cursor } }, mayOverwrite);
  return changes + newer.changes;
}

/**
 * A page is stored whole before its cursor is saved and before the next page is written, so the
 * cursor never runs ahead of the target, and no key goes back. @throws KvError
 */
async function storeFeed(task: MirrorTask, mayOverwrite: boolean): Promise<Pass> {
  const { source, target, prefix, worker, feed, cursorFile } = task;
  const { client, namespace, signal } = source.options;
  const isNew = feed.cursor === undefined;
  const guard = new LoopGuard(task, mayOverwrite);
  const receipt = new Receipt(task, cursorFile);
  if (!isNew) await receipt.resume();
  else if (!(await isEmpty(task))) {
    cursorFile.isUnverified = true;
    const message = `${target.title} already has keys: those of ${source.title} replace them, and the others stay`;
    task.warn({ code: 'KV_INPUT_AMBIGUOUS', message });
  }
  const beganMs = source.nowMs();
  const pages = client
    .changes({ namespace, prefix, worker, signal, snapshot: true, ...feed })
    .pages();
  let changes = 0;
  let reached = feed.cursor;
  let hasCaughtUp = false;
  // After the snapshot, the target's values are the mirror's own.
  let overwrites = cursorFile.isUnverified && isInSnapshot(feed.cursor);
  for (let next = await pages.next(); next.done !== true;) {
    // The next page travels while this one is written.
    const fetching = pages.next().catch((error: unknown) => ({ error }));
    const { cursor, isCaughtUp } = next.value;
    const before = changes;
    if (isCaughtUp || next.value.changes.length > 0) {
      await target.check('target', DESCRIBE_EVERY_MS);
      changes += await storePage(next.value, guard, overwrites ? task : undefined);
    }
    overwrites &&= isInSnapshot(cursor);
    if (isCaughtUp) await guard.finish();
    const isKept = await receipt.keep(changes > before);
    await cursorFile.advance(cursor);
    // The comparison needs a time up to which the feed has caught up, which only a new start gives.
    if (!isKept) {
      const rest = await storeFeed({ ...task, feed: { ...feed, cursor } }, false);
      return { changes: changes + rest.changes, cursor: rest.cursor };
    }
    reached = cursor;
    if (isCaughtUp && !hasCaughtUp && (await isRight(task, receipt, beganMs))) {
      cursorFile.isUnverified = false;
      await cursorFile.advance(cursor);
      await task.onCaughtUp(changes);
    }
    hasCaughtUp = isCaughtUp;
    const fetched = await fetching;
    if ('error' in fetched) throw fetched.error;
    next = fetched;
  }
  return { changes, cursor: reached };
}

function isInSnapshot(cursor: string | undefined): boolean {
  return cursor === undefined || decodeFeedCursor(cursor).scan !== undefined;
}

/** With `saving`, it first saves the target's values that the page replaces. */
async function storePage(
  { changes }: ChangesPage,
  guard: LoopGuard,
  saving: MirrorPair | undefined,
): Promise<number> {
  const latest = new Map(
    changes.map((one) => [
      byteText(one.key),
      { version: one.version ?? NO_STAMP, ...recordOf(one) },
    ]),
  );
  const records = await guard.admit([...latest.values()]);
  if (saving?.save) await eachAtOnce(records, READS_AT_ONCE, (one) => saveFormer(saving, one));
  await eachAtOnce(records, Math.min(records.length, WRITES_AT_ONCE), (one) => guard.store(one));
  return changes.length - (latest.size - records.length);
}

async function saveFormer({ target, save }: MirrorPair, wanted: KeyRecord): Promise<void> {
  const former = await target.read(wanted.key, target.ownLevel);
  if (former.values.length > 0 && !target.holds(wanted, former, 0)) await save?.(former);
}

/** Whether the target lacks a write or a deletion of the source. Its own keys are no such sign. */
function isLost({ kind, version }: Difference): boolean {
  return kind !== 'extra' || version !== NO_STAMP;
}

/**
 * A snapshot has no deletions, so only a comparison shows whether it has corrected an older copy.
 * @throws KvError KV_USAGE if the target has lost what the cursor says it has
 */
async function isRight(task: MirrorTask, receipt: Receipt, beganMs: number): Promise<boolean> {
  await task.target.check('target');
  if (!task.cursorFile.isUnverified && !receipt.isInDoubt) return true;
  // A comparison needs more replicas than the mirror's writes may, so it must not wait for them.
  const withoutRetries = ({ options }: MirrorSide): Promise<MirrorSide> =>
    MirrorSide.open({ ...options, onRetry: undefined });
  let finding: string;
  try {
    const [source, target] = await Promise.all([
      withoutRetries(task.source),
      withoutRetries(task.target),
    ]);
    const stopsAt = receipt.isInDoubt ? isLost : undefined;
    const report = await verify({ ...task, source, target, stopsAt, untilMs: beganMs });
    if (report.stopped !== undefined)
      throw badUsage(
        `${target.title} lacks changes that were copied to it, as after a restore or a rollback (${report.stopped === 'early' ? 'at least ' : ''}${differencesText(report)}): to copy them again from ${source.title}, repeat the command with --mend`,
      );
    await receipt.settle();
    if (wrongKeys(report) === 0) return true;
    finding = `differs from ${source.title} (${differencesText(report)}): look at the keys with --verify, and if the source is right, repeat the command with --mend`;
  } catch (error) {
    const failure = expected(error);
    if (!isOutage(failure)) throw error;
    finding = `may differ from its source, because the comparison failed with ${failure.code}: compare them later with --verify`;
  }
  task.warn({ code: 'KV_COPY_DIFFERS', message: `${task.target.title} ${finding}` });
  return false;
}
