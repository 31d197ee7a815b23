import { versionOfRestore } from '../../core/backup/restore-state.js';
import { MARK_PREFIX } from '../../core/feed/mirror-marks.js';
import { compareStamps, type Stamp } from '../../core/version/version.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { compareBytes } from '../../stdx/bytes.js';
import type { KeyRecord } from '../data/records.js';
import { BEGUN, originMark, prefixText, type MirrorPair } from './loop-guard.js';
import { NO_STAMP, READS_AT_ONCE, type MirrorSide } from './mirror-side.js';
import { lossText } from './render-verify.js';
import { isEmpty, scanShare, verify, type Difference } from './verify.js';

/** The id of a source and a prefix follow. It made the copy of those keys, unless `OTHER` is newer. */
const OWNER = `${MARK_PREFIX}owner `;
/** The id of a source follows. It made the copy of some prefix, unless `OTHER` is newer. */
const PART_OWNER = `${MARK_PREFIX}part-owner `;
/** A mirror began to write among keys that it had not made. */
const OTHER = `${MARK_PREFIX}other`;
/** Scans come in the order of the tokens, so the first keys are a random sample. */
const SAMPLE_KEYS = 256;
/** Fewer keys than this may all have changed by chance. */
const TELLING_KEYS = 16;

/**
 * What a cursor file says of the target. A `verified` copy was made with this source and share. The
 * source of a `stale` cursor has since been dropped, restored or rolled back. That of an `unchained`
 * one has begun new chains of notes, as after the rebuild of an index, or a rollback under an older
 * release. With a `lost` one, those chains also show that a node has accepted a loss or a rollback.
 */
export type CursorState = 'none' | 'unverified' | 'verified' | 'stale' | 'unchained' | 'lost';

interface Claim extends MirrorPair {
  readonly mends: boolean;
  readonly cursor: CursorState;
  /** Resolves once the user accepts the loss that the text describes. */
  readonly confirm: (what: string) => Promise<void>;
}

/** What the marks and the cursor file say of the target's keys. */
interface Standing {
  /** The last time that any mirror wrote. */
  readonly begun: Stamp;
  readonly isUnmarked: boolean;
  readonly isMixed: boolean;
  readonly isOwner: boolean;
  readonly ownsPart: boolean;
  /** The prefixes with which this source has copied all of this mirror's keys. */
  readonly covers: readonly string[];
}

/** A reason to think that the target holds the only copy of some keys. */
interface Doubt {
  /** A clause about the source. */
  readonly why: string;
  readonly endangers: (difference: Difference) => boolean;
}

const isLoss = ({ kind }: Difference): boolean => kind !== 'missing';
/** A key that the source has deleted leaves a tombstone there. */
const isUnknown = ({ kind, version }: Difference): boolean =>
  kind === 'extra' && version === NO_STAMP;
/** Whether the target has a write that the source never had, or has lost, after `sinceMs`. */
const isAhead = (one: Difference, sinceMs = 0): boolean =>
  isUnknown(one) || (isLoss(one) && one.held.ms > Math.max(one.version.ms, sinceMs));

/**
 * Asks before a mirror destroys keys that its source did not put into the target, and records in the
 * target whose copy it is. A mirror that only writes among other keys does not become their owner, so
 * a run with a forgotten flag does not clear the way for a mend. @throws KvError
 */
export async function claimTarget(claim: Claim): Promise<void> {
  const { source, target, prefix, worker, mends, cursor } = claim;
  const standing = await standingOf(claim);
  const { begun, covers, isUnmarked, isOwner } = standing;
  const checked = checkedPart(claim, standing);
  const isResumed = !mends && cursor !== 'none';
  if (isOwner && !mends) {
    // Under a new prefix, the keys may be another source's.
    if (covers.length === 0 && begun !== NO_STAMP && !(await isEmpty(checked)))
      await target.markInOrder(OTHER);
    return;
  }
  const isBare = !isResumed && (await isEmpty(checked));
  const doubt = isResumed || isBare ? undefined : await doubtOf(claim, standing);
  const asked = mends ? doubt : doubt && overwriteDoubt(source, standing);
  const isConfirmed =
    asked !== undefined && (await confirmLosses(isOwner ? checked : claim, asked));
  if (isOwner) return;

  const hasNoLoss = isBare || mends || cursor === 'verified';
  // The other keys of the target may still be another source's.
  if (!isUnmarked && hasNoLoss && !isConfirmed && prefix !== undefined && worker === undefined)
    return;
  const owns =
    (mends && isConfirmed) ||
    (hasNoLoss && worker === undefined) ||
    (isUnmarked && doubt === undefined);
  if (isResumed ? !isUnmarked && cursor !== 'verified' : !isUnmarked || doubt !== undefined)
    await target.markInOrder(OTHER);
  if (!owns) return;
  const isFirst = isUnmarked && isBare && (await isEmpty({ source, target, warn: claim.warn }));
  const owned = isFirst ? '' : prefixText(claim);
  await target.markInOrder(ownerMark(source, owned));
  if (owned !== '') await target.markInOrder(`${PART_OWNER}${source.id}`);
}

function ownerMark({ id }: MirrorSide, prefix: string): string {
  return `${OWNER}${id}:${prefix}`;
}

/** The first worker claims the target, or a new prefix, for all of them. So it looks at their shares too. */
function checkedPart(claim: Claim, { isUnmarked, isOwner, covers }: Standing): Claim {
  return isUnmarked || (isOwner && covers.length === 0) ? { ...claim, worker: undefined } : claim;
}

