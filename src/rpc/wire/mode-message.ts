import { appendedKeys } from '../../core/append.js';
import { badUsage, KvError } from '../../core/errors.js';
import type {
  ClientRequest,
  ClientResult,
  Sibling,
  SnapshotRequest,
  TransactRequest,
} from '../../core/operations.js';
import { byKey, rangeOfFilter, type RangeCondition } from '../../core/range-condition.js';
import { partitionOf } from '../../core/ring/token.js';
import { checkedFilter } from '../../core/scan/scan-filter.js';
import type { PartitionSnapshot } from '../../core/snapshot.js';
import {
  COMPARISONS,
  firstKeyOf,
  parseCounter,
  TRANSACTION_FIELDS_MAX,
  type Condition,
  type TransactionWrite,
} from '../../core/transaction.js';
import type { Lifetime } from '../../core/version/time-to-live.js';
import type { Version } from '../../core/version/version.js';
import {
  Snapshot,
  SnapshotQuery,
  Transaction,
  type Condition as ConditionMessage,
  type KeyRange,
  type SerialResult,
  type Siblings,
  type Write,
  type WriteResponse,
} from '../../generated/kv/v1/kv.js';
import { assert } from '../../stdx/assert.js';
import { boundedText, shortened } from '../../stdx/nearest.js';
import { keptBytes } from '../../stdx/transient-bytes.js';
import { BadFrame } from './bad-frame.js';
import { errorFromMessage, errorToMessage } from './error-message.js';
import type { FieldBudget } from './field-budget.js';
import { ProtoReader } from './proto-reader.js';
import { versionFromBytes, versionToBytes } from './version-bytes.js';

type Read = Extract<ClientResult, { readonly kind: 'read' }>;
type Written = Extract<ClientResult, { readonly kind: 'written' }>;
type TransactFields = Pick<
  TransactRequest,
  'key' | 'conditions' | 'writes' | 'id' | 'isRetry' | 'anchorKey' | 'turn' | 'isOptimistic'
>;

const EMPTY = new Uint8Array(0);

/** Encodes the Transaction message of a session operation. */
export function encodeTransaction({
  conditions,
  writes,
  id,
  isRetry,
  anchorKey,
  turn,
  isOptimistic,
}: Pick<TransactFields, 'conditions' | 'writes'> & Partial<TransactFields>): Uint8Array {
  return Transaction.encode({
    conditions: conditions.map(conditionToMessage),
    writes: writes.map((one) => ({
      key: one.key,
      kind: one.kind,
      value: 'value' in one ? one.value : EMPTY,
      amount: one.kind === 'add' ? String(one.amount) : '',
      ttlMs: one.kind === 'delete' ? undefined : one.ttlMs,
      expiresAtMs: 'value' in one && one.expiresAtMs !== 'never' ? one.expiresAtMs : undefined,
      neverExpires: ('value' in one && one.expiresAtMs === 'never') || undefined,
      strict: one.kind === 'add' ? one.isStrict : undefined,
      originMs: one.originMs,
    })),
    id,
    retry: isRetry,
    idKey: anchorKey,
    turn: turn && versionToBytes(turn),
    optimistic: isOptimistic,
  }).finish();
}

function conditionToMessage(one: Condition): ConditionMessage {
  const { key } = one;
  if (one.kind === 'absent' && one.tombstone !== undefined) {
    const version = one.tombstone === 'none' ? EMPTY : versionToBytes(one.tombstone);
    return { key, kind: 'still-absent', version, value: EMPTY, operand: '' };
  }
  return {
    key,
    kind: one.kind === 'number' ? one.comparison : one.kind,
    version: one.kind === 'version' ? versionToBytes(one.version) : EMPTY,
    value: one.kind === 'value' ? one.value : EMPTY,
    operand: one.kind === 'number' ? String(one.operand) : '',
    originUntilMs: one.kind === 'version' ? one.originUntilMs : undefined,
    range: one.kind === 'range' ? rangeToMessage(one) : undefined,
  };
}

