import { expiredFormerly } from '../version/expiry.js';
import { expiryOf } from '../version/time-to-live.js';
import { compareStamps, compareVersions, type Version } from '../version/version.js';

/**
 * The latest dot of each writer, sorted by writer. An entry covers all earlier dots of its writer.
 */
export type VersionVector = readonly Version[];

/** Remembers a client's put by its dot: the version that an owner gave to it. */
interface Receipt {
  readonly dot: Version;
  /** 16 hex digits, equal in all attempts of one operation. */
  readonly request: string;
}

/** One of a key's concurrent values. */
export interface Sibling extends Receipt {
  readonly expiresAtMs: number | undefined;
  readonly value: Uint8Array;
}

/**
 * The state of a key in a `siblings` namespace: a dotted version vector set. A dot that the clock
 * covers, but no value carries, was replaced, deleted or has expired.
 */
export interface SiblingSet {
  readonly clock: VersionVector;
  /** Sorted by dot. */
  readonly values: readonly Sibling[];
  /** The latest puts, including replaced ones, sorted by dot. They identify late retries. */
  readonly receipts: readonly Receipt[];
}

/** A client's put or delete, before it has a dot. */
export interface SiblingWrite {
  readonly request: string;
  /** What the client had read. The write replaces exactly these dots. */
  readonly context: VersionVector;
  /** Undefined for a delete. */
  readonly value: Uint8Array | undefined;
  readonly ttlMs: number | undefined;
  /** Overrides `ttlMs`. */
  readonly expiresAtMs?: number | undefined;
}

/**
 * The number of receipts that a set keeps. It is part of the format: replicas that kept different
 * numbers would never have equal bytes.
 */
export const RECEIPTS_KEPT = 32;

/**
 * A dot whose counter is at least this is **timely**: its owner would have refused it once the next
 * owner had been asked. Of a put's dots, the newest timely one is therefore what its writer was told.
 * Stored sets also have dots without that mark.
 */
export const TIMELY_LOGICAL = 0x8000;

export const EMPTY_SET: SiblingSet = { clock: [], values: [], receipts: [] };

/** Whether the clock includes the dot. */
export function covers(clock: VersionVector, dot: Version): boolean {
  return clock.some((entry) => compareWriters(entry, dot) === 0 && compareStamps(entry, dot) >= 0);
}

/**
 * Merges two sets, keeping each value that the other side has too or has never seen. Commutative,
 * associative and idempotent.
 */
export function mergeSets(a: SiblingSet, b: SiblingSet): SiblingSet {
  const values = [
    ...a.values.filter(({ dot }) => !covers(b.clock, dot) || hasDot(b.values, dot)),
    ...b.values.filter(({ dot }) => !covers(a.clock, dot)),
  ];
  return {
    clock: vectorOf([...a.clock, ...b.clock]),
    values: values.sort(byDot),
    receipts: latest([...a.receipts, ...b.receipts]),
  };
}

/**
 * Merges two sets for storage. It also drops the remaining copies of a retried put that was
 * replaced, which would otherwise outlive the receipt that hides them. Like a sweep, this removes
 * only covered dots, so replicas still converge.
 */
export function reconcileSets(a: SiblingSet, b: SiblingSet): SiblingSet {
  const { clock, values, receipts } = mergeSets(a, b);
  const known = [...a.receipts, ...b.receipts, ...a.values, ...b.values];
  return { clock, values: withoutReplacedRetries(values, known), receipts };
}

/**
 * Applies a write under a new dot. The set must include every earlier dot that the same writer
 * gave to this key, because the new dot covers them. A delete takes a dot too, which dates it for
 * the purge watermark. The write's TTL counts from `fromMs`.
 */
