import { compareVersions, formatVersion } from '../../core/version/version.js';
import type {
  HistoryEnd,
  HistoryOperation,
  HistoryVersion,
  Violation,
} from '../workload/history.js';
import { describeOperation } from './describe-operation.js';
import { settledWrites, type KeyHistory } from './key-history.js';
import { standIns } from './stand-ins.js';
import { Sweep } from './sweep.js';

/** A strong operation that returned a version to its client. */
interface Shown {
  readonly operation: HistoryOperation;
  readonly end: HistoryEnd;
  /** Lower bound of the version, or undefined if unknown. */
  readonly version: HistoryVersion | undefined;
  /** Upper bound. Differs from `version` only for an absent result without a version. */
  readonly max: HistoryVersion | undefined;
  /** For a read, whether it found a value. */
  readonly found: boolean | undefined;
  readonly isMerged?: boolean;
}

/**
 * Finds strong operations on one key whose versions go backwards in real time (`read-went-back`).
 *
 * A read must not be behind a read that ended before it started. An acknowledged write must not be
 * behind any operation that ended before it started. A read behind a write is a lost write, which
 * another rule reports. Equal versions are allowed, unless a value reappears after it was seen as
 * expired. An absent result without a version counts as a purged delete: above every version seen
 * before, and no newer than the newest that may have been purged.
 *
 * A merged write counts with the version that overwrote it. It is ordered just before that
 * version, which must therefore be above every version seen before it started.
 */
export function* versionsBack(key: KeyHistory): Generator<Violation> {
  const writes = settledWrites(key).map((write): Shown => ({
    ...write,
    max: write.version,
    found: undefined,
  }));
  const forgotten = standIns(key);
  const withVersions = key.reads.flatMap((read): readonly Shown[] => {
    const { strong, operation, end, result } = read;
    const { version, found } = result;
    return strong ? [{ operation, end, version, found, max: version ?? forgotten.get(read) }] : [];
  });
  const reads = withLowerBounds(withVersions, [...withVersions, ...writes]);
  yield* goneBack(reads, reads);
  yield* goneBack(writes, [...reads, ...writes]);
}

/** Reports each operation that is behind one that ended before it started. */
function* goneBack(later: readonly Shown[], earlier: readonly Shown[]): Generator<Violation> {
  const ended = new Sweep(earlier, ({ end }) => end.at);
  let highest: Shown | undefined;
  for (const shown of later) {
    ended.below(shown.operation.startAt, (one) => {
      if (highest === undefined || isBehind(highest, one)) highest = one;
    });
    if (highest === undefined) continue;
    const isMergedLate = shown.isMerged === true && !isBehind(highest, shown);
    if (isMergedLate || isBehind({ ...shown, version: shown.max }, highest))
      yield wentBack(shown, highest);
  }
}

/** Gives each read without a version a lower bound: the highest version seen before it started. */
function withLowerBounds(reads: readonly Shown[], earlier: readonly Shown[]): readonly Shown[] {
  const ended = new Sweep(earlier, ({ end }) => end.at);
  let highest: Shown | undefined;
  return reads.map((read) => {
    ended.below(read.operation.startAt, (one) => {
      if (highest === undefined || isBehind(highest, one)) highest = one;
    });
    return read.version === undefined ? { ...read, version: highest?.version } : read;
  });
}

function isBehind(a: Shown, b: Shown): boolean {
  if (b.version === undefined) return false;
  const order = a.version === undefined ? -1 : compareVersions(a.version, b.version);
  return order < 0 || (order === 0 && b.found === false && a.found === true);
}

function wentBack(later: Shown, earlier: Shown): Violation {
  const { operation, end } = later;
  const before = describeOperation(earlier.operation);
  const message =
    `${describeOperation(operation)} has ${shownText(later)}, but ${before}, which ended ` +
    `before it started, has ${shownText(earlier)}`;
  const operations = [earlier.operation.id, operation.id];
  return { rule: 'read-went-back', message, key: operation.key, operations, atMs: end.ms };
}

function shownText({ version, max, found, isMerged }: Shown): string {
  if (max === undefined) return 'no version';
  if (version === undefined || version !== max)
    return `no version, and nothing above ${formatVersion(max)} can have been purged`;
  if (isMerged === true) return `been merged into version ${formatVersion(version)}`;
  return `${found === false ? 'nothing at ' : ''}version ${formatVersion(version)}`;
}