function rangeToMessage({ from, to, keys }: RangeCondition): KeyRange {
  return {
    prefix: EMPTY,
    from,
    to,
    keys: keys.map(({ key, version }) => ({ key, version: versionToBytes(version) })),
  };
}

/** Decodes the Transaction message of a session operation. @throws BadFrame if it is malformed */
export function decodeTransaction(bytes: Uint8Array, budget?: FieldBudget): TransactFields {
  return bounded(bytes, 'transaction', () =>
    transactionFromMessage(Transaction.decode(budget?.readerOf(bytes) ?? bytes)),
  );
}

/** The most characters in the error of one key. */
export const KEY_ERROR_LENGTH = 240;

export function encodeSnapshotQuery(request: SnapshotRequest): Uint8Array {
  const { keys, keysOnly, turn, token, allowsFailures } = request;
  return SnapshotQuery.encode({
    keys: [...keys],
    keysOnly,
    turn: turn && versionToBytes(turn.age),
    holdMs: turn?.holdMs,
    reservedKeys: turn?.reserved,
    token,
    allowsFailures,
  }).finish();
}

/** @throws BadFrame if it is malformed */
export function decodeSnapshotQuery(
  bytes: Uint8Array,
  budget?: FieldBudget,
): Pick<SnapshotRequest, 'key' | 'keys' | 'keysOnly' | 'turn' | 'token' | 'allowsFailures'> {
  const {
    keys,
    keysOnly,
    turn,
    holdMs = 0,
    reservedKeys,
    token,
    allowsFailures,
  } = bounded(bytes, 'snapshot', () => SnapshotQuery.decode(budget?.readerOf(bytes) ?? bytes));
  const age = turn && versionFromBytes(turn);
  return {
    key: keys[0] ?? EMPTY,
    keys,
    keysOnly,
    ...(token === undefined ? {} : { token }),
    ...(allowsFailures === true && { allowsFailures }),
    ...(age && { turn: { age, holdMs, reserved: reservedKeys || undefined } }),
  };
}

export function encodeSnapshot(snapshot: PartitionSnapshot): Uint8Array {
  return Snapshot.encode(snapshotToMessage(snapshot)).finish();
}

/** A key's error has only its code and message, because thousands of keys may have one. */
export function snapshotToMessage({
  nowMs,
  defaultTtlMs,
  purgedUntilMs,
  entries,
}: PartitionSnapshot): Snapshot {
  return {
    nowMs,
    defaultTtlMs,
    purgedUntilMs,
    entries: entries.map(({ found, value, version, expiresAtMs, error }) => ({
      found,
      value,
      version: versionToBytes(version),
      expiresAtMs,
      error:
        error &&
        errorToMessage(new KvError(error.code, boundedText(error.message, KEY_ERROR_LENGTH))),
    })),
  };
}

/** @throws BadFrame if it is malformed */
export function decodeSnapshot(bytes: Uint8Array): PartitionSnapshot {
  const { nowMs, defaultTtlMs, purgedUntilMs, entries } = bounded(bytes, 'snapshot', () =>
    Snapshot.decode(bytes),
  );
  return {
    nowMs,
    defaultTtlMs,
    purgedUntilMs,
    entries: entries.map(({ found, value, version, expiresAtMs, error }) => ({
      found,
      value: value && keptBytes(value),
      version: versionFromBytes(version),
      expiresAtMs,
      ...(error && { error: errorFromMessage(error) }),
    })),
  };
}

/** Bounds the number of fields first, because a generated decoder allocates an object for each. */
function bounded<T>(bytes: Uint8Array, name: string, decode: () => T): T {
  const reader = new ProtoReader(bytes);
  for (let count = 1; reader.tag() !== 0; count += 1) {
    if (count > TRANSACTION_FIELDS_MAX)
      throw new BadFrame(`a ${name} with more than ${TRANSACTION_FIELDS_MAX} fields`);
    reader.skip();
  }
  try {
    return decode();
  } catch (cause) {
    throw new BadFrame(`a malformed ${name}`, { cause });
  }
}

