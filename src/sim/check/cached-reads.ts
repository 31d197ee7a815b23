import { compareVersions, formatVersion } from '../../core/version/version.js';
import type { HistoryOperation, HistoryVersion, Violation } from '../workload/history.js';
import { describeOperation } from './describe-operation.js';
import { describeRead } from './describe-read.js';
import { settledWrites, type KeyHistory } from './key-history.js';
import { standIns } from './stand-ins.js';
import { Sweep } from './sweep.js';

/** Caches measure ages on clocks that drift. */
const DRIFT_FACTOR = 1.01;

/**
 * Moves the start of each cached read back by its bound. It may return what a read that started
 * then could have returned, so every other rule then applies to it unchanged.
 */
export function withEarlierStarts(
  history: readonly HistoryOperation[],
): readonly HistoryOperation[] {
  if (history.every(({ maxStaleMs }) => maxStaleMs === undefined)) return history;
  const ends = history.flatMap(({ end }) => end ?? []).sort((a, b) => a.at - b.at);
  return history.map((operation, index) => {
    const { maxStaleMs = 0, startAt, startMs } = operation;
    if (maxStaleMs === 0) return operation;
    const fromMs = startMs - maxStaleMs * DRIFT_FACTOR;
    const firstEnd = ends[firstIndex(ends, ({ ms }) => ms >= fromMs)];
    // A copy expires by the clock of its coordinator, which may have been corrected since.
    let { lowestWallMs } = operation;
    for (let i = index - 1; i >= 0; i--) {
      const earlier = history[i]!;
      const passedMs = (startMs - earlier.startMs) / DRIFT_FACTOR;
      lowestWallMs = Math.min(lowestWallMs, earlier.lowestWallMs + passedMs);
      if (earlier.startMs < fromMs) break;
    }
    const earliestAt = Math.min(startAt, (firstEnd?.at ?? Infinity) - 0.5);
    return { ...operation, startAt: earliestAt, calledAt: startAt, lowestWallMs };
  });
}

/** A strong operation, and the lowest version that its client may see from then on. */
interface Seen {
  readonly operation: HistoryOperation;
  readonly endAt: number;
  readonly version: HistoryVersion;
}

/**
 * Finds strong cached reads of the library that are behind a strong operation of the same client
 * that ended before they were called (`behind-own-history`).
 */
export function* behindOwnHistory(key: KeyHistory): Generator<Violation> {
  const cached = key.reads.flatMap((read) => {
    const { calledAt, isUnary } = read.operation;
    return read.strong && calledAt !== undefined && isUnary !== true ? [{ read, calledAt }] : [];
  });
  if (cached.length === 0) return;
  const seen: Seen[] = settledWrites(key).map(({ operation, endAt, version }) => ({
    operation,
    endAt,
    version,
  }));
  for (const { strong, operation, end, result } of key.reads)
    if (strong && result.version !== undefined)
      seen.push({ operation, endAt: end.at, version: result.version });
  const ended = new Sweep(seen, ({ endAt }) => endAt);
  const highest = new Map<string, Seen>();
  const forgotten = standIns(key);
  for (const { read, calledAt } of cached.sort((a, b) => a.calledAt - b.calledAt)) {
    ended.below(calledAt, (one) => {
      const known = highest.get(one.operation.client);
      if (known === undefined || compareVersions(one.version, known.version) > 0)
        highest.set(one.operation.client, one);
    });
    const own = highest.get(read.operation.client);
    const version = read.result.version ?? forgotten.get(read);
    if (own === undefined || (version && compareVersions(version, own.version) >= 0)) continue;
    yield {
      rule: 'behind-own-history',
      message: `${describeRead(read)}, but ${describeOperation(own.operation)} had ended with ${formatVersion(own.version)}`,
      key: key.key,
      operations: [own.operation.id, read.operation.id],
      atMs: read.end.ms,
    };
  }
}

/** Finds the first item for which `holds` is true, given that it is true for all later ones. */
function firstIndex<T>(items: readonly T[], holds: (item: T) => boolean): number {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(items[middle]!)) high = middle;
    else low = middle + 1;
  }
  return low;
}
