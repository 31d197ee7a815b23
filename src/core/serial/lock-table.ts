import { compareBytes, equalBytes, utf8Decode, utf8Encode } from '../../stdx/bytes.js';
import { appendedKey } from '../append.js';
import { FieldReader, FieldWriter, MalformedFields } from '../fields.js';
import type { NodeId } from '../metadata/cluster-metadata.js';
import { afterPrefix, type KeyRange } from '../range-condition.js';
import { compareVersions, type Version } from '../version/version.js';
import {
  readEntries,
  readReceipts,
  writeEntries,
  writeReceipts,
  type KeyValue,
} from './entry-fields.js';
import { readReceipt, writeReceipt, type Receipt } from './receipt.js';
import { keptAgeOf } from './turn-age.js';

/** The unfinished transactions of one partition. Every proposal carries all of it, encoded. */
export interface LockTable {
  readonly intents: readonly Intent[];
  readonly outcomes: readonly AttemptOutcome[];
}

/** One run of a call by one coordinator. */
export interface Attempt {
  readonly attempt: Version;
  /** The same in all attempts of a call. In a conflict, the lower age wins. In a reservation, it names the turn. */
  readonly age: Version;
}

/** Who holds an intent, and how it can be ended. */
export interface Holder extends Attempt {
  /** Once the intent has been held for so long, a waiter aborts its attempt. */
  readonly holdMs: number;
  readonly coordinator: NodeId;
  /** The partition that commits. Undefined for a reservation, which anybody may drop. */
  readonly decider: Uint8Array | undefined;
}

/** Locks an attempt's keys in one partition, and holds its writes. */
export interface Intent extends Holder {
  /** The version of the step that stored it. */
  readonly version: Version;
  /** The call's id, which the intent locks in the anchor. */
  readonly id: Uint8Array | undefined;
  /** Set in a loan: the ids that it locks. A loan's writes only lock their keys. */
  readonly loanIds?: readonly Uint8Array[] | undefined;
  /** A reservation of keys that its turn will only test. */
  readonly isShared?: boolean | undefined;
  readonly reads: readonly Uint8Array[];
  readonly ranges?: readonly Bounds[] | undefined;
  readonly writes: readonly FinalWrite[];
  readonly report: Report;
}

export type Bounds = Pick<KeyRange, 'from' | 'to'>;

/** A write whose sum and expiry are computed. A delete has no value. */
export interface FinalWrite {
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
  readonly expiresAtMs: number | undefined;
  /** The expiry is a time to live from the start of the attempt, so the outcome's delay is added. */
  readonly hasTtl: boolean;
  readonly originMs: number | undefined;
  /** The key is a prefix, which the commit's version completes. */
  readonly isAppend?: true | undefined;
}

/** What some partitions found. A rank is a position in a transaction's conditions and then writes. */
export interface Report {
  readonly sums: readonly { readonly rank: number; readonly sum: bigint }[];
  /** The refusal with the lowest rank, encoded like the result in a receipt. */
  readonly refusal: { readonly rank: number; readonly result: Uint8Array } | undefined;
  /** The earliest expiry among the values that were read. */
  readonly validUntilMs: number | undefined;
}

/** Names one intent of an attempt. A late duplicate of its step stores another version. */
export interface IntentName {
  readonly partition: Uint8Array;
  readonly version: Version;
  /** Set for a loan. */
  readonly changes?: LoanChanges | undefined;
}

/** What a batch has written in a borrowed partition. The records are encoded. */
export interface LoanChanges {
  readonly records: readonly KeyValue[];
  readonly receipts: readonly Receipt[];
}

/** How an attempt ended. The decider keeps it until the intents that it names are gone. */
export interface AttemptOutcome {
  readonly attempt: Version;
  /** The version of all the transaction's records. */
  readonly version: Version;
  readonly isApplied: boolean;
  /** The time from the start of the attempt to its commit. */
  readonly delayMs: number;
  /** The call's receipt, unless the decider is the anchor. */
  readonly receipt: Receipt | undefined;
  readonly intents: readonly IntentName[];
}

const FORMAT = 1;
/** The flags of an intent. */
const INTENT = { hasId: 1, hasRanges: 2, isLoan: 4, isShared: 8 } as const;
/** The flags of a write. It has at most one of the first two. */
const WRITE = { hasExpiry: 1, hasTtl: 2, isAppend: 4 } as const;
/** The flags of an outcome. */
const OUTCOME = { isApplied: 1, hasDelay: 2, hasChanges: 4 } as const;
const EMPTY: LockTable = { intents: [], outcomes: [] };
const decoded = new WeakMap<Uint8Array, LockTable>();

