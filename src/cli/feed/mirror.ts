import { isOutage } from '../../client/feed.js';
import { badUsage, expected } from '../../core/errors.js';
import { decodeFeedCursor } from '../../core/feed/feed-cursor.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { byteText } from '../../stdx/byte-text.js';
import type { KeyRecord } from '../data/records.js';
import type { CursorFile } from './cursor-file.js';
import { LoopGuard, type MirrorPair } from './loop-guard.js';
import { MirrorSide, NO_STAMP, READS_AT_ONCE, type KeyCopy } from './mirror-side.js';
import { copyOf, Moments, type FeedTask, type Step } from './moments.js';
import { isShared, PartialMark } from './partial-mark.js';
import { Receipt } from './receipt.js';
import { differencesText } from './render-verify.js';
import { isEmpty, verify, wrongKeys, type Difference } from './verify.js';

const WRITES_AT_ONCE = 512;
const DESCRIBE_EVERY_MS = 4_000;

export interface MirrorTask extends FeedTask {
  readonly cursorFile: Pick<CursorFile, 'advance' | 'isUnverified' | 'receipt'>;
  /** Called once, unless the copy is known to be wrong. */
  readonly onCaughtUp: (changes: number) => Promise<void>;
  /** Called when the copy of a serial namespace reaches a moment, and without one when it leaves them. */
  readonly onMoment?: (timeMs: number | undefined) => Promise<void>;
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
  let pass = await storeFeed(task, mayOverwrite);
  // An id without its write would make a retry in the target look like a repeat.
  if ((await task.copyIds?.()) === true) pass = await storeRest(task, pass, mayOverwrite);
  if (task.source.view.mode === 'serial' && isShared(task))
    await new PartialMark(task).leave(pass.cursor);
  return pass.changes;
}

async function storeRest(task: MirrorTask, done: Pass, mayOverwrite: boolean): Promise<Pass> {
  const feed = { ...task.feed, cursor: done.cursor };
  const { changes, cursor } = await storeFeed({ ...task, feed }, mayOverwrite);
  return { changes: done.changes + changes, cursor };
}

/** Workers have no moment in common, so they copy key by key. */
function stepsOf(task: MirrorTask): AsyncGenerator<Step, void, undefined> {
  if (task.source.view.mode !== 'serial' || isShared(task)) return pagesOf(task);
  return new Moments(task, isInSnapshot(task.feed.cursor)).steps();
}

async function* pagesOf({
  source,
  prefix,
  worker,
  feed,
}: FeedTask): AsyncGenerator<Step, void, undefined> {
  const { client, namespace, signal } = source.options;
  const changes = client.changes({ namespace, prefix, worker, signal, snapshot: true, ...feed });
  for await (const page of changes.pages()) yield { ...page, changes: page.changes.map(copyOf) };
}

/**
 * A page is stored whole before its cursor is saved and before the next page is written, so the
 * cursor never runs ahead of the target, and no key goes back. @throws KvError
 */
async function storeFeed(task: MirrorTask, mayOverwrite: boolean): Promise<Pass> {
  const { source, target, feed, cursorFile } = task;
  const isNew = feed.cursor === undefined;
  const guard = new LoopGuard(task, mayOverwrite);
  const writer = new StepWriter(task, guard);
  const receipt = new Receipt(task, cursorFile);
  if (!isNew) await receipt.resume();
  else if (!(await isEmpty(task))) {
    cursorFile.isUnverified = true;
    const message = `${target.title} already has keys: those of ${source.title} replace them, and the others stay`;
    task.warn({ code: 'KV_INPUT_AMBIGUOUS', message });
  }
  const beganMs = source.nowMs();
  const pages = stepsOf(task);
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
      changes += await writer.store(next.value, overwrites);
    }
    overwrites &&= isInSnapshot(cursor);
    if (isCaughtUp) await guard.finish();
    const isKept = await receipt.keep(changes > before);
    await cursorFile.advance(cursor);
    // The comparison needs a time up to which the feed has caught up, which only a new start gives.
    if (!isKept) return await storeRest(task, { changes, cursor }, false);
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

/** Stores steps. The target is marked whenever a write leaves it between two moments. */
class StepWriter {
  readonly #task: MirrorTask;
  readonly #guard: LoopGuard;
  readonly #mark: PartialMark;
  #isMarked = false;

  constructor(task: MirrorTask, guard: LoopGuard) {
    this.#task = task;
    this.#guard = guard;
    this.#mark = new PartialMark(task);
  }

  /** With `saves`, it first saves the target's values that the step replaces. @throws KvError */
  async store({ changes, momentMs }: Step, saves: boolean): Promise<number> {
    const task = this.#task;
    const latest = new Map(changes.map((one) => [byteText(one.key), one]));
    const records = await this.#guard.admit([...latest.values()]);
    if (saves && task.save)
      await eachAtOnce(records, READS_AT_ONCE, (one) => saveFormer(task, one));
    if (momentMs !== undefined && task.target.fitsTransaction(records))
      await this.#guard.storeTogether(records);
    else await this.#storeEach(records, momentMs !== undefined);
    if (momentMs !== undefined) {
      await this.#mark.clear();
      this.#isMarked = false;
      await task.onMoment?.(momentMs);
    } else if (this.#isMarked) await this.#mark.set();
    return changes.length - (latest.size - records.length);
  }

  async #storeEach(records: readonly KeyCopy[], reachesMoment: boolean): Promise<void> {
    const { source, target, onMoment } = this.#task;
    if (records.length === 0) return;
    // Outside serial mode, no step is a transaction.
    const isUsual = reachesMoment && target.view.mode !== 'serial';
    if (source.view.mode === 'serial' && !isUsual) await onMoment?.(undefined);
    this.#isMarked = true;
    await eachAtOnce(records, Math.min(records.length, WRITES_AT_ONCE), async (one) => {
      await this.#mark.set();
      await this.#guard.store(one);
    });
  }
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
