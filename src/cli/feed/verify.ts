import { expected, KvError } from '../../core/errors.js';
import { shareBounds } from '../../core/feed/feed-cursor.js';
import { isCountedByCentre } from '../../core/rebalance/owner-quorums.js';
import { tokenOf } from '../../core/ring/token.js';
import { compareStamps, type Stamp } from '../../core/version/version.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { compareBytes } from '../../stdx/bytes.js';
import type { KeyRecord } from '../data/records.js';
import { sharePages } from '../data/share-pages.js';
import { LoopGuard, type MirrorPair } from './loop-guard.js';
import { NO_STAMP, READS_AT_ONCE, type KeyCopy, type MirrorSide } from './mirror-side.js';
import { isShared, PartialMark, partialMarks } from './partial-mark.js';

const BATCH_KEYS = 4_096;
const EXAMPLES = 10;
const PROGRESS_KEYS = 256;
/** The time that a running mirror gets to copy a new write. */
const LAG_MS = 2_000;
const MEND_WRITES = 5;

/** `extra` keys are only in the target. `unsettled` ones kept changing, so there is no verdict. */
export const DIFFERENCES = ['missing', 'different', 'extra', 'unsettled'] as const;

export interface Difference {
  readonly kind: (typeof DIFFERENCES)[number];
  readonly key: Uint8Array;
  /** The key's version in the source. */
  readonly version: Stamp;
  /** Its version in the target. */
  readonly held: Stamp;
}

/** What a comparison found. A mend has corrected all but the unsettled keys. */
export interface VerifyReport extends Record<Difference['kind'], number> {
  /** The keys of the source. */
  keys: number;
  readonly examples: Difference[];
  /** Set if `stopsAt` applied. After an `early` stop, some keys were not compared. */
  stopped?: 'early' | 'last';
}

interface VerifyTask extends MirrorPair {
  readonly mends?: boolean;
  /** Leaves out what the source has changed from this time on, because a feed will deliver it. */
  readonly untilMs?: number | undefined;
  /** Ends the comparison after the first batch that has such a difference. */
  readonly stopsAt?: ((difference: Difference) => boolean) | undefined;
  readonly progress?: (keys: number, share: number) => Promise<void>;
}

/**
 * Compares two namespaces. Both scans come in the same order, so it holds a page of each and one
 * batch of keys. Scans are not snapshots, so it reads each key that differs again. @throws KvError
 */
export async function verify(task: VerifyTask): Promise<VerifyReport> {
  const report: VerifyReport = {
    keys: 0,
    missing: 0,
    different: 0,
    extra: 0,
    unsettled: 0,
    examples: [],
  };
  const guard = task.mends === true ? new LoopGuard(task, true) : undefined;
  for await (const keys of candidates(task, report)) {
    const found = await differences(task, keys);
    await Promise.all([task.source.check('source'), task.target.check('target')]);
    for (const one of await (guard ? mend(task, guard, found) : confirm(task, found))) {
      report[one.kind] += 1;
      if (report.examples.length < EXAMPLES) report.examples.push(one);
      if (task.stopsAt?.(one) === true)
        report.stopped = keys.length < BATCH_KEYS ? 'last' : 'early';
    }
    if (report.stopped !== undefined) break;
  }
  await task.target.check('target');
  return report;
}

/**
 * Ends a mend that no feed follows. It has read the source key by key, so the copy stays marked unless
 * it equals a snapshot. @throws KvError
 */
export async function clearMarkIfWhole(pair: MirrorPair): Promise<void> {
  const { source, target, warn } = pair;
  if (source.view.mode !== 'serial' || (await partialMarks(target, pair)).length === 0) return;
  const message = `${target.title} stays marked as a partial copy, because it may hold part of a transaction: to bring it to one moment of its source, mirror with --cursor-file, or mend without --worker while the source has no writers`;
  if (!isShared(pair) && (await equalsOneMoment(pair))) await new PartialMark(pair).clear();
  else warn({ code: 'KV_COPY_PARTIAL', message });
}

async function equalsOneMoment(pair: MirrorPair): Promise<boolean> {
  const opened = await pair.source.snapshot().catch(expected);
  // Without a snapshot, a second comparison that finds nothing shows that the source is at rest.
  const snapshot = opened instanceof KvError ? undefined : opened;
  const source = snapshot ? pair.source.at(snapshot) : pair.source;
  try {
    if ((await partialMarks(source, pair)).length > 0) return false;
    const report = await verify({ ...pair, source, untilMs: Infinity, stopsAt: () => true });
    return report.stopped === undefined;
  } finally {
    await snapshot?.close();
  }
}

/** Counts the keys that are known to have differed. */
export function wrongKeys({ missing, different, extra }: VerifyReport): number {
  return missing + different + extra;
}

/** Yields the keys of one side that the mirror covers. It scans only the worker's share of the ring. */
export async function* scanShare(
  side: MirrorSide,
  { prefix, worker }: MirrorPair,
  level?: string,
): AsyncGenerator<KeyRecord & { readonly token: number }, undefined> {
  const pageAt = (cursor: string | undefined) =>
    side.ask(() => side.scan({ prefix, level, cursor }).pages().next());
  for await (const { entries } of sharePages(pageAt, worker))
    for (const entry of entries)
      yield { key: entry.key, values: entry.siblings ?? [entry], token: tokenOf(entry.key) };
}

