import { assert } from '../../stdx/assert.js';
import type {
  HistoryEnd,
  HistoryOperation,
  HistoryResult,
  HistoryVersion,
} from '../workload/history.js';
import { ONE_DC, type Scope } from './scopes.js';

/** Random schedules set a single node back by far less. */
const FAR_BEHIND_MS = 30 * 60_000;

/** The reads and writes of one key, each in start order. */
export interface KeyHistory {
  readonly key: string;
  /** Successful reads only. A failed or pending read proves nothing. */
  readonly reads: readonly CompletedRead[];
  /** All writes, including those that must not have taken effect. */
  readonly writes: readonly AttemptedWrite[];
}

type HistoryRead = Extract<HistoryResult, { readonly kind: 'read' }>;

export interface CompletedRead {
  readonly operation: HistoryOperation;
  readonly strong: boolean;
  readonly end: HistoryEnd;
  readonly result: HistoryRead;
}

/** A write and its outcome as the client saw it. */
export interface AttemptedWrite {
  readonly operation: HistoryOperation;
  readonly strong: boolean;
  /** A pending write is `unknown`. */
  readonly outcome: 'acknowledged' | 'not_applied' | 'unknown';
  /** The acknowledged version. */
  readonly version: HistoryVersion | undefined;
  /** History position at which the client got the result, or Infinity while pending. */
  readonly endAt: number;
  /**
   * Position by which the write has taken effect and cannot do so again: its end if acknowledged at
   * a strong level, otherwise Infinity.
   */
  readonly settledAt: number;
  /** Earliest expiry of any of its versions, or Infinity without a TTL. */
  readonly expiresFromMs: number;
}

/** A write acknowledged at a strong level, which the store's guarantees cover. */
export interface SettledWrite extends AttemptedWrite {
  readonly end: HistoryEnd;
  /** For a merged write, the version that was replicated in its place. */
  readonly version: HistoryVersion;
  readonly isMerged: boolean;
}

/** Splits a history by key, in order of first use. */
export function byKey(
  history: readonly HistoryOperation[],
  isStrong: Scope = ONE_DC,
): readonly KeyHistory[] {
  const keys = new Map<string, { reads: CompletedRead[]; writes: AttemptedWrite[] }>();
  for (const operation of [...history].sort((a, b) => a.startAt - b.startAt)) {
    const entry = keys.getOrInsertComputed(operation.key, () => ({ reads: [], writes: [] }));
    if (operation.kind === 'put' || operation.kind === 'delete')
      entry.writes.push(attempted(operation, isStrong(operation)));
    else {
      const read = completedRead(operation, isStrong(operation));
      if (read !== undefined) entry.reads.push(read);
    }
  }
  return [...keys].map(([key, { reads, writes }]) => ({ key, reads, writes }));
}

/** The writes of a key that were acknowledged at a strong level. */
export function settledWrites(key: KeyHistory): readonly SettledWrite[] {
  return key.writes.flatMap((write) => {
    const { operation, strong, version } = write;
    if (!strong || version === undefined) return [];
    assert(operation.end !== undefined, 'an acknowledged write has ended');
    const { end } = operation;
    const winner = end.result.kind === 'written' ? end.result.overwrittenBy : undefined;
    return [{ ...write, version: winner ?? version, isMerged: winner !== undefined, end }];
  });
}

function completedRead(operation: HistoryOperation, strong: boolean): CompletedRead | undefined {
  const { end } = operation;
  if (end?.result.kind !== 'read') return undefined;
  return { operation, strong, end, result: end.result };
}

function attempted(operation: HistoryOperation, strong: boolean): AttemptedWrite {
  const { end } = operation;
  const result = end?.result;
  assert(result?.kind !== 'read', 'a write has no read result');
  const version = result?.kind === 'written' ? result.version : undefined;
  const endAt = end?.at ?? Infinity;
  return {
    operation,
    strong,
    outcome: version !== undefined ? 'acknowledged' : outcomeOf(result),
    version,
    endAt,
    settledAt: strong && version !== undefined ? endAt : Infinity,
    expiresFromMs: expiresFromMs(operation, version),
  };
}

function outcomeOf(result: HistoryResult | undefined): 'not_applied' | 'unknown' {
  return result?.kind === 'failed' ? result.outcome : 'unknown';
}

/**
 * Restamping only raises the timestamp and the expiry, so the first timestamp gives the earliest
 * expiry.
 */
function expiresFromMs(operation: HistoryOperation, version: HistoryVersion | undefined): number {
  if (operation.ttlMs === undefined) return Infinity;
  const stamp = operation.stamped ?? version;
  // The coordinator chose the timestamp and the client never learned it, so the write may expire at
  // any time.
  return stamp === undefined ? -Infinity : ttlStartMs(operation, stamp.ms) + operation.ttlMs;
}

/** While the nodes' clocks are far behind a version, its TTL counts from their time. */
export function ttlStartMs(
  { lowestWallMs, setBackMs = 0 }: HistoryOperation,
  stampMs: number,
): number {
  const nodesMs = lowestWallMs + setBackMs;
  return stampMs - nodesMs > FAR_BEHIND_MS ? nodesMs : stampMs;
}
