import { expected, withClause, KvError, type ErrorCode } from '../../../core/errors.js';
import { describeNeed, describeReports, type OperationKind } from '../../routing/explain.js';
import { outcomesOf } from '../../routing/operation-context.js';
import { reportOutcomes } from '../../routing/replica-outcome.js';
import type { Poll } from './poll.js';
import type { Round } from './round.js';

/** Replica errors that an immediate retry would only repeat, and their titles. */
const PERMANENT_ERRORS: ReadonlyMap<ErrorCode, string> = new Map([
  ['KV_DISK_FULL', 'disk full'],
  ['KV_OVERLOADED', 'overloaded'],
  ['KV_CORRUPT', 'corrupt'],
]);

/** Whether every voter that received the proposal refused it before storing it. */
export function isRefusedByAll({ sentAtMs, replies }: Poll): boolean {
  return replies.every((replied, replica) => {
    const reply = replied?.reply;
    if (sentAtMs[replica] === undefined) return true;
    if (replied?.mayHaveApplied === true) return false;
    if (reply?.kind === 'serial') return reply.body.kind === 'differs';
    return (
      reply?.kind === 'failed' && (reply.code === 'KV_DISK_FULL' || reply.code === 'KV_OVERLOADED')
    );
  });
}

/** Explains why a round's last phase had no quorum. The code is KV_UNAVAILABLE if a retry may help. */
export function failureOf(round: Round): KvError {
  const failures = round.poll.replies.map((one) =>
    one?.reply.kind === 'failed' ? one.reply : undefined,
  );
  const tooLarge = failures.find((failure) => failure?.code === 'KV_VALUE_TOO_LARGE');
  if (tooLarge !== undefined) return new KvError('KV_VALUE_TOO_LARGE', tooLarge.message);
  for (const [code, title] of PERMANENT_ERRORS)
    if (
      !round.voters.isQuorum(
        (replica) => round.alive[replica] === true && failures[replica]?.code !== code,
      )
    )
      return explain(code, title, round);
  return explain('KV_UNAVAILABLE', 'unavailable', round);
}

/** The error for an operation whose deadline passed during or after `round`. */
export function timeoutOf(operation: OperationKind, round: Round | undefined): KvError {
  const code = operation === 'read' ? 'KV_READ_TIMEOUT' : 'KV_WRITE_TIMEOUT';
  if (round !== undefined) return explain(code, `${operation} timeout`, round);
  return new KvError(code, `${operation} timeout: no ballot could start in time`, {
    hints: ['kv status'],
  });
}

/** The error for a command whose deadline passed while it waited for an intent. */
export function blockedOf(operation: OperationKind | 'commit'): KvError {
  const message = 'other transactions held its keys until it timed out';
  const options = { reason: 'contention', hints: ['kv hot'] } as const;
  if (operation === 'commit') return new KvError('KV_CONTENDED', `contended: ${message}`, options);
  const code = operation === 'read' ? 'KV_READ_TIMEOUT' : 'KV_WRITE_TIMEOUT';
  return new KvError(code, `${operation} timeout: ${message}`, options);
}

/** Adds to a write's error whether the write may still apply. */
export function withOutcome(error: KvError, mayApply: boolean): KvError {
  const { code, message, brief, replicas, hints, reason } = error;
  if (!mayApply)
    return code === 'KV_WRITE_TIMEOUT'
      ? withClause(error, 'this attempt was not applied', { reason })
      : error;
  return new KvError(
    code === 'KV_DISK_FULL' || code === 'KV_OVERLOADED' ? code : 'KV_WRITE_TIMEOUT',
    `${message}; it may still apply`,
    { outcome: 'unknown', brief, replicas, hints },
  );
}

/** A snapshot may take steps that are decisions, but its caller has written nothing. */
export function failAsRead(error: unknown): never {
  throw withTimeoutCode(expected(error), 'KV_READ_TIMEOUT');
}

/** A transaction may read before it writes, but its caller waits for a write. */
export function failAsWrite(error: unknown): never {
  throw withTimeoutCode(expected(error), 'KV_WRITE_TIMEOUT');
}

function withTimeoutCode(error: KvError, timeout: ErrorCode): KvError {
  const { code, message, brief, replicas, hints } = error;
  const isOther = code !== timeout && (code === 'KV_READ_TIMEOUT' || code === 'KV_WRITE_TIMEOUT');
  return isOther ? new KvError(timeout, message, { brief, replicas, hints }) : error;
}

function explain(code: ErrorCode, title: string, { context, voters, poll }: Round): KvError {
  const replicas = reportOutcomes(outcomesOf(context, poll), true);
  const brief = `serial needs ${voters.requirement.groups.map(describeNeed).join(' and ')}`;
  return new KvError(code, `${title}: ${brief} (${describeReports(replicas)})`, {
    brief,
    replicas,
    hints: ['kv status'],
  });
}