/** Whether the target has none of the keys that the mirror covers. @throws KvError */
export async function isEmpty(pair: MirrorPair): Promise<boolean> {
  return (await scanShare(pair.target, pair, pair.target.ownLevel).next()).done === true;
}

/** The level that sees every write which the feed promises, whatever the namespace's default. */
function levelOf({ view }: MirrorSide): string | undefined {
  if (view.mode === 'serial') return undefined;
  return isCountedByCentre(view) ? 'each-quorum' : 'quorum';
}

async function* candidates(task: VerifyTask, report: VerifyReport): AsyncGenerator<Uint8Array[]> {
  const { fromToken, toToken } = shareBounds(task.worker?.index, task.worker?.count);
  const left = scanShare(task.source, task, levelOf(task.source));
  const right = scanShare(task.target, task, levelOf(task.target));
  const batch: Uint8Array[] = [];
  let [{ value: a }, { value: b }] = await Promise.all([left.next(), right.next()]);
  for (let steps = 0; ; steps++) {
    const order = a && b ? a.token - b.token || compareBytes(a.key, b.key) : a ? -1 : 1;
    const first = order > 0 ? b : a;
    if (first === undefined) break;
    const { key, token } = first;
    const isEqual = order === 0 && b !== undefined && task.target.holds(first, b, 0);
    // A view of the key could keep its whole page in memory.
    if (!isEqual) batch.push(Uint8Array.from(key));
    if (batch.length === BATCH_KEYS) yield batch.splice(0);
    if (steps % PROGRESS_KEYS === 0)
      await task.progress?.(report.keys, (token - fromToken) / (toToken - fromToken));
    if (order <= 0) report.keys += 1;
    [{ value: a }, { value: b }] = await Promise.all([
      order <= 0 ? left.next() : { value: a },
      order >= 0 ? right.next() : { value: b },
    ]);
  }
  yield batch;
}

/** Reads a key on both sides. If they differ, it returns the source's state, and the target's as `former`. */
async function compare(
  { source, target, mends }: VerifyTask,
  key: Uint8Array,
): Promise<(KeyCopy & Difference & { readonly former: KeyRecord }) | undefined> {
  const [a, b] = await Promise.all([
    source.read(key, levelOf(source)),
    target.read(key, levelOf(target)),
  ]);
  const nowMs = Math.max(source.nowMs(), target.nowMs());
  if (target.holds(a, b, nowMs)) return undefined;
  // The default TTL may have removed the copy of an old value. Only a mend copies it again.
  const isOld = mends !== true && a.version.ms + (target.appliedTtlMs ?? Infinity) <= nowMs;
  const timed = a.values.filter(({ expiresAtMs }) => expiresAtMs !== undefined);
  if (isOld && target.holds({ key, values: timed }, b, nowMs)) return undefined;
  const kind = a.values.length === 0 ? 'extra' : b.values.length === 0 ? 'missing' : 'different';
  return { kind, held: b.version, former: b, ...a };
}

async function differences(pair: VerifyTask, keys: readonly Uint8Array[]): Promise<Difference[]> {
  const found: Difference[] = [];
  await eachAtOnce(keys, READS_AT_ONCE, async (key) => {
    const one = await compare(pair, key);
    if (one !== undefined)
      found.push({ key, kind: one.kind, version: one.version, held: one.held });
  });
  return found;
}

/** Drops the differences that were only writes on their way. */
async function confirm(task: VerifyTask, found: readonly Difference[]): Promise<Difference[]> {
  const { source, untilMs = source.nowMs() - LAG_MS } = task;
  const settled = found.filter(({ version }) => version.ms < untilMs);
  if (task.untilMs !== undefined || settled.length === found.length) return settled;
  const recent = found.filter(({ version }) => version.ms >= untilMs);
  const versions = new Map(recent.map(({ key, version }) => [key, version]));
  await source.pause(LAG_MS);
  for (const one of await differences(task, [...versions.keys()])) {
    const isSame = compareStamps(one.version, versions.get(one.key) ?? NO_STAMP) === 0;
    settled.push(isSame ? one : { ...one, kind: 'unsettled' });
  }
  return settled;
}

/** Compares again after each write, because it may have replaced a running mirror's newer one. */
async function mend(
  pair: VerifyTask,
  guard: LoopGuard,
  found: Difference[],
): Promise<Difference[]> {
  const { target, save } = pair;
  const mark = new PartialMark(pair);
  await guard.allow(await guard.suspects(found));
  const mended: Difference[] = [];
  await eachAtOnce(found, READS_AT_ONCE, async (one) => {
    let wanted = await compare(pair, one.key);
    if (wanted === undefined) return;
    // An import lets a key's last record win, so the mend's own writes must stay out of the file.
    const known: KeyRecord[] = [];
    for (let writes = 0; wanted !== undefined && writes < MEND_WRITES; writes++) {
      const { key, values, former } = wanted;
      const isKnown = known.some((state) => target.holds(state, former, target.nowMs()));
      if (former.values.length > 0 && !isKnown) await save?.(former);
      known.push(former, { key, values });
      await mark.set();
      await guard.store(wanted);
      wanted = await compare(pair, one.key);
    }
    mended.push(wanted === undefined ? one : { ...one, kind: 'unsettled' });
  });
  await guard.finish();
  return mended;
}
