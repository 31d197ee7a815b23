import { formatVersion } from '../../core/version/version.js';
import type { Violation } from '../workload/history.js';
import { describeAnswer } from './describe-answer.js';
import { describeOperation } from './describe-operation.js';
import type { AnsweredRead, AttemptedWrite, KeyHistory } from './key-history.js';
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
    const { found, value, version } = read.answer;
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
    const { operation, end, answer } = read;
    const put = answer.value === undefined ? undefined : puts.get(answer.value);
    const expiresAtMs =
      answer.expiresAtMs ?? (answer.version?.ms ?? Infinity) + (put?.ttlMs ?? Infinity);
    if (!answer.found || expiresAtMs > operation.lowestWallMs) continue;
    yield {
      rule: 'expired-value-returned',
      message: `${describeAnswer(read)}, which expired at ${expiresAtMs}, and no clock was below ${operation.lowestWallMs}`,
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
    const { operation, end, answer } = read;
    if (answer.found || answer.version === undefined) continue;
    const put = versions.get(formatVersion(answer.version))?.[0]?.operation;
    if (put?.ttlMs === undefined) continue;
    const earlyMs = put.lowestWallMs + put.ttlMs - end.highestWallMs;
    if (earlyMs <= 0) continue;
    yield {
      rule: 'expired-early',
      message: `${describeAnswer(read)}, but ${describeOperation(put)} had ${earlyMs} ms left to live`,
      key: operation.key,
      operations: [put.id, operation.id],
      atMs: end.ms,
    };
  }
}

function impossibleValue(
  { operation, end, answer }: AnsweredRead,
  put: AttemptedWrite | undefined,
): string | undefined {
  if (answer.value === undefined) return 'a get that finds a key must return its value';
  if (put === undefined) return `that value was never written to ${operation.key}`;
  if (put.outcome === 'not_applied') return 'which was not applied';
  return put.operation.startAt > end.at ? 'which started after the read ended' : undefined;
}

/** Whether the read's result is possible if this write was the latest. */
function leaves({ operation, outcome }: AttemptedWrite, { answer }: AnsweredRead): boolean {
  if (outcome === 'not_applied') return false;
  if (operation.kind === 'delete' || answer.version === undefined) return !answer.found;
  return answer.found || operation.ttlMs !== undefined;
}

function unwritten(
  read: AnsweredRead,
  write: AttemptedWrite | undefined,
  reason: string,
): Violation {
  const { operation, end } = read;
  const by = write === undefined ? '' : `${describeOperation(write.operation)}, `;
  return {
    rule: 'value-never-written',
    message: `${describeAnswer(read)}: ${by}${reason}`,
    key: operation.key,
    operations: [...(write === undefined ? [] : [write.operation.id]), operation.id],
    atMs: end.ms,
  };
}
