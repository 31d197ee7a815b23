import { KvError } from '../../core/errors.js';
import type { ClientResult, Sibling, TransactRequest } from '../../core/operations.js';
import {
  COMPARISONS,
  firstKeyOf,
  parseCounter,
  type Condition,
  type TransactionWrite,
} from '../../core/transaction.js';
import type { Version } from '../../core/version/version.js';
import {
  Transaction,
  type Condition as ConditionMessage,
  type SerialResult,
  type Siblings,
  type Write,
} from '../../generated/kv/v1/kv.js';
import { shortened } from '../../stdx/nearest.js';
import { keptBytes } from '../../stdx/transient-bytes.js';
import { BadFrame } from './bad-frame.js';
import { ProtoReader } from './proto-reader.js';
import { versionFromBytes, versionToBytes } from './version-bytes.js';

type Read = Extract<ClientResult, { readonly kind: 'read' }>;
type Written = Extract<ClientResult, { readonly kind: 'written' }>;
type TransactFields = Pick<TransactRequest, 'key' | 'conditions' | 'writes' | 'id' | 'isRetry'>;

const EMPTY = new Uint8Array(0);

/** Encodes the Transaction message of a session operation. */
export function encodeTransaction({
  conditions,
  writes,
  id,
  isRetry,
}: TransactRequest): Uint8Array {
  return Transaction.encode({
    conditions: conditions.map((one) => ({
      key: one.key,
      kind: one.kind === 'number' ? one.comparison : one.kind,
      version: one.kind === 'version' ? versionToBytes(one.version) : EMPTY,
      value: one.kind === 'value' ? one.value : EMPTY,
      operand: one.kind === 'number' ? String(one.operand) : '',
    })),
    writes: writes.map((one) => ({
      key: one.key,
      kind: one.kind,
      value: one.kind === 'put' ? one.value : EMPTY,
      amount: one.kind === 'add' ? String(one.amount) : '',
      ttlMs: one.kind === 'delete' ? undefined : one.ttlMs,
    })),
    id,
    retry: isRetry,
  }).finish();
}

/** Decodes the Transaction message of a session operation. @throws BadFrame if it is malformed */
export function decodeTransaction(bytes: Uint8Array): TransactFields {
  // Bound the number of fields first, because the generated decoder allocates an object for each.
  const reader = new ProtoReader(bytes);
  for (let tag = reader.frameTag(); tag !== 0; tag = reader.frameTag()) reader.skip(tag);
  try {
    return transactionFromMessage(Transaction.decode(bytes));
  } catch (cause) {
    throw new BadFrame('a malformed transaction', { cause });
  }
}

/** Parses a transaction. @throws KvError KV_USAGE for an invalid kind, number or version */
export function transactionFromMessage(message: Transaction | undefined): TransactFields {
  const conditions = message?.conditions.map(conditionOf) ?? [];
  const writes = message?.writes.map(writeOf) ?? [];
  return {
    key: firstKeyOf({ conditions, writes }),
    conditions,
    writes,
    id: message?.id,
    ...(message?.retry === true ? { isRetry: true } : {}),
  };
}

function conditionOf({ key, kind, version, value, operand }: ConditionMessage): Condition {
  if (kind === 'absent' || kind === 'present') return { kind, key };
  if (kind === 'version') return { kind, key, version: versionOf(version) };
  if (kind === 'value') return { kind, key, value };
  const comparison = COMPARISONS.find((one) => one === kind);
  if (comparison !== undefined)
    return { kind: 'number', key, comparison, operand: integerOf(operand) };
  throw invalid(
    kind,
    `a kind of condition: use absent present version value ${COMPARISONS.join(' ')}`,
  );
}

function writeOf({ key, kind, value, amount, ttlMs }: Write): TransactionWrite {
  if (kind === 'put') return { kind, key, value, ttlMs };
  if (kind === 'delete') return { kind, key };
  if (kind === 'add') return { kind, key, amount: integerOf(amount), ttlMs };
  throw invalid(kind, 'a kind of write: use put, delete or add');
}

function integerOf(text: string): bigint {
  const number = parseCounter(text);
  if (number !== undefined) return number;
  throw invalid(text, 'a decimal 64-bit integer');
}

function versionOf(bytes: Uint8Array): Version {
  const version = versionFromBytes(bytes);
  if (version !== undefined) return version;
  throw new KvError('KV_USAGE', `a version must be 16 bytes, not ${bytes.length}`);
}

function invalid(text: string, wanted: string): KvError {
  return new KvError('KV_USAGE', `${JSON.stringify(shortened(text))} is not ${wanted}`);
}

/** Returns the `serial` part of a write result, or undefined if it would be empty. */
export function serialToMessage({
  sums,
  repeated = false,
  idExpiresAtMs,
}: Written): SerialResult | undefined {
  if ((sums?.length ?? 0) === 0 && !repeated && idExpiresAtMs === undefined) return undefined;
  return { sums: sums?.map(String) ?? [], repeated, idExpiresAtMs };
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
