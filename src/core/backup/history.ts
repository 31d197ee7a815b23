import { LIMITS } from '../limits.js';
import type { ClusterMetadata } from '../metadata/cluster-metadata.js';
import { count, objectOf, type Read } from '../metadata/json-reader.js';

/** The dropped namespaces that the metadata remembers while the schedule keeps a history. */
const DROPPED_MAX = 100;

/** What a part holds of the moments before its backup, so that a listing need not read segments. */
export interface PartHistory {
  /** It has every segment from the first of these numbers to the second. */
  readonly wholeFrom: number;
  readonly newest: number;
  /** It holds every moment from this time on, without the help of earlier parts. */
  readonly sinceMs: number;
  /** The log lacked records before this time. 0 if it never did. */
  readonly recoveredAtMs: number;
  /** Its segments that serve only earlier moments. */
  readonly segments: number;
  readonly bytes: number;
}

export const readPartHistory: Read<PartHistory> = objectOf({
  wholeFrom: count,
  newest: count,
  sinceMs: count,
  recoveredAtMs: count,
  segments: count,
  bytes: count,
});

/** The moments for which a node may have given up segments. */
export interface HistoryGap {
  readonly fromMs: number;
  readonly toMs: number;
}

/** How long after an event of a log a version may still be dated before it. */
export function historyMarginMs({ settings }: Pick<ClusterMetadata, 'settings'>): number {
  return LIMITS.hlcReserveMs + settings.clockSkewMaxMs;
}

/**
 * Notes the namespaces that an entry has dropped. No backup describes one that was created after the
 * last, and a restore could not bring it back without its settings.
 */
export function noteDropped(
  before: ClusterMetadata,
  after: ClusterMetadata,
  droppedAtMs: number,
): ClusterMetadata {
  if (after.backup?.schedule.historyMs === undefined) {
    const { dropped, ...rest } = after;
    return dropped === undefined ? after : rest;
  }
  if (after.namespaces.length >= before.namespaces.length) return after;
  const kept = new Set(after.namespaces.map(({ id }) => id));
  const gone = before.namespaces
    .filter(({ id }) => !kept.has(id))
    .map(({ feed: _, ...namespace }) => ({ droppedAtMs, namespace }));
  return { ...after, dropped: [...(after.dropped ?? []), ...gone].slice(-DROPPED_MAX) };
}
