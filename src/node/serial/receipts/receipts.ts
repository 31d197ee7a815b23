import { isErrorCode, KvError } from '../../../core/errors.js';
import { FieldReader, FieldWriter } from '../../../core/fields.js';
import { ballotAt, isSame } from '../../../core/serial/paxos-rules.js';
import type { Receipt } from '../../../core/serial/serial-messages.js';
import type { Head } from '../../../core/serial/state-format.js';
import type { ClusterSettings } from '../../../core/settings.js';
import type { Condition, Transaction, TransactionWrite } from '../../../core/transaction.js';
import type { HlcService } from '../../../core/version/hlc.js';
import type { Version } from '../../../core/version/version.js';
import { readU48be, utf8Decode, utf8Encode } from '../../../stdx/bytes.js';
import { hash64, type Hash64 } from '../../../stdx/hash64.js';
import { SERIAL_LIMITS } from '../serial-limits.js';

const ID = { generated: 0, user: 1, claim: 2 } as const;
const RESULT = { applied: 0, refused: 1, damaged: 2, cancellation: 3, claim: 4 } as const;
/** Hashes are stored, so these tags and the hash key must never change. */
const PART = {
  absent: 0,
  present: 1,
  version: 2,
  value: 3,
  number: 4,
  put: 5,
  delete: 6,
  add: 7,
  range: 8,
  append: 9,
} as const;
/** Added to the tag of a part that has an absolute expiry, a tombstone, or `isStrict`. */
const VARIANT = 0x80;
const HASH_KEY: Hash64 = { hi: 0, lo: 0 };
export const NO_RECEIPTS: readonly Receipt[] = [];
const NO_SUMS = Uint8Array.of(RESULT.applied, 0, 0);

/** Encodes a user's id, or a generated one: the version with which a request was first sent. */
export function encodeId(id: string | Version): Uint8Array {
  const fields = new FieldWriter();
  return (
    typeof id === 'string'
      ? fields.u8(ID.user).raw(utf8Encode(id))
      : fields.u8(ID.generated).version(id)
  ).copy();
}

/** Whether this is a user's id, or its claim. Only their receipts are ever replaced. */
export function isUserId(id: Uint8Array): boolean {
  return id[0] === ID.user || id[0] === ID.claim;
}

/** Returns the id under which the claim of a user's id is stored. */
export function claimIdOf(id: Uint8Array): Uint8Array {
  return id.with(0, ID.claim);
}

/** Builds the receipt which says that `anchor` keeps the receipt of a user's id. */
export function claimReceipt(
  id: Uint8Array,
  anchor: Uint8Array,
  { version, untilMs }: Pick<Receipt, 'version' | 'untilMs'>,
): Receipt {
  const result = new FieldWriter().u8(RESULT.claim).raw(anchor).copy();
  return { id: claimIdOf(id), version, hash: HASH_KEY, untilMs, result };
}

/** Returns the anchor that a claim names. */
export function anchorIn({ result }: Receipt): Uint8Array {
  return result.subarray(1);
}

/** The receipt of a function's commit that wrote nothing. It leaves the id free for later calls. */
interface Cancellation {
  /** The first version of the call that stored it. */
  readonly by: Version;
  /** No call with a first version up to this one may apply. */
  readonly upTo: Version;
}

export function cancellationReceipt(
  id: Uint8Array,
  version: Version,
  { by, upTo }: Cancellation,
): Receipt {
  const result = new FieldWriter().u8(RESULT.cancellation).version(by).version(upTo).copy();
  // Afterwards those calls are too old to run.
  return { id, version, hash: FUNCTION_HASH, untilMs: upTo.ms + SERIAL_LIMITS.retryMs, result };
}

export function cancellationIn({ result }: Receipt): Cancellation | undefined {
  if (result[0] !== RESULT.cancellation) return undefined;
  const fields = new FieldReader(result.subarray(1));
  return { by: fields.version(), upTo: fields.version() };
}

/** Returns when the request with a generated id was first sent. */
export function timeOfId(id: Uint8Array): number {
  return id.length > 6 ? readU48be(id, 1) : 0;
}

/**
 * The empty id, which no user can give. Its receipt stands for those that were lost with a corrupt
 * head: the replica abstains for every generated id that would expire no later.
 */
export const LOST_IDS = Uint8Array.of(ID.user);

export function isLostIds(id: Uint8Array): boolean {
  return id.length === LOST_IDS.length && isUserId(id);
}

/** Returns the receipts that are stored only in a head. */
export function keptBy({ keepsReceipts, receipts }: Head): readonly Receipt[] {
  return keepsReceipts === true ? receipts.filter(({ id }) => !isUserId(id)) : NO_RECEIPTS;
}

/**
 * Returns the time before which a receipt must have expired to be removed. A user's id expires by the
 * wall clock, and a generated one by the hybrid clock. Replies carry the latter, so a coordinator that
 * misses a receipt also knows that it expired.
 */
export function removableBeforeMs({ hlc, settings }: ReceiptClock, id: Uint8Array): number {
  return (
    Math.min(hlc.read().ms, isUserId(id) ? hlc.ownMs() : Infinity) - 2 * settings().clockSkewMaxMs
  );
}

