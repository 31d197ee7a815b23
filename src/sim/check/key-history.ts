import { assert } from '../../stdx/assert.js';
import type {
  HistoryEnd,
  HistoryOperation,
  HistoryResult,
  HistoryVersion,
} from '../workload/history.js';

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
  readonly version: HistoryVersion;
}

/** Splits a history by key, in order of first use. */
export function byKey(history: readonly HistoryOperation[]): readonly KeyHistory[] {
  const keys = new Map<string, { reads: CompletedRead[]; writes: AttemptedWrite[] }>();
  for (const operation of [...history].sort((a, b) => a.startAt - b.startAt)) {
    let entry = keys.get(operation.key);
    if (entry === undefined) keys.set(operation.key, (entry = { reads: [], writes: [] }));
    if (operation.kind === 'put' || operation.kind === 'delete')
      entry.writes.push(attempted(operation));
    else {
      const read = completedRead(operation);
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
    return [{ ...write, version, end: operation.end }];
  });
}

function completedRead(operation: HistoryOperation): CompletedRead | undefined {
  const { end } = operation;
  if (end?.result.kind !== 'read') return undefined;
  return { operation, strong: isStrong(operation.level), end, result: end.result };
}

function attempted(operation: HistoryOperation): AttemptedWrite {
  const { end } = operation;
  const strong = isStrong(operation.level);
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
  return stamp === undefined ? -Infinity : stamp.ms + operation.ttlMs;
}

const STRONG: ReadonlySet<string> = new Set(['quorum', 'all', 'local-quorum', 'each-quorum']);

/**
 * True for levels that guarantee consistency when both the write and the read use one. Within one
 * data centre, any two of them share a replica. `two` of three replicas would qualify too, but not
 * while the cluster has fewer nodes.
 */
function isStrong(level: string): boolean {
  return STRONG.has(level);
}