/** Adds an absolute expiry to a put, if its message has one. @throws KvError KV_USAGE for two */
export function withExpiry<const T extends Lifetime>(
  put: T,
  { expiresAtMs, neverExpires }: Pick<Write, 'expiresAtMs' | 'neverExpires'>,
): T {
  if (neverExpires !== true) return expiresAtMs === undefined ? put : { expiresAtMs, ...put };
  if (expiresAtMs === undefined) return { expiresAtMs: 'never', ...put };
  throw badUsage('a put has both expires_at_ms and never_expires: use only one');
}

/** Parses a transaction. @throws KvError KV_USAGE for an invalid kind, field, number or version */
export function transactionFromMessage(message: Transaction | undefined): TransactFields {
  const conditions = message?.conditions.map(checkedCondition) ?? [];
  const writes = message?.writes.map(checkedWrite) ?? [];
  const { idKey: anchorKey, turn } = message ?? {};
  return {
    key: firstKeyOf({ conditions, writes, anchorKey }),
    conditions,
    writes,
    id: message?.id,
    ...(message?.retry === true ? { isRetry: true } : {}),
    ...(anchorKey && { anchorKey }),
    ...(turn && { turn: versionOf(turn) }),
    ...(message?.optimistic === true ? { isOptimistic: true } : {}),
  };
}

/** Refuses a field that its kind does not use, because the sender expects it to have an effect. */
function refuseUnused(kind: string, isUnused: Readonly<Record<string, boolean>>): void {
  for (const field of Object.keys(isUnused))
    if (isUnused[field] === true)
      throw badUsage(
        `the kind ${JSON.stringify(kind)} takes no ${field}: leave it out, or change the kind`,
      );
}

function checkedCondition(message: ConditionMessage): Condition {
  const condition = conditionOf(message);
  const { kind, version, value, operand, originUntilMs } = message;
  refuseUnused(kind, {
    version: version.length > 0 && kind !== 'version' && kind !== 'still-absent',
    value: value.length > 0 && kind !== 'value',
    operand: operand !== '' && condition.kind !== 'number',
    origin_until_ms: originUntilMs !== undefined && kind !== 'version',
    range: message.range !== undefined && kind !== 'range',
  });
  return condition;
}

function conditionOf(message: ConditionMessage): Condition {
  const { key, kind, version, value, operand, originUntilMs } = message;
  if (kind === 'absent' || kind === 'present') return { kind, key };
  if (kind === 'version' && originUntilMs !== undefined)
    return { kind, key, version: versionOf(version), originUntilMs };
  if (kind === 'version') return { kind, key, version: versionOf(version) };
  if (kind === 'still-absent')
    return { kind: 'absent', key, tombstone: version.length === 0 ? 'none' : versionOf(version) };
  if (kind === 'value') return { kind, key, value };
  if (kind === 'range') return rangeOf(key, message.range);
  const comparison = COMPARISONS.find((one) => one === kind);
  if (comparison !== undefined)
    return { kind: 'number', key, comparison, operand: integerOf(operand) };
  throw invalid(
    kind,
    `a kind of condition: use absent present version value range ${COMPARISONS.join(' ')}`,
  );
}

function rangeOf(key: Uint8Array, range: KeyRange | undefined): RangeCondition {
  const { prefix = EMPTY, from = EMPTY, to = EMPTY, keys = [] } = range ?? {};
  const filter = { tag: partitionOf(key), prefix, from, to };
  const bounds = prefix.length === 0 ? filter : rangeOfFilter(checkedFilter(filter));
  const listed = keys.map((one) => ({ key: one.key, version: versionOf(one.version) }));
  return { kind: 'range', key, from: bounds.from, to: bounds.to, keys: listed.sort(byKey) };
}

