import type { SpaceThresholds } from '../../../env/storage.js';
import type { Segment } from '../segment-table.js';

/** The disk's space at one moment, in bytes. Every decision about space follows from it. */
export interface Space {
  /** Infinite if the disk does not report it. */
  readonly freeBytes: number;
  readonly reserveBytes: number;
  readonly logBytes: number;
  /** By how much the largest segment exceeds the smallest size, which every reserve can copy. */
  readonly segmentBytes: number;
  /** Levels 0 and 1 of the index, the levels below them, their usual table and their largest. */
  readonly topBytes: number;
  readonly lowerBytes: number;
  readonly tableBytes: number;
  readonly largestTableBytes: number;
  /** What the running evacuation has copied. It counts as free, because its segment is about to go. */
  readonly borrowedBytes: number;
  /** What that evacuation will add to the index. */
  readonly comingBytes: number;
  /** What upkeep has taken, and the collector has not won back. */
  readonly takenBytes: number;
  /** Whether a backup pins segments, so that upkeep may free nothing. */
  readonly isPinned: boolean;
}

/** A compaction keeps a table and those below it. LevelDB may add more of the upper level, which the top covers. */
const COMPACTED_TABLES = 12;
/** More compactions may follow before the replaced tables are closed. A small index has fewer. */
const FOLLOWING = { tables: 24, share: 1 / 5 };
/** The share of the reserve that is left to deletes and upkeep, however much the collector needs. */
const FREEING_SHARE = 1 / 4;
const MIN_WORKING_BYTES = 16 * 1024 * 1024;
/** An index of more than this share of the log holds small values, which a move writes twice. */
const SMALL_VALUES_INDEX = 0.1;
/** The share of the free space that the copy of a segment may take. */
const COPY_SHARE = { smallValues: 1 / 2, largeValues: 3 / 4 };
/** Upkeep stops when it has taken this share of the free space. */
const ROUND_SHARE = 1 / 4;

/** Returns the free space that each kind of work needs. Whatever stops leaves room for the rows below it (ADR 0047). */
export function thresholdsOf(space: Space): SpaceThresholds {
  const { reserveBytes: reserve, topBytes, lowerBytes, tableBytes, largestTableBytes } = space;
  // A small log needs only a part of a large reserve.
  const working = Math.min(reserve, Math.max(MIN_WORKING_BYTES, space.logBytes));
  const rewritten = (COMPACTED_TABLES - 1) * tableBytes + Math.max(tableBytes, largestTableBytes);
  const compaction = topBytes + Math.min(lowerBytes, rewritten);
  const needed = compaction + space.segmentBytes / copyShareOf(space);
  const freeing = FREEING_SHARE * reserve;
  const following = Math.min(FOLLOWING.share * lowerBytes, FOLLOWING.tables * tableBytes);
  const write = reserve === 0 ? 0 : Math.max(reserve, needed + following + freeing);
  const collector = Math.min(needed, reserve - freeing) + Math.min(space.comingBytes, freeing);
  const index = Math.min(compaction, reserve - freeing);
  return {
    plenty: write + reserve / 2,
    resume: write + working / 4,
    write,
    move: Math.max(working / 2, collector + working / 8),
    delete: collector + working / 8,
    upkeep: collector + working / 16,
    // The index's need is an upper bound, and only these two can bring its room back.
    collect: (7 / 8) * index,
    compact: (2 / 3) * index,
  };
}

export function isBelow(space: Space, threshold: keyof SpaceThresholds): boolean {
  return space.freeBytes < thresholdsOf(space)[threshold];
}

export function hasSmallValues({ topBytes, lowerBytes, logBytes }: Space): boolean {
  return topBytes + lowerBytes > SMALL_VALUES_INDEX * logBytes;
}

function copyShareOf(space: Space): number {
  return hasSmallValues(space) ? COPY_SHARE.smallValues : COPY_SHARE.largeValues;
}

/** Whether there is room to append `keptBytes` of a segment, and so to free the rest. */
export function canCopy(space: Space, { bytes, liveBytes }: Segment, keptBytes: number): boolean {
  // Moved small values take space in the index, and as much again in its next compaction.
  const lostBytes = hasSmallValues(space) ? 2 * liveBytes - (bytes - keptBytes) : 0;
  const spareBytes = Math.max(0, space.freeBytes - thresholdsOf(space).collect);
  return keptBytes <= space.freeBytes * copyShareOf(space) && lostBytes <= spareBytes;
}

/** The room for new values. */
export function roomOf(space: Space): number {
  return Math.max(0, space.freeBytes + space.borrowedBytes - thresholdsOf(space).write);
}

/** Whether upkeep has no room even for a new round. Only other files, deletes or a backup lead here. */
export function isExhausted(space: Space): boolean {
  return isBelow(space, space.isPinned ? 'move' : 'upkeep');
}

/**
 * Whether upkeep must wait for the collector. **Upkeep** is the removal of ranges, the sweep and the
 * purge. It takes space first, and only the collector gives it back, so without plenty they take turns.
 */
export function isCollectorsTurn(space: Space): boolean {
  const isSpent = space.takenBytes > ROUND_SHARE * space.freeBytes;
  return isBelow(space, 'plenty') && (isSpent || isExhausted(space));
}

/** Whether upkeep may add to these bytes, which it has queued. */
export function admitsUpkeep(space: Space, queuedBytes: number): boolean {
  const { plenty, upkeep } = thresholdsOf(space);
  if (space.freeBytes >= plenty) return true;
  return !isCollectorsTurn(space) && space.freeBytes - queuedBytes >= upkeep;
}