export function applyWrite(
  set: SiblingSet,
  write: SiblingWrite & { readonly fromMs?: number },
  dot: Version,
): SiblingSet {
  const { request, context, value, ttlMs, fromMs = dot.ms } = write;
  const clock = vectorOf([...set.clock, ...context, dot]);
  const unseen = set.values.filter((one) => !covers(context, one.dot));
  const values = withoutReplacedRetries(unseen, [...set.receipts, ...set.values]);
  if (value === undefined) return { clock, values, receipts: set.receipts };
  const expiresAtMs = write.expiresAtMs ?? expiryOf(ttlMs, fromMs);
  return {
    clock,
    values: [...values, { dot, request, expiresAtMs, value }].sort(byDot),
    receipts: latest([...set.receipts, { dot, request }]),
  };
}

/** Returns the dot under which readers see a put, if the set has applied it and still remembers it. */
export function dotOfRequest(set: SiblingSet, request: string): Version | undefined {
  const isCopy = (one: Receipt): boolean => one.request === request;
  const copies = (set.values.some(isCopy) ? set.values : set.receipts).filter(isCopy);
  return (copies.findLast(isTimely) ?? copies[0])?.dot;
}

/** Drops expired values. The clock still covers their dots, so no merge restores them. */
export function withoutExpired(set: SiblingSet, nowMs: number): SiblingSet {
  const { clock, values, receipts } = set;
  return { clock, values: values.filter((one) => !isExpired(one, nowMs)), receipts };
}

/**
 * Returns the values that a reader sees, oldest first. A put that was retried on another owner has
 * several dots. It appears once, under the newest timely one, or else the oldest. It does
 * not appear at all when any of its dots was replaced or has expired.
 */
export function visibleValues(set: SiblingSet, nowMs: number, formerMs = 0): readonly Sibling[] {
  const live = set.values.filter(
    (one) => !isExpired(one, nowMs) && !expiredFormerly(one.dot, one.expiresAtMs, formerMs),
  );
  const byRequest = new Map<string, Sibling>();
  for (const one of withoutReplacedRetries(live, [...set.receipts, ...set.values])) {
    const older = byRequest.get(one.request);
    if (older !== undefined && !isTimely(one)) continue;
    byRequest.delete(one.request);
    // The older copy expires first, and ends both.
    byRequest.set(one.request, older === undefined ? one : { ...older, dot: one.dot });
  }
  return [...byRequest.values()];
}

/** Counts the distinct writers of some dots. */
export function countWriters(dots: readonly Version[]): number {
  return vectorOf([...dots]).length;
}

/**
 * Drops each value whose request also has a known dot that is no longer among the values. A put
 * that was retried on another owner has several dots, and replacing one must replace them all.
 */
function withoutReplacedRetries(
  values: readonly Sibling[],
  known: readonly Receipt[],
): readonly Sibling[] {
  const gone = known.filter(({ dot }) => !hasDot(values, dot));
  const replaced = new Set(gone.map(({ request }) => request));
  return values.filter(({ request }) => !replaced.has(request));
}

function isTimely({ dot }: Receipt): boolean {
  return dot.logical >= TIMELY_LOGICAL;
}

function isExpired({ expiresAtMs }: Sibling, nowMs: number): boolean {
  return expiresAtMs !== undefined && expiresAtMs <= nowMs;
}

function hasDot(items: readonly Receipt[], dot: Version): boolean {
  return items.some((item) => compareVersions(item.dot, dot) === 0);
}

/** Reduces dots to a version vector: the latest dot of each writer. Sorts its argument. */
function vectorOf(dots: Version[]): VersionVector {
  return dots
    .sort((a, b) => compareWriters(a, b) || compareStamps(b, a))
    .filter((dot, i) => i === 0 || compareWriters(dots[i - 1]!, dot) !== 0);
}

/** Returns the newest `RECEIPTS_KEPT` distinct receipts, oldest first. Sorts its argument. */
function latest(receipts: Receipt[]): readonly Receipt[] {
  return receipts
    .sort(byDot)
    .filter((receipt, i) => i === 0 || byDot(receipts[i - 1]!, receipt) !== 0)
    .slice(-RECEIPTS_KEPT);
}

function byDot(a: Receipt, b: Receipt): number {
  return compareVersions(a.dot, b.dot);
}

function compareWriters(a: Version, b: Version): number {
  return a.writerHi - b.writerHi || a.writerLo - b.writerLo;
}
