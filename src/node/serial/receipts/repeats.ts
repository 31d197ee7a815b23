import { KvError } from '../../../core/errors.js';
import { byKey, isInRange } from '../../../core/range-condition.js';
import { isSame } from '../../../core/serial/paxos-rules.js';
import type { Receipt } from '../../../core/serial/serial-messages.js';
import type { Condition, TransactionWrite } from '../../../core/transaction.js';
import { equalBytes } from '../../../stdx/bytes.js';
import { hash64, type Hash64 } from '../../../stdx/hash64.js';
import type { Effect, Write } from '../paxos/commands.js';
import {
  cancellationIn,
  FUNCTION_HASH,
  hasApplied,
  hashOf,
  isUserId,
  resultOf,
} from './receipts.js';

/**
 * Prepares a write whose id has a claim.
 * @param own the anchor that the call has offered, and `claimed` the one that the claim names
 */
export function withClaim(write: Write, own: Uint8Array, claimed: Uint8Array): Write {
  if (!write.isFunction || equalBytes(own, claimed))
    return { ...inKeyOrder(write), isClaimed: true };
  // A function for another tag is another request. It must be refused, and not be taken for a repeat.
  return { ...write, hash: hash64(own, FUNCTION_HASH), isClaimed: true };
}

/**
 * Sorts a call's writes by key, and hashes its content in that order. Its receipt then also fits a
 * repeat that lists the same conditions and writes in another order.
 */
function inKeyOrder(write: Write): Write {
  if (write.isFunction) return write;
  const writes = write.writes.toSorted(byTarget);
  const hash = hashOf({ conditions: write.conditions.toSorted(byContent), writes });
  return { ...write, writes, hash, given: write };
}

/** Puts the sums of a call's additions into the order in which its caller gave those. */
export function sumsAsGiven({ writes, given }: Write, sums: readonly bigint[]): readonly bigint[] {
  if (given === undefined || sums.length < 2) return sums;
  const positions = new Map(additionsIn(writes).map((write, at) => [write, at]));
  return additionsIn(given.writes).map((write) => sums[positions.get(write) ?? 0]!);
}

/**
 * Returns the effect of a refused call. It is final if no other copy of the call can apply: because
 * a receipt keeps the refusal, or because the call has no writes. Only this function decides that.
 */
export function refusalOf(
  { id, isRetry, writes }: Write,
  { code, message, hints, condition, supersededBy }: KvError,
  isStored = isRetry || isUserId(id),
): Effect {
  const isFinal = isStored || writes.length === 0;
  const error = new KvError(code, message, { hints, condition, supersededBy, isFinal });
  return { kind: 'refused', error };
}

/** Returns the effect of a call whose id has a receipt. */
export function repeatOf(write: Write, receipt: Receipt): Effect {
  const cancellation = cancellationIn(receipt);
  if (cancellation !== undefined) {
    const message = 'a commit with the same id has ended without a write meanwhile';
    if (isSame(cancellation.by, write.firstVersion))
      return refusalOf(write, new KvError('KV_CONDITION_FAILED', message), true);
    // Another call may only have a slow clock. If its client still waits, it sends a newer version.
    const error = new KvError('KV_SUPERSEDED', message, { supersededBy: cancellation.upTo });
    return refusalOf(write, error, true);
  }
  const { result, isRepeat } = resultOf(receipt, write.firstVersion);
  // A receipt from before metadata format 13 has the order of its first call.
  const given = write.given ?? write;
  const sorted = isSameHash(receipt.hash, given.hash) ? undefined : inKeyOrder(given);
  if (sorted !== undefined && !isSameHash(receipt.hash, sorted.hash))
    return refusalOf(write, reused(!hasApplied(receipt)), true);
  if (result instanceof KvError) return refusalOf(write, withOwnIndex(result, write), true);
  const { version, untilMs } = receipt;
  const sums = sorted === undefined ? result : sumsAsGiven(sorted, result);
  return { kind: 'written', version, sums, untilMs, isRepeat };
}

function reused(wasRefused: boolean): KvError {
  const advice = wasRefused
    ? 'was refused, and wrote nothing; use a new id to try again'
    : 'has applied; this one wrote nothing, and needs a new id only if it is meant to apply as well';
  return new KvError('KV_ID_REUSED', `the id belongs to a different request, which ${advice}`);
}

/** A stored refusal counts the conditions in the order of the first call. */
function withOwnIndex(refusal: KvError, { conditions }: Write): KvError {
  const { code, message, condition } = refusal;
  if (condition === undefined) return refusal;
  const isFailed = (one: Condition): boolean =>
    one.kind === 'range' ? isInRange(one, condition.key) : equalBytes(one.key, condition.key);
  if (isFailed(conditions[condition.index]!)) return refusal;
  const index = conditions.findIndex(isFailed);
  return new KvError(code, message, { condition: { ...condition, index } });
}

/** Appends to one prefix keep their order, which decides their keys. */
function byTarget(a: TransactionWrite, b: TransactionWrite): number {
  return byKey(a, b) || Number(a.kind === 'append') - Number(b.kind === 'append');
}

/** One key can have several conditions. */
function byContent(a: Condition, b: Condition): number {
  const hashOne = (one: Condition): number => hashOf({ conditions: [one], writes: [] }).lo;
  return byKey(a, b) || hashOne(a) - hashOne(b);
}

function additionsIn(writes: readonly TransactionWrite[]): TransactionWrite[] {
  return writes.filter(({ kind }) => kind === 'add');
}

function isSameHash(a: Hash64, b: Hash64): boolean {
  return a.hi === b.hi && a.lo === b.lo;
}
