import { compareVersions } from '../../core/version/version.js';
import { Heap } from '../../stdx/heap.js';
import type { HistoryVersion } from '../workload/history.js';
import type { CompletedRead, AttemptedWrite, KeyHistory } from './key-history.js';
import { Sweep } from './sweep.js';

/**
 * Maps each strong read that found nothing, with no version, to the highest version that may have
 * been purged when it ended. Candidates are deletes and expired values; the entry is undefined if
 * there is none. If that version is below the missing one, a write was lost.
 */
export function standIns(key: KeyHistory): ReadonlyMap<CompletedRead, HistoryVersion | undefined> {
  const found = new Map<CompletedRead, HistoryVersion | undefined>();
  const reads = key.reads.filter(({ strong, result }) => strong && result.version === undefined);
  if (reads.length === 0) return found;
  const begun = new Sweep(key.writes.filter(mayGo), (write) => write.operation.startAt);
  const expiring = new Heap<AttemptedWrite>((a, b) => expiresFromMs(a) - expiresFromMs(b));
  const deletes = new Heap<AttemptedWrite>((a, b) => stampMs(a) - stampMs(b));
  const expired = new Heap<AttemptedWrite>((a, b) => stampMs(a) - stampMs(b));
  let highest: HistoryVersion | undefined;
  const forget = (write: AttemptedWrite): void => {
    highest = higher(highest, highestOf(write));
  };
  for (const read of [...reads].sort((a, b) => a.end.at - b.end.at)) {
    const { at, highestWallMs, forgottenMs, expiredForgottenMs = forgottenMs } = read.end;
    begun.below(at, (write) => {
      expiring.push(write);
    });
    popUpTo(expiring, { max: highestWallMs, of: expiresFromMs }, (write) => {
      (write.operation.kind === 'delete' ? deletes : expired).push(write);
    });
    popUpTo(deletes, { max: forgottenMs, of: stampMs }, forget);
    popUpTo(expired, { max: expiredForgottenMs, of: stampMs }, forget);
    if (!read.result.found) found.set(read, highest);
  }
  return found;
}

function mayGo({ operation: { kind, ttlMs }, outcome }: AttemptedWrite): boolean {
  return outcome !== 'not_applied' && (kind === 'delete' || ttlMs !== undefined);
}

function expiresFromMs({ operation, expiresFromMs: fromMs }: AttemptedWrite): number {
  return operation.kind === 'delete' ? -Infinity : fromMs;
}

/** The earliest timestamp under which a quorum may hold the write. */
function stampMs({ operation: { stamped }, strong, version }: AttemptedWrite): number {
  const earliest = strong ? (version ?? stamped) : (stamped ?? version);
  return earliest?.ms ?? -Infinity;
}

/**
 * The write's highest possible version. Unbounded if the coordinator chose it and the client never
 * learned it.
 */
function highestOf({ operation, version }: AttemptedWrite): HistoryVersion {
  return version ?? operation.lastStamped ?? ANY;
}

const ANY: HistoryVersion = { ms: Infinity, logical: 0, writerHi: 0, writerLo: 0 };

function higher(a: HistoryVersion | undefined, b: HistoryVersion): HistoryVersion {
  return a === undefined || compareVersions(a, b) < 0 ? b : a;
}

function popUpTo<T>(
  heap: Heap<T>,
  { max, of }: { readonly max: number; readonly of: (item: T) => number },
  visit: (item: T) => void,
): void {
  for (let next = heap.peek(); next !== undefined && of(next) <= max; next = heap.peek()) {
    heap.pop();
    visit(next);
  }
}