/** Returns undefined for an empty lock table. */
export function encodeLockTable(lockTable: LockTable): Uint8Array | undefined {
  const { intents, outcomes } = lockTable;
  if (intents.length + outcomes.length === 0) return undefined;
  const fields = new FieldWriter().u8(FORMAT);
  fields.list(intents, (one) => writeIntent(fields, one));
  const bytes = fields.list(outcomes, (one) => writeOutcome(fields, one)).copy();
  decoded.set(bytes, lockTable);
  return bytes;
}

/** @throws MalformedFields */
export function decodeLockTable(bytes: Uint8Array | undefined): LockTable {
  if (bytes === undefined) return EMPTY;
  let lockTable = decoded.get(bytes);
  if (lockTable !== undefined) return lockTable;
  const fields = new FieldReader(bytes);
  if (fields.u8() !== FORMAT) throw new MalformedFields('an unknown format of a lock table');
  lockTable = {
    intents: fields.list(() => readIntent(fields)),
    outcomes: fields.list(() => readOutcome(fields)),
  };
  decoded.set(bytes, lockTable);
  return lockTable;
}

/**
 * Returns the time of the oldest thing that a vote leaves unfinished: its proposal if that is `open`,
 * or an intent that is no reservation.
 */
export function unfinishedMsOf(
  lockTable: Uint8Array | undefined,
  open?: Version,
): number | undefined {
  let oldestMs = open?.ms;
  for (const { decider, version } of decodeLockTable(lockTable).intents)
    if (decider !== undefined) oldestMs = Math.min(version.ms, oldestMs ?? Infinity);
  return oldestMs;
}

/** Whether two intents are the same one. */
export function isSameIntent(a: Intent, b: Intent | undefined): boolean {
  return b !== undefined && compareVersions(a.version, b.version) === 0;
}

/** Orders attempts by who wins a conflict. Those of one call have the same age, so the earlier one wins. */
export function compareAttempts(a: Attempt, b: Attempt): number {
  return compareVersions(ageOf(a), ageOf(b)) || compareVersions(a.attempt, b.attempt);
}

/** A client names its first turn, so that reservation is as old as its attempt, which a node has named. */
export function ageOf(one: Attempt | Holder): Version {
  const isReservation = 'decider' in one && one.decider === undefined;
  return isReservation ? (keptAgeOf(one.age) ?? one.attempt) : one.age;
}

/** A key that an intent writes. For an append, it is the lowest that the commit can assign. */
export interface PendingWrite {
  readonly key: Uint8Array;
  /** Set for an append: its key is below this one, and as long as `key`. */
  readonly to: Uint8Array | undefined;
  /** That of the intent. */
  readonly version: Version;
}

/** A commit has a higher version than its intents, so it appends above an intent's own version. */
export function pendingWriteOf(
  { key, isAppend }: Pick<FinalWrite, 'key' | 'isAppend'>,
  version: Version,
): PendingWrite {
  if (isAppend === undefined) return { key, to: undefined, version };
  return { key: appendedKey(key, version, 0), to: afterPrefix(key), version };
}

export function pendingWrites(bytes: Uint8Array | undefined): readonly PendingWrite[] {
  return decodeLockTable(bytes).intents.flatMap(({ writes, version }) =>
    writes.map((write) => pendingWriteOf(write, version)),
  );
}

/** Whether an intent writes the key, which may therefore already have another value. */
export function isPending(bytes: Uint8Array | undefined, key: Uint8Array): boolean {
  return bytes !== undefined && pendingWrites(bytes).some((write) => coversKey(write, key));
}

/** Whether a pending write may be one of this key. */
export function coversKey({ key: from, to }: PendingWrite, key: Uint8Array): boolean {
  if (to === undefined) return equalBytes(from, key);
  return from.length === key.length && compareBytes(from, key) <= 0 && compareBytes(key, to) < 0;
}

export function writeHolder(fields: FieldWriter, holder: Holder): FieldWriter {
  fields.version(holder.attempt).version(holder.age).u32(holder.holdMs);
  fields.bytes(utf8Encode(holder.coordinator));
  return fields.optional(holder.decider, (one) => fields.bytes(one));
}

export function readHolder(fields: FieldReader): Holder {
  return {
    attempt: fields.version(),
    age: fields.version(),
    holdMs: fields.u32(),
    coordinator: utf8Decode(fields.bytes()),
    decider: fields.optional(() => fields.bytes()),
  };
}

function writeIntent(fields: FieldWriter, intent: Intent): FieldWriter {
  const bytes = (one: Uint8Array): FieldWriter => fields.bytes(one);
  const { id, ranges, loanIds } = intent;
  const flags =
    (id ? INTENT.hasId : 0) +
    (ranges ? INTENT.hasRanges : 0) +
    (loanIds ? INTENT.isLoan : 0) +
    (intent.isShared === true ? INTENT.isShared : 0);
  writeHolder(fields, intent).version(intent.version).u8(flags);
  if (id) fields.bytes(id);
  if (ranges) fields.list(ranges, ({ from, to }) => fields.bytes(from).bytes(to));
  if (loanIds) fields.list(loanIds, bytes);
  fields.list(intent.reads, bytes).list(intent.writes, (one) => writeFinalWrite(fields, one));
  return writeReport(fields, intent.report);
}

