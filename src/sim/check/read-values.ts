import { formatVersion } from '../../core/version/version.js';
import type { Violation } from '../workload/history.js';
import { describeOperation } from './describe-operation.js';
import { describeRead } from './describe-read.js';
import type { CompletedRead, AttemptedWrite, KeyHistory } from './key-history.js';
import { writersByVersion } from './writers-by-version.js';

/**
 * Finds reads, at any level, whose result was never written to the key (`value-never-written`).
 * This covers unknown values, values whose put had not started or was reported as not applied, and
 * results that carry the version of a different write.
 */
export function* neverWritten(key: KeyHistory): Generator<Violation> {
  const puts = new Map(key.writes.map((write) => [write.operation.value, write]));
  const versions = writersByVersion(key);
  for (const read of key.reads) {
    const { found, value, version } = read.result;
    const writers = version === undefined ? undefined : versions.get(formatVersion(version));
    if (read.operation.kind === 'get' && found) {
      const put = value === undefined ? undefined : puts.get(value);
      const reason = impossibleValue(read, put);
      if (reason !== undefined) yield unwritten(read, put, reason);
      else if (writers !== undefined && put !== undefined && !writers.includes(put))
        yield unwritten(read, writers[0], 'which wrote that version');
    } else if (writers?.every((writer) => !leaves(writer, read)) === true)
      yield unwritten(read, writers[0], 'which wrote that version');
  }
}

/**
 * Finds reads, at any level, of a value that had expired on the slowest clock when they started
 * (`expired-value-returned`).
 */
export function* expiredValues(key: KeyHistory): Generator<Violation> {
  const puts = new Map(key.writes.map((write) => [write.operation.value, write.operation]));
  for (const read of key.reads) {
    const { operation, end, result } = read;
    const put = result.value === undefined ? undefined : puts.get(result.value);
    const expiresAtMs =
      result.expiresAtMs ?? (result.version?.ms ?? Infinity) + (put?.ttlMs ?? Infinity);
    if (!result.found || expiresAtMs > operation.lowestWallMs) continue;
    yield {
      rule: 'expired-value-returned',
      message: `${describeRead(read)}, which expired at ${expiresAtMs}, and no clock was below ${operation.lowestWallMs}`,
      key: operation.key,
      operations: [...(put === undefined ? [] : [put.id]), operation.id],
      atMs: end.ms,
    };
  }
}

/**
 * Finds reads, at any level, that miss a value before its TTL has passed on the nodes' clocks
 * (`expired-early`). The clocks of clients excuse nothing.
 */
export function* earlyExpiries(key: KeyHistory): Generator<Violation> {
  const versions = writersByVersion(key);
  for (const read of key.reads) {
    const { operation, end, result } = read;
    if (result.found || result.version === undefined) continue;
    const put = versions.get(formatVersion(result.version))?.[0]?.operation;
    if (put?.ttlMs === undefined) continue;
    const earlyMs = put.lowestWallMs + (put.setBackMs ?? 0) + put.ttlMs - end.highestWallMs;
    if (earlyMs <= 0) continue;
    yield {
      rule: 'expired-early',
      message: `${describeRead(read)}, but ${describeOperation(put)} had ${earlyMs} ms left to live`,
      key: operation.key,
      operations: [put.id, operation.id],
      atMs: end.ms,
    };
  }
}

function impossibleValue(
  { operation, end, result }: CompletedRead,
  put: AttemptedWrite | undefined,
): string | undefined {
  if (result.value === undefined) return 'a get that finds a key must return its value';
  if (put === undefined) return `that value was never written to ${operation.key}`;
  if (put.outcome === 'not_applied') return 'which was not applied';
  return put.operation.startAt > end.at ? 'which started after the read ended' : undefined;
}

/** Whether the read's result is possible if this write was the latest. */
function leaves({ operation, outcome }: AttemptedWrite, { result }: CompletedRead): boolean {
  if (outcome === 'not_applied') return false;
  if (operation.kind === 'delete' || result.version === undefined) return !result.found;
  return result.found || operation.ttlMs !== undefined;
}

function unwritten(
  read: CompletedRead,
  write: AttemptedWrite | undefined,
  reason: string,
): Violation {
  const { operation, end } = read;
  const by = write === undefined ? '' : `${describeOperation(write.operation)}, `;
  return {
    rule: 'value-never-written',
    message: `${describeRead(read)}: ${by}${reason}`,
    key: operation.key,
    operations: [...(write === undefined ? [] : [write.operation.id]), operation.id],
    atMs: end.ms,
  };
}
