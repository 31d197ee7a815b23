import type { RemovalGroup } from '../../../env/storage.js';
import type { Segment } from '../segment-table.js';
import { canCopy, isBelow, isCollectorsTurn, type Space } from './space.js';

type SegmentTest = (segment: Segment) => boolean;

/** A request to free the garbage in all segments below a number. */
export interface Reclaim {
  readonly below: number;
  /** Converts the values of the segment with that number instead. */
  readonly converts: boolean;
}

/** All that the collector's choice depends on. Its tests change nothing. */
export interface CollectorState {
  readonly space: Space;
  /** In log order. The last one is active. */
  readonly segments: readonly Segment[];
  /** Whether the `GarbagePressure` asks for work, and whether it does so for lack of room. */
  readonly isPressed: boolean;
  readonly isCrowded: boolean;
  /** A backup pins the segments below this number, so a copy of one may take only `roomBytes`. */
  readonly pinned: { readonly below: number; readonly roomBytes: number };
  /** What a rewrite does not free: a first frame, and the share that the heads of values take. */
  readonly overhead: { readonly bytes: number; readonly share: number };
  /** The entries of removed records in the log, and their limit, which a running removal lifts. */
  readonly removals: { readonly bytes: number; readonly maxBytes: number };
  /** Whether the segment may hold records that a running removal has yet to reach. */
  readonly holdsDoomed: SegmentTest;
  /** A finished removal, and the segments of which it has freed enough for a rewrite. */
  readonly cleanup: { readonly group: RemovalGroup; readonly wants: SegmentTest } | undefined;
  readonly reclaims: readonly Reclaim[];
  /** Segments below this number may have lost a frame. */
  readonly gapBefore: number;
  readonly isStuck: SegmentTest;
  /** The index's compaction. `newBytes` were indexed since the disk became full, or the last one began. */
  readonly index: { newBytes: number; isCompacted: boolean; isRunning: boolean };
  readonly previous: Work['kind'];
}

/** One turn of the collector. `clean` collects a segment only for the garbage of removed ranges. */
export type Work =
  | { readonly kind: 'collect' | 'clean' | 'discard'; readonly victim: Segment }
  | { readonly kind: 'convert' | 'end-reclaim'; readonly reclaim: Reclaim }
  | { readonly kind: 'end-cleanup'; readonly group: RemovalGroup }
  | { readonly kind: 'compact-index' | 'sleep' };

/** The share of a segment that a rewrite must free. */
export const MIN_GAIN = { usual: 0.05, crowded: 0.02 };
/** On a crowded disk, removals may take only this part of their usual share of the log. */
const CROWDED_REMOVALS = 1 / 4;
/** The shares of the free space from which new entries of the index and removals are worth work. */
const FREE_SHARE = { worthwhile: 1 / 32, urgent: 1 / 4 };
/** An index of up to this many reserves is compacted in one go. Writes in between would repeat its work. */
const SMALL_INDEX_RESERVES = 4;

/** Chooses the first work that applies. Without work to do, it looks at no segment but the oldest. */
export function nextWork(snapshot: CollectorState): Work {
  return (
    (mustCompact(snapshot) ? { kind: 'compact-index' } : undefined) ??
    finishedReclaim(snapshot) ??
    workOn(snapshot, snapshot.isPressed ? pressingVictim(snapshot) : requestedVictim(snapshot)) ??
    conversion(snapshot) ??
    cleanupWork(snapshot) ??
    discard(snapshot) ??
    (isWorthCompacting(snapshot) ? { kind: 'compact-index' } : undefined) ??
    workOn(snapshot, victimForUpkeep(snapshot)) ?? { kind: 'sleep' }
  );
}

/** New entries could fill the disk. A large index takes every second turn, so that it starves nothing. */
function mustCompact(snapshot: CollectorState): boolean {
  const { space, index, previous } = snapshot;
  if (index.isRunning && hasSmallIndex(space) && hasNewEntries(snapshot, 0)) return true;
  if (!isBelow(space, 'write')) return false;
  // A compaction moves nothing down if there is no lower level, so it needs new entries to go again.
  if (space.topBytes > FREE_SHARE.urgent * space.freeBytes && isWorthCompacting(snapshot))
    return true;
  const yields = previous === 'compact-index' && !hasSmallIndex(space);
  return !yields && hasNewEntries(snapshot, FREE_SHARE.urgent);
}

function finishedReclaim(snapshot: CollectorState): Work | undefined {
  const reclaim = snapshot.reclaims.find((one) => !one.converts && !leastLive(snapshot, one.below));
  return reclaim && { kind: 'end-reclaim', reclaim };
}

/** A removal can be dropped only when no older segment is left, or when its namespace is gone. */
function pressingVictim(snapshot: CollectorState): Segment | undefined {
  const { removals, isCrowded } = snapshot;
  const hasTooMany = removals.bytes > removals.maxBytes * (isCrowded ? CROWDED_REMOVALS : 1);
  const forRemovals = hasTooMany ? (cleanupVictim(snapshot) ?? oldest(snapshot)) : undefined;
  return forRemovals ?? leastLive(snapshot, Infinity);
}