function checkedWrite(message: Write): TransactionWrite {
  const write = writeOf(message);
  const { kind, value, amount, ttlMs, expiresAtMs, neverExpires, strict, originMs } = message;
  const hasValue = 'value' in write;
  refuseUnused(kind, {
    value: value.length > 0 && !hasValue,
    amount: amount !== '' && kind !== 'add',
    ttl_ms: ttlMs !== undefined && kind === 'delete',
    expires_at_ms: expiresAtMs !== undefined && !hasValue,
    never_expires: neverExpires === true && !hasValue,
    strict: strict === true && kind !== 'add',
    origin_ms: originMs !== undefined && kind !== 'put',
  });
  return originMs === undefined ? write : { originMs, ...write };
}

function writeOf(message: Write): TransactionWrite {
  const { key, kind, value, amount, ttlMs, strict } = message;
  if (kind === 'put' || kind === 'append') return withExpiry({ kind, key, value, ttlMs }, message);
  if (kind === 'delete') return { kind, key };
  if (kind === 'add') {
    const add = { kind, key, amount: integerOf(amount), ttlMs } as const;
    return strict === true ? { isStrict: true, ...add } : add;
  }
  throw invalid(kind, 'a kind of write: use put, delete, add or append');
}

function integerOf(text: string): bigint {
  const number = parseCounter(text);
  if (number !== undefined) return number;
  throw invalid(text, 'a decimal 64-bit integer');
}

/** @throws KvError KV_USAGE */
export function versionOf(bytes: Uint8Array): Version {
  const version = versionFromBytes(bytes);
  if (version !== undefined) return version;
  throw badUsage(`a version must be 16 bytes, not ${bytes.length}`);
}

function invalid(text: string, wanted: string): KvError {
  return badUsage(`${JSON.stringify(shortened(text))} is not ${wanted}`);
}

/** Returns the response to a unary write. */
export function writeResponse(result: ClientResult, request: ClientRequest): WriteResponse {
  assert(result.kind === 'written', 'a write returns a write result');
  const { version, acks, coordinator, tookMs, warnings, trace } = result;
  const appended = request.kind === 'transact' ? appendedKeys(request.writes, version) : undefined;
  return {
    version: versionToBytes(version),
    acks,
    coordinator,
    tookMs,
    warnings,
    warningCodes: result.warningCodes ?? [],
    trace,
    context: result.context,
    serial: serialToMessage(result, appended),
    overwrittenBy: result.overwrittenBy && versionToBytes(result.overwrittenBy),
  };
}

/** Returns the `serial` part of a write result, or undefined if it would be empty. */
export function serialToMessage(
  { sums, repeated = false, idExpiresAtMs }: Written,
  appended?: Uint8Array[],
): SerialResult | undefined {
  const count = (sums?.length ?? 0) + (appended?.length ?? 0);
  if (count === 0 && !repeated && idExpiresAtMs === undefined) return undefined;
  return {
    sums: sums?.map(String) ?? [],
    repeated,
    idExpiresAtMs,
    appendedKeys: appended ?? [],
  };
}

/** Adds the `serial` part to a write result. @throws KvError if it is malformed */
export function withSerial(
  result: Written,
  { sums, repeated, idExpiresAtMs }: SerialResult,
): Written {
  return { sums: sums.map(integerOf), repeated, idExpiresAtMs, ...result };
}

/** Returns the `siblings` part of a read result. The newest value travels in the result itself. */
export function siblingsToMessage({ siblings }: Pick<Read, 'siblings'>): Siblings | undefined {
  if (siblings === undefined) return undefined;
  const older = siblings.slice(0, -1);
  return {
    older: older.map(({ value, version, expiresAtMs }) => ({
      value,
      version: versionToBytes(version),
      expiresAtMs,
    })),
  };
}

/** Adds the `siblings` part to a read result. @throws KvError if it is malformed */
export function withSiblings(result: Read, { older }: Siblings): Read {
  const siblings = older.map((one): Sibling => ({
    value: keptBytes(one.value),
    version: versionOf(one.version),
    expiresAtMs: one.expiresAtMs,
  }));
  const { value, version, expiresAtMs } = result;
  if (value !== undefined && version !== undefined) siblings.push({ value, version, expiresAtMs });
  return { siblings, ...result };
}