export interface ReceiptClock {
  readonly hlc: Pick<HlcService, 'read' | 'ownMs'>;
  readonly settings: () => ClusterSettings;
}

/** The hash of every commit of a function, whose runs may differ in content. */
export const FUNCTION_HASH: Hash64 = { hi: 0, lo: 1 };

/** Hashes a request's content, to tell a retry from another request with the same id. */
export function hashOf({ conditions, writes }: Transaction): Hash64 {
  const fields = new FieldWriter();
  const write = (part: Condition | TransactionWrite): void => {
    const isStore = part.kind === 'put' || part.kind === 'append';
    const expiresAtMs = isStore ? part.expiresAtMs : undefined;
    const tombstone = part.kind === 'absent' ? part.tombstone : undefined;
    const isStrict = part.kind === 'add' ? part.isStrict : undefined;
    const isVariant = (expiresAtMs ?? tombstone ?? isStrict) !== undefined;
    fields.u8(PART[part.kind] + (isVariant ? VARIANT : 0)).bytes(part.key);
    if (expiresAtMs !== undefined) fields.bytes(utf8Encode(`${expiresAtMs}`));
    if (tombstone !== undefined) fields.version(tombstone === 'none' ? ballotAt(0) : tombstone);
    if (isStore || part.kind === 'value') fields.bytes(part.value);
    if (isStore || part.kind === 'add') fields.u48(part.ttlMs ?? 0);
    if (part.kind === 'version') fields.version(part.version);
    if (part.kind === 'add') fields.bytes(utf8Encode(`${part.amount}`));
    if (part.kind === 'number') fields.bytes(utf8Encode(`${part.comparison}${part.operand}`));
    if (part.kind !== 'range') return;
    fields.bytes(part.from).bytes(part.to);
    fields.list(part.keys, ({ key, version }) => fields.bytes(key).version(version));
  };
  return hash64(fields.list(conditions, write).list(writes, write).view(), HASH_KEY);
}

/** Encodes the sums of an applied request, or the error that refused it. */
export function encodeResult(result: readonly bigint[] | KvError): Uint8Array {
  if (!(result instanceof KvError) && result.length === 0) return NO_SUMS;
  const fields = new FieldWriter();
  if (result instanceof KvError) writeRefusal(fields, result);
  else fields.u8(RESULT.applied).list(result, (sum) => fields.bytes(utf8Encode(`${sum}`)));
  return fields.copy();
}

/** Names the call that got a result. Only a user's id needs it, because several calls can share that. */
export function withCall(result: Uint8Array, firstVersion: Version): Uint8Array {
  return new FieldWriter().raw(result).version(firstVersion).copy();
}

/** Whether a receipt is that of a request which has applied. */
export function hasApplied({ result }: Receipt): boolean {
  return result[0] === RESULT.applied;
}

/** Returns the error code in an encoded result, if that is a refusal. */
export function refusalCodeOf(result: Uint8Array): string | undefined {
  if (result[0] !== RESULT.refused) return undefined;
  return utf8Decode(new FieldReader(result.subarray(1)).bytes());
}

function writeRefusal(fields: FieldWriter, result: KvError): void {
  fields.u8(RESULT.refused).bytes(utf8Encode(result.code)).bytes(utf8Encode(result.message));
  fields.optional(result.condition, ({ index, key, found, value, version }) => {
    fields.u16(index).bytes(key).u8(Number(found));
    fields
      .optional(value, (one) => fields.bytes(one))
      .optional(version, (one) => fields.version(one));
  });
}

/** A stored result, as one call receives it. */
export interface StoredResult {
  readonly result: readonly bigint[] | KvError;
  /** False if the receipt names this call, which is then retrying. */
  readonly isRepeat: boolean;
}

/** Reverses `encodeResult`. A repeated refusal says so in its message. */
export function resultOf({ id, result }: Receipt, firstVersion: Version): StoredResult {
  const fields = new FieldReader(result);
  const text = (): string => utf8Decode(fields.bytes());
  const readIsRepeat = (): boolean => fields.isDone || !isSame(fields.version(), firstVersion);
  if (fields.u8() === RESULT.applied)
    return { result: fields.list(() => BigInt(text())), isRepeat: readIsRepeat() };
  const code = text();
  const message = text();
  const condition = fields.optional(() => ({
    index: fields.u16(),
    key: fields.bytes(),
    found: fields.u8() !== 0,
    value: fields.optional(() => fields.bytes()),
    version: fields.optional(() => fields.version()),
  }));
  const isRepeat = readIsRepeat();
  const note =
    isRepeat && isUserId(id) ? ' (the stored result of this id; use a new id to try again)' : '';
  const error = new KvError(isErrorCode(code) ? code : 'KV_INTERNAL', message + note, {
    condition,
  });
  return { result: error, isRepeat };
}

/** Replaces a corrupt receipt. Deleting it would let this replica claim that the id is unused. */
export function damagedReceipt(id: Uint8Array, untilMs: number): Receipt {
  return {
    id,
    version: ballotAt(0),
    hash: HASH_KEY,
    untilMs,
    result: Uint8Array.of(RESULT.damaged),
  };
}

export function isDamaged({ result }: Receipt): boolean {
  return result[0] === RESULT.damaged;
}