function requestedVictim(snapshot: CollectorState): Segment | undefined {
  const { reclaims, segments, gapBefore } = snapshot;
  const reclaim = reclaims.find(({ converts }) => !converts);
  if (reclaim !== undefined) return leastLive(snapshot, reclaim.below);
  if (segments[0]!.number >= gapBefore) return undefined;
  return segments.find((one) => one.number < gapBefore && isEligible(snapshot, one));
}

function conversion({ reclaims }: CollectorState): Work | undefined {
  const reclaim = reclaims.find(({ converts }) => converts);
  return reclaim && { kind: 'convert', reclaim };
}

function cleanupWork(snapshot: CollectorState): Work | undefined {
  const victim = cleanupVictim(snapshot);
  if (victim !== undefined) return { kind: 'clean', victim };
  return snapshot.cleanup && { kind: 'end-cleanup', group: snapshot.cleanup.group };
}

/** The oldest segment goes first, because the removals in later ones are then no longer needed. */
function cleanupVictim(snapshot: CollectorState): Segment | undefined {
  const { cleanup, segments } = snapshot;
  return cleanup && segments.find((one) => cleanup.wants(one) && isEligible(snapshot, one));
}

/** A removal frees a little of every segment. Its discards empty one at a time, the deadest first. */
function discard({ space, segments, pinned, holdsDoomed }: CollectorState): Work | undefined {
  if (!isCollectorsTurn(space) || isBelow(space, 'upkeep')) return undefined;
  const doomed = segments.slice(0, -1).filter(holdsDoomed);
  doomed.sort((a, b) => a.liveBytes / a.bytes - b.liveBytes / b.bytes);
  const victim = doomed.find(({ number }) => number >= pinned.below);
  return victim && { kind: 'discard', victim };
}

/** The entries that waiting upkeep has written can be dropped only when no older segment is left. */
function victimForUpkeep(snapshot: CollectorState): Segment | undefined {
  const { space, removals } = snapshot;
  const isUrgent = isBelow(space, 'write') && removals.bytes > FREE_SHARE.urgent * space.freeBytes;
  return isUrgent && isCollectorsTurn(space) ? oldest(snapshot) : undefined;
}

/** A victim first loses the records that a removal has yet to reach, so that none is copied. */
function workOn(
  { space, holdsDoomed }: CollectorState,
  victim: Segment | undefined,
): Work | undefined {
  if (victim === undefined) return undefined;
  return { kind: holdsDoomed(victim) && !isBelow(space, 'upkeep') ? 'discard' : 'collect', victim };
}

function isWorthCompacting(snapshot: CollectorState): boolean {
  const share = snapshot.index.isCompacted ? FREE_SHARE.worthwhile : 0;
  return isBelow(snapshot.space, 'resume') && hasNewEntries(snapshot, share);
}

function hasNewEntries({ space, index }: CollectorState, share: number): boolean {
  const canRun = space.topBytes + space.lowerBytes > 0 && space.freeBytes > space.largestTableBytes;
  return canRun && !isBelow(space, 'compact') && index.newBytes >= share * space.freeBytes;
}

export function hasSmallIndex({ topBytes, lowerBytes, reserveBytes }: Space): boolean {
  return topBytes + lowerBytes <= SMALL_INDEX_RESERVES * reserveBytes;
}

function oldest(snapshot: CollectorState): Segment | undefined {
  return isEligible(snapshot, snapshot.segments[0]!) ? snapshot.segments[0] : undefined;
}

/** Returns the segment below a number that is damaged, or whose rewrite frees the most and is worth the work. */
function leastLive(snapshot: CollectorState, below: number): Segment | undefined {
  const { segments, isCrowded, overhead } = snapshot;
  let min: Segment | undefined;
  let minShare = 1;
  for (const segment of segments) {
    if (segment.number >= below) break;
    const share = segment.isDamaged ? 0 : keptBytesOf(segments, segment) / segment.bytes;
    const minGain = isCrowded
      ? MIN_GAIN.crowded + overhead.share + overhead.bytes / segment.bytes
      : MIN_GAIN.usual;
    if (share >= Math.min(minShare, 1 - minGain) || !isEligible(snapshot, segment)) continue;
    min = segment;
    minShare = share;
  }
  return min;
}

function isEligible(snapshot: CollectorState, segment: Segment): boolean {
  const isSealed = segment !== snapshot.segments.at(-1);
  return isSealed && fits(snapshot, segment) && !snapshot.isStuck(segment);
}

/** Whether a copy of what the segment keeps fits on the disk. */
export function fits({ space, segments, pinned }: CollectorState, segment: Segment): boolean {
  const keptBytes = keptBytesOf(segments, segment);
  if (segment.number < pinned.below && keptBytes > pinned.roomBytes) return false;
  return canCopy(space, segment, keptBytes);
}

/** The most that a rewrite of the segment appends. */
export function keptBytesOf(segments: readonly Segment[], segment: Segment): number {
  return segment.liveBytes + (segment === segments[0] ? 0 : segment.removalBytes);
}