function readIntent(fields: FieldReader): Intent {
  const bytes = (): Uint8Array => fields.bytes();
  const holder = readHolder(fields);
  const version = fields.version();
  const flags = fields.u8();
  const bounds = (): Bounds => ({ from: bytes(), to: bytes() });
  return Object.assign(holder, {
    version,
    id: flags & INTENT.hasId ? bytes() : undefined,
    ranges: flags & INTENT.hasRanges ? fields.list(bounds) : undefined,
    isShared: flags & INTENT.isShared ? true : undefined,
    loanIds: flags & INTENT.isLoan ? fields.list(bytes) : undefined,
    reads: fields.list(bytes),
    writes: fields.list(() => readFinalWrite(fields)),
    report: readReport(fields),
  });
}

function writeFinalWrite(fields: FieldWriter, write: FinalWrite): FieldWriter {
  const { key, value, expiresAtMs, hasTtl, originMs } = write;
  fields.bytes(key).optional(value, (one) => fields.bytes(one));
  const flags = write.isAppend ? WRITE.isAppend : 0;
  if (expiresAtMs === undefined) fields.u8(flags);
  else fields.u8(flags + (hasTtl ? WRITE.hasTtl : WRITE.hasExpiry)).u48(expiresAtMs);
  return fields.optional(originMs, (ms) => fields.u48(ms));
}

function readFinalWrite(fields: FieldReader): FinalWrite {
  const key = fields.bytes();
  const value = fields.optional(() => fields.bytes());
  const flags = fields.u8();
  const expiresAtMs = flags & (WRITE.hasExpiry | WRITE.hasTtl) ? fields.u48() : undefined;
  const originMs = fields.optional(() => fields.u48());
  const isAppend = flags & WRITE.isAppend ? true : undefined;
  return { key, value, expiresAtMs, hasTtl: (flags & WRITE.hasTtl) !== 0, originMs, isAppend };
}

export function writeReport(fields: FieldWriter, report: Report): FieldWriter {
  return fields
    .list(report.sums, ({ rank, sum }) => fields.u16(rank).bytes(utf8Encode(`${sum}`)))
    .optional(report.refusal, ({ rank, result }) => fields.u16(rank).bytes(result))
    .optional(report.validUntilMs, (ms) => fields.u48(ms));
}

export function readReport(fields: FieldReader): Report {
  return {
    sums: fields.list(() => ({ rank: fields.u16(), sum: BigInt(utf8Decode(fields.bytes())) })),
    refusal: fields.optional(() => ({ rank: fields.u16(), result: fields.bytes() })),
    validUntilMs: fields.optional(() => fields.u48()),
  };
}

export function writeIntentNames(fields: FieldWriter, names: readonly IntentName[]): FieldWriter {
  return fields.list(names, ({ partition, version }) => fields.bytes(partition).version(version));
}

export function readIntentNames(fields: FieldReader): readonly IntentName[] {
  return fields.list(() => ({ partition: fields.bytes(), version: fields.version() }));
}

export function writeOutcome(fields: FieldWriter, outcome: AttemptOutcome): FieldWriter {
  const { attempt, version, isApplied, delayMs, intents } = outcome;
  const hasChanges = intents[0]?.changes !== undefined;
  const flags =
    (isApplied ? OUTCOME.isApplied : 0) +
    (delayMs > 0 ? OUTCOME.hasDelay : 0) +
    (hasChanges ? OUTCOME.hasChanges : 0);
  fields.version(attempt).version(version).u8(flags);
  if (delayMs > 0) fields.u48(delayMs);
  fields.optional(outcome.receipt, (one) => writeReceipt(fields.bytes(one.id), one));
  writeIntentNames(fields, intents);
  for (const { changes } of intents)
    if (changes) writeReceipts(writeEntries(fields, changes.records), changes.receipts);
  return fields;
}

export function readOutcome(fields: FieldReader): AttemptOutcome {
  const attempt = fields.version();
  const version = fields.version();
  const flags = fields.u8();
  const withChanges = ({ partition, version: own }: IntentName): IntentName => ({
    partition,
    version: own,
    changes: { records: readEntries(fields), receipts: readReceipts(fields) },
  });
  return {
    attempt,
    version,
    isApplied: (flags & OUTCOME.isApplied) !== 0,
    delayMs: (flags & OUTCOME.hasDelay) === 0 ? 0 : fields.u48(),
    receipt: fields.optional(() => readReceipt(fields, fields.bytes())),
    intents:
      flags & OUTCOME.hasChanges
        ? readIntentNames(fields).map(withChanges)
        : readIntentNames(fields),
  };
}
