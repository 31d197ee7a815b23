import { readU16be, readU32be, readU48be, writeU32be } from '../../stdx/bytes.js';
import { crc32c } from '../../stdx/crc32c.js';
import { transientBytes } from '../../stdx/transient-bytes.js';
import { FieldWriter, readFields, type FieldReader } from '../fields.js';
import type { SlotRun } from '../repair/slot-map.js';
import { SLOT_COUNT, SLOT_SIZE } from '../ring/token.js';
import type { Version } from '../version/version.js';
import { readReceipts, writeReceipts } from './entry-fields.js';
import { readProposal, writeProposal } from './proposal-fields.js';
import { readReceipt, writeReceipt } from './receipt.js';
import type { KeyValue, OpenProposal, Proposal, Receipt, Vote } from './serial-messages.js';

/** First byte of every key that holds Paxos state: `p`. */
export const STATE_PREFIX = 0x70;

/** The store range of all Paxos state. */
export const STATE_KEYS = {
  gte: Uint8Array.of(STATE_PREFIX),
  lt: Uint8Array.of(STATE_PREFIX + 1),
} as const;

/** The second byte of a state key. */
export const STATE_KIND = { head: 0, open: 1, receipt: 2, pending: 3 } as const;

/** The store range of all open proposals. */
export const OPEN_KEYS = {
  gte: Uint8Array.of(STATE_PREFIX, STATE_KIND.open),
  lt: Uint8Array.of(STATE_PREFIX, STATE_KIND.open + 1),
} as const;

/** The store range of the keys that mark the heads with a lock table. */
export const PENDING_KEYS = {
  gte: Uint8Array.of(STATE_PREFIX, STATE_KIND.pending),
  lt: Uint8Array.of(STATE_PREFIX, STATE_KIND.pending + 1),
} as const;

/** Whether a store key holds an open proposal. */
export function isOpenKey(key: Uint8Array): boolean {
  return key[0] === STATE_PREFIX && key[1] === STATE_KIND.open;
}

/** Whether a store key holds a receipt. */
export function isReceiptKey(key: Uint8Array): boolean {
  return key[0] === STATE_PREFIX && key[1] === STATE_KIND.receipt;
}

/** Returns the time of the id that ends a receipt's key, or undefined for a user's id. */
export function generatedIdMs(key: Uint8Array): number | undefined {
  const idAt = PARTITION_AT + readU16be(key, PARTITION_AT - 2);
  return key[idAt] === 0 ? readU48be(key, idAt + 1) : undefined;
}

const PARTITION_AT = 12;
const FORMAT = 1;
/** The format of a head with `keepsReceipts`. */
const KEEPING_FORMAT = 2;
/** Added to the format of a head with a lock table. */
const WITH_LOCK_TABLE = 2;
const CHECKSUM = 4;
const LENGTH = 4;
const NO_ID = new Uint8Array(0);

/** Identifies a partition. */
export interface PartitionId {
  readonly namespace: number;
  readonly partition: Uint8Array;
}

/** Identifies a partition in a store. */
export interface PartitionAddress extends PartitionId {
  readonly token: number;
}

/** The newest committed decision of a partition. Its values are in the records. */
export interface Head extends Vote {
  readonly receipts: readonly Receipt[];
  readonly written: readonly { readonly key: Uint8Array; readonly version: Version }[];
  /** The receipts of generated ids are stored only here. They get entries when the head is replaced. */
  readonly keepsReceipts?: boolean | undefined;
  readonly lockTable?: Uint8Array | undefined;
}

/** Encodes `p | kind u8 | namespace u32be | token u32be | length u16be | partition | id`. */
export function stateKey(
  kind: number,
  { namespace, token, partition }: PartitionAddress,
  id: Uint8Array = NO_ID,
): Uint8Array {
  const fields = keyStart(kind, namespace, token).u16(partition.length).raw(partition).raw(id);
  return fields.copyInto(transientBytes(fields.length));
}

/** The parts of a state key. `id` is empty except for a receipt. */
export interface StateKey extends PartitionAddress {
  readonly kind: number;
  readonly id: Uint8Array;
}

/** Reverses `stateKey`. Returns undefined for any other key. */
export function decodeStateKey(key: Uint8Array): StateKey | undefined {
  return parse(key, STATE_PREFIX, (fields) => ({
    kind: fields.u8(),
    namespace: fields.u32(),
    token: fields.u32(),
    partition: fields.raw(fields.u16()),
    id: fields.raw(),
  }));
}

