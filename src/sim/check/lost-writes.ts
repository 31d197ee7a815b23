import { compareVersions } from '../../core/version/version.js';
import { Heap } from '../../stdx/heap.js';
import type { HistoryVersion, Violation } from '../workload/history.js';
import { describeOperation } from './describe-operation.js';
import { describeRead } from './describe-read.js';
import {
  settledWrites,
  type CompletedRead,
  type AttemptedWrite,
  type KeyHistory,
  type SettledWrite,
} from './key-history.js';
import { standIns } from './stand-ins.js';
import { Sweep } from './sweep.js';

/**
 * Finds strong reads that miss a strong write acknowledged before they started
 * (`acknowledged-write-lost`).
 *
 * A read misses a write if it returns a lower version, or the result of a write that ended before
 * the missed one started. Order means real time: overlapping operations may happen in either order,
 * and a write not acknowledged at a strong level may happen at any time after its start. An absent
 * result without a version stands for the newest delete that may have been purged by then.
 */
export function* lostWrites(key: KeyHistory): Generator<Violation> {
  const settled = settledWrites(key);
  if (settled.length === 0) return;
  const explanations = explain(key);
  const forgotten = standIns(key);
  const ended = new Sweep(settled, (write) => write.end.at);
  let latest: SettledWrite | undefined;
  let highest: SettledWrite | undefined;
  for (const read of key.reads) {
    if (!read.strong) continue;
    ended.below(read.operation.startAt, (write) => {
      if (latest === undefined || write.operation.startAt > latest.operation.startAt)
        latest = write;
      if (highest === undefined || compareVersions(write.version, highest.version) > 0)
        highest = write;
    });
    if (latest === undefined || highest === undefined) continue;
    const explanation = explanations.get(read);
    if (explanation !== undefined && explanation.settledAt < latest.operation.startAt)
      yield overwritten(read, latest, explanation.write);
    else if (isBehind(read.result.version ?? forgotten.get(read), highest))
      yield behind(read, highest);
  }
}

/** The last write to settle that could have produced a read's result, if any. */
interface Explanation {
  readonly settledAt: number;
  readonly write: AttemptedWrite | undefined;
}

const NO_WRITE: Explanation = { settledAt: -Infinity, write: undefined };
/** A possibly purged record is checked only by its version. */
const VERSION_ONLY: Explanation = { settledAt: Infinity, write: undefined };

/**
 * The latest explanation of each strong read. Undefined for values that were never written, which
 * another rule reports.
 */
function explain({
  reads,
  writes,
}: KeyHistory): ReadonlyMap<CompletedRead, Explanation | undefined> {
  const puts = new Map(writes.map((write) => [write.operation.value, write]));
  const begun = new Sweep(writes.filter(mayApply), (write) => write.operation.startAt);
  const expiring = new Heap<AttemptedWrite>((a, b) => a.expiresFromMs - b.expiresFromMs);
  let present = NO_WRITE;
  let absent = NO_WRITE;
  const explanations = new Map<CompletedRead, Explanation | undefined>();
  const strong = reads.filter((read) => read.strong);
  for (const read of [...strong].sort((a, b) => a.end.at - b.end.at)) {
    begun.below(read.end.at, (write) => {
      if (write.operation.kind === 'delete') absent = later(absent, write);
      else present = later(present, write);
      if (write.expiresFromMs < Infinity) expiring.push(write);
    });
    for (let next = expiring.peek(); next !== undefined; next = expiring.peek()) {
      if (next.expiresFromMs > read.end.highestWallMs) break;
      absent = later(absent, next);
      expiring.pop();
    }
    const { found, value, version } = read.result;
    const put = value === undefined ? undefined : puts.get(value);
    if (!found) explanations.set(read, version === undefined ? VERSION_ONLY : absent);
    else if (read.operation.kind === 'exists') explanations.set(read, present);
    else explanations.set(read, put && later(NO_WRITE, put));
  }
  return explanations;
}

function mayApply(write: AttemptedWrite): boolean {
  return write.outcome !== 'not_applied';
}

function later(known: Explanation, write: AttemptedWrite): Explanation {
  return write.settledAt > known.settledAt ? { settledAt: write.settledAt, write } : known;
}

function isBehind(version: HistoryVersion | undefined, write: SettledWrite): boolean {
  return version === undefined || compareVersions(version, write.version) < 0;
}

function overwritten(
  read: CompletedRead,
  lost: SettledWrite,
  found: AttemptedWrite | undefined,
): Violation {
  const acknowledged = `${describeOperation(lost.operation)}, acknowledged before the read started`;
  const stale =
    found === undefined
      ? 'and no write started early enough to explain that'
      : `and ${describeOperation(found.operation)} ended before that write started`;
  return lostWrite(read, {
    message: `${describeRead(read)}, not ${acknowledged}, ${stale}`,
    operations: [...(found === undefined ? [] : [found.operation.id]), lost.operation.id],
  });
}

function behind(read: CompletedRead, lost: SettledWrite): Violation {
  const acknowledged = `${describeOperation(lost.operation)}, acknowledged before the read started`;
  return lostWrite(read, {
    message: `${describeRead(read)}, below the version of ${acknowledged}`,
    operations: [lost.operation.id],
  });
}

function lostWrite(
  { operation, end }: CompletedRead,
  { message, operations }: Pick<Violation, 'message' | 'operations'>,
): Violation {
  return {
    rule: 'acknowledged-write-lost',
    message,
    key: operation.key,
    operations: [...operations, operation.id],
    atMs: end.ms,
  };
}