async function standingOf(claim: Claim): Promise<Standing> {
  const { source, target, mends, cursor } = claim;
  const read = (mark: string): Promise<Stamp> =>
    mends ? target.markOf(mark) : target.markOf(mark, target.ownLevel);
  // A mirror writes this mark after its origin, so it is read first.
  const begun = await read(BEGUN);
  const other = await read(OTHER);
  const own = prefixText(claim);
  const covers = cursor === 'verified' ? [own] : [];
  const prefixes = Array.from({ length: own.length / 2 + 1 }, (_, at) => own.slice(0, 2 * at));
  const owners: Stamp[] = [];
  await eachAtOnce(prefixes, READS_AT_ONCE, async (one) => {
    owners.push(await read(ownerMark(source, one)));
    if ((await read(originMark(source, one))) !== NO_STAMP) covers.push(one);
  });
  const isMixed = other !== NO_STAMP;
  // Mirrors before release 0.7.0 left only their origin.
  const isOwner =
    owners.some((one) => compareStamps(one, other) > 0) || (!isMixed && covers.length > 0);
  const isUnmarked = begun === NO_STAMP && !isMixed && !isOwner;
  const ownsPart = !isOwner && compareStamps(await read(`${PART_OWNER}${source.id}`), other) > 0;
  return { begun, isUnmarked, isMixed, isOwner, ownsPart, covers };
}

async function doubtOf(claim: Claim, standing: Standing): Promise<Doubt | undefined> {
  const { source, cursor } = claim;
  const { isUnmarked, isMixed, isOwner, ownsPart, covers } = standing;
  const { restore } = source.view;
  const isSharing = covers.some((prefix) => prefix !== '');
  if (restore !== undefined && !isOwner && !isSharing)
    return { why: restoredText(restore), endangers: isLoss };
  if (cursor === 'stale' || cursor === 'lost')
    return { why: 'has lost the history that this copy was made from', endangers: isLoss };
  if (!isUnmarked && !isOwner && !isSharing && !ownsPart)
    return { why: 'is not the one that made this copy', endangers: isLoss };
  if (cursor === 'unchained')
    return { why: 'has lost its history, and the target is ahead of it', endangers: isAhead };
  const isMaker = isOwner && covers.length > 0;
  if (isMaker && cursor === 'verified') return undefined;
  const isCertain = isMaker && !isMixed && cursor === 'none';
  if (!isCertain && !(await resemblesSource(checkedPart(claim, standing))))
    return { why: "has little in common with the target's keys", endangers: isLoss };
  if (!isUnmarked && !isMaker)
    return { why: 'never had some keys of the target: check --prefix', endangers: isUnknown };
  return await reversalDoubt(claim);
}

/** A mirror in the other direction gets lost data back, but the target may have new data too. */
async function reversalDoubt(pair: MirrorPair): Promise<Doubt | undefined> {
  const { source, target } = pair;
  const { restore } = target.view;
  const origins = [originMark(target, ''), originMark(target, prefixText(pair))];
  // A restore has given the target new ids.
  const marks = await Promise.all((restore ? [BEGUN] : origins).map((one) => source.markOf(one)));
  if (marks.every((one) => one === NO_STAMP)) return undefined;
  const restoredMs = restore ? versionOfRestore(restore).ms : Infinity;
  return {
    why: 'is itself a copy, and the target has writes that it never received',
    endangers: (one) => isAhead(one, restoredMs),
  };
}

/** Without --mend, a mirror is meant to overwrite, but not what it copied after its source's backup. */
function overwriteDoubt({ view: { restore } }: MirrorSide, { begun }: Standing): Doubt | undefined {
  if (restore === undefined || begun.ms < backupTimeMs(restore.backup)) return undefined;
  return { why: restoredText(restore), endangers: ({ kind }) => kind === 'different' };
}

/** Returns the second in which a backup began, which its id spells in UTC. */
function backupTimeMs(id: string): number {
  return Date.parse(id.replace(/^(....)(..)(..)-(..)(..)(..).*/, '$1-$2-$3T$4:$5:$6Z'));
}

function restoredText({ backup }: { readonly backup: string }): string {
  return `was restored from backup ${backup}, so the target may be ahead of it`;
}

/** Whether the source has or has deleted half of the target's keys, and they share some value. */
async function resemblesSource(pair: MirrorPair): Promise<boolean> {
  const keys = scanShare(pair.target, pair, pair.target.ownLevel);
  let sampled = 0;
  let known = 0;
  let changed = 0;
  const look = async ({ key, values }: KeyRecord): Promise<void> => {
    const own = await pair.source.read(key);
    const isShared = own.values.some((a) => values.some((b) => !compareBytes(a.value, b.value)));
    if (own.version !== NO_STAMP) known += 1;
    if (own.values.length > 0 && !isShared) changed += 1;
  };
  const batch: KeyRecord[] = [];
  for await (const one of keys) {
    if (batch.push(one) === READS_AT_ONCE) await Promise.all(batch.splice(0).map(look));
    if (++sampled === SAMPLE_KEYS) break;
  }
  await Promise.all(batch.map(look));
  return 2 * known >= sampled && (changed < known || known < TELLING_KEYS);
}

/** Compares until it finds a loss, and then asks. Returns false if there is none. @throws KvError */
async function confirmLosses(claim: Claim, { why, endangers }: Doubt): Promise<boolean> {
  const { source, target, mends } = claim;
  const found = await verify({ ...claim, mends: false, untilMs: Infinity, stopsAt: endangers });
  if (found.stopped === undefined) return false;
  const some = found.stopped === 'early' ? 'at least ' : '';
  const losses = lossText({ different: found.different, extra: mends ? found.extra : 0 }, some);
  await claim.confirm(
    `The source, ${source.title}, ${why}. This ${losses} in ${target.title}, which may hold the only copy.`,
  );
  return true;
}