/** Returns the key range of one kind of state in a run of slots. */
export function stateOfSlots(
  kind: number,
  namespace: number,
  { from, to }: SlotRun,
): { readonly gte: Uint8Array; readonly lt: Uint8Array } {
  const bound = (slot: number): Uint8Array =>
    (slot === SLOT_COUNT
      ? keyStart(kind, namespace + 1, 0)
      : keyStart(kind, namespace, slot * SLOT_SIZE)
    ).copy();
  return { gte: bound(from), lt: bound(to) };
}

function keyStart(kind: number, namespace: number, token: number): FieldWriter {
  return new FieldWriter().u8(STATE_PREFIX).u8(kind).u32(namespace).u32(token);
}

export function encodeHead(
  key: Uint8Array,
  { ballot, version, receipts, written, keepsReceipts, lockTable }: Head,
): Uint8Array {
  const format =
    (keepsReceipts === true ? KEEPING_FORMAT : FORMAT) + (lockTable ? WITH_LOCK_TABLE : 0);
  const fields = new FieldWriter().u8(format).version(ballot).version(version);
  writeReceipts(fields, receipts);
  fields.list(written, (one) => fields.bytes(one.key).version(one.version));
  return withChecksum(key, lockTable === undefined ? fields : fields.bytes(lockTable));
}

/** Decodes a stored head. Like the other decoders, it returns undefined for a damaged value. */
export function decodeHead(key: Uint8Array, value: Uint8Array): Head | undefined {
  if (!isIntact(key, value)) return undefined;
  const added = value[0]! > KEEPING_FORMAT ? WITH_LOCK_TABLE : 0;
  const keepsReceipts = value[0] === KEEPING_FORMAT + added;
  return parse(value, (keepsReceipts ? KEEPING_FORMAT : FORMAT) + added, (fields) => ({
    ballot: fields.version(),
    version: fields.version(),
    receipts: readReceipts(fields),
    written: fields.list(() => ({ key: fields.bytes(), version: fields.version() })),
    keepsReceipts: keepsReceipts || undefined,
    lockTable: added === 0 ? undefined : fields.bytes(),
  }));
}

export function encodePending(key: Uint8Array): Uint8Array {
  return withChecksum(key, new FieldWriter().u8(FORMAT));
}

export function encodeOpen(key: Uint8Array, { ballot, proposal }: OpenProposal): Uint8Array {
  return withChecksum(key, writeProposal(new FieldWriter().u8(FORMAT).version(ballot), proposal));
}

/** Returns where each record of a proposal starts in the result of `encodeOpen`, which ends with them. */
export function recordOffsets({ records }: Proposal, encoded: Uint8Array): readonly number[] {
  const sizeOf = ({ key, value }: KeyValue): number => 2 * LENGTH + key.length + value.length;
  let end = records.reduce((at, record) => at - sizeOf(record), encoded.length - CHECKSUM);
  return records.map((record) => (end += sizeOf(record)) - record.value.length);
}

export function decodeOpen(key: Uint8Array, value: Uint8Array): OpenProposal | undefined {
  return readChecked(key, value, (fields) => ({
    ballot: fields.version(),
    proposal: readProposal(fields),
  }));
}

export function encodeReceipt(key: Uint8Array, receipt: Receipt): Uint8Array {
  return withChecksum(key, writeReceipt(new FieldWriter().u8(FORMAT), receipt));
}

export function decodeReceipt(key: Uint8Array, value: Uint8Array): Receipt | undefined {
  const id = decodeStateKey(key)?.id;
  return id && readChecked(key, value, (fields) => readReceipt(fields, id));
}

/** Appends a checksum over key and value, as the record log requires. */
function withChecksum(key: Uint8Array, fields: FieldWriter): Uint8Array {
  const end = fields.length;
  const value = fields.copyInto(transientBytes(end + CHECKSUM));
  writeU32be(value, end, crc32c(value, crc32c(key), end));
  return value;
}

/** Verifies the checksum of a stored value and reads its fields. Undefined if either fails. */
function readChecked<T>(
  key: Uint8Array,
  value: Uint8Array,
  read: (fields: FieldReader) => T,
): T | undefined {
  return isIntact(key, value) ? parse(value, FORMAT, read) : undefined;
}

function isIntact(key: Uint8Array, value: Uint8Array): boolean {
  const end = value.length - CHECKSUM;
  return end >= 0 && readU32be(value, end) === crc32c(value, crc32c(key), end);
}

/**
 * Reads the fields after the first byte. Undefined unless that byte is `first` and they are whole.
 */
function parse<T>(
  bytes: Uint8Array,
  first: number,
  read: (fields: FieldReader) => T,
): T | undefined {
  return readFields(bytes, (fields) => (fields.u8() === first ? read(fields) : undefined));
}
