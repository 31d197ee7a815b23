import { canonicalLevel } from '../../core/consistency-level.js';
import type { DirectPart, Fallback } from '../../core/direct.js';
import { payloadBytes, type ClientRequest } from '../../core/operations.js';
import type { ClaimedCaller } from '../../core/security/routed-caller.js';
import { conditionCount } from '../../core/transaction.js';
import type { Version } from '../../core/version/version.js';
import { unreachable } from '../../stdx/unreachable.js';
import { BadFrame } from './bad-frame.js';
import { readChunk, type Chunk } from './chunk.js';
import { FieldBudget } from './field-budget.js';
import { readDirectPart, readFallback, writeDirectPart, writeFallback } from './direct-message.js';
import {
  decodeSnapshotQuery,
  decodeTransaction,
  encodeSnapshotQuery,
  encodeTransaction,
  withExpiry,
} from './mode-message.js';
import { ProtoReader, type Writable } from './proto-reader.js';
import type { ProtoWriter } from './proto-writer.js';

/** Fields in all transactions and snapshots of a frame. Only a chunked frame has room for more. */
const NESTED_FIELDS = 262_144;

/** An operation in a session frame. */
export interface ClientOp {
  readonly id: number;
  remainingMs: number;
  readonly request: ClientRequest;
  /** Set by the decoder if the sender claims to be a router. `request.caller` is never decoded. */
  readonly claim?: ClaimedCaller | undefined;
}

/** A decoded client message. */
export interface ClientFrame {
  readonly ops: readonly ClientOp[];
  readonly chunk: Chunk | undefined;
}

/** The field number for a Chunk in ClientFrame and ServerFrame. */
export const SESSION_CHUNK_FIELD = 2;
const OP_FIELD = 1;

/** The field numbers of an Op. */
const OP = {
  id: 1,
  kind: 2,
  remainingMs: 3,
  namespace: 4,
  key: 5,
  level: 6,
  trace: 7,
  value: 8,
  ttlMs: 9,
  version: 10,
  context: 12,
  transaction: 13,
  maxStaleMs: 14,
  etag: 15,
  callerProof: 16,
  callerAddress: 17,
  expiresAtMs: 18,
  neverExpires: 19,
  snapshot: 20,
  direct: 21,
  fallback: 22,
} as const;

const KINDS = ['unspecified', 'get', 'exists', 'put', 'delete', 'transact', 'snapshot'] as const;
const EMPTY: Uint8Array = new Uint8Array(0);
/** Maximum size of an Op's fixed fields. */
const FIXED_BYTES = 128;
/** Maximum size of a direct part or a fallback, with the id of a node. */
const DIRECT_BYTES = 128;
/** Maximum size of a condition or write, without its key and value. */
const PART_BYTES = 64;

/** Returns an upper bound on the bytes that `writeClientOp` appends. */
export function clientOpBytes(request: ClientRequest): number {
  const { caller } = request;
  const callerLength = caller === undefined ? 0 : caller.key.length + caller.address.length;
  const words = 3 * (request.namespace.length + request.level.length + callerLength);
  const directBytes = (request.direct ?? request.fallback) === undefined ? 0 : DIRECT_BYTES;
  const bytes = FIXED_BYTES + directBytes + words + payloadBytes(request);
  if (request.kind === 'snapshot') return bytes + PART_BYTES * (request.keys.length + 1);
  if (request.kind !== 'transact') return bytes;
  const { conditions, writes, id = '' } = request;
  return bytes + PART_BYTES * (conditionCount(conditions) + writes.length + 1) + 3 * id.length;
}

/** Appends the operation to a ClientFrame. */
export function writeClientOp(writer: ProtoWriter, op: ClientOp): void {
  const { request } = op;
  const start = writer.begin(OP_FIELD);
  writer.uint(OP.id, op.id);
  writer.uint(OP.kind, KINDS.indexOf(request.kind));
  writer.uint(OP.remainingMs, op.remainingMs);
  writer.string(OP.namespace, request.namespace);
  if (request.kind === 'snapshot') writer.bytesAlways(OP.snapshot, encodeSnapshotQuery(request));
  else if (request.kind !== 'transact') writer.bytes(OP.key, request.key);
  writer.string(OP.level, request.level);
  writer.bool(OP.trace, request.trace);
  if (request.kind === 'get' || request.kind === 'exists') {
    if (request.maxStaleMs !== undefined) writer.uintAlways(OP.maxStaleMs, request.maxStaleMs);
    if (request.etag !== undefined) writer.bytesAlways(OP.etag, request.etag);
  }
  if (request.kind === 'put') {
    writer.bytes(OP.value, request.value);
    if (request.ttlMs !== undefined) writer.uintAlways(OP.ttlMs, request.ttlMs);
    if (request.expiresAtMs === 'never') writer.bool(OP.neverExpires, true);
    else if (request.expiresAtMs !== undefined)
      writer.uintAlways(OP.expiresAtMs, request.expiresAtMs);
  }
  if (request.kind === 'put' || request.kind === 'delete') {
    if (request.version !== undefined) writer.version(OP.version, request.version);
    if (request.context !== undefined) writer.bytesAlways(OP.context, request.context);
  } else if (request.kind === 'transact') {
    if (request.version !== undefined) writer.version(OP.version, request.version);
    writer.bytesAlways(OP.transaction, encodeTransaction(request));
  }
  if (request.caller !== undefined) {
    writer.string(OP.callerProof, request.caller.key);
    writer.string(OP.callerAddress, request.caller.address);
  }
  if (request.direct !== undefined) writeDirectPart(writer, OP.direct, request.direct);
  if (request.fallback !== undefined) writeFallback(writer, OP.fallback, request.fallback);
  writer.end(start);
}

/** Decodes a ClientFrame. @throws BadFrame if it is malformed */
export function decodeClientFrame(bytes: Uint8Array): ClientFrame {
  const budget = bytes.length > 2 * NESTED_FIELDS ? new FieldBudget(NESTED_FIELDS) : undefined;
  const ops: ClientOp[] = [];
  const empty = { ops, chunk: undefined };
  return new ProtoReader(bytes).frame<Writable<ClientFrame>>(empty, (reader, field, frame) => {
    if (field === OP_FIELD) ops.push(readOp(reader, budget));
    else if (field === SESSION_CHUNK_FIELD) frame.chunk = readChunk(reader);
  });
}

/** The raw fields of an Op. Its kind determines which apply. */
type OpFields = ReturnType<typeof noOpFields>;

function noOpFields() {
  return {
    id: 0,
    kind: 0,
    remainingMs: 0,
    namespace: '',
    key: EMPTY,
    level: '',
    trace: false,
    value: EMPTY,
    ttlMs: undefined as number | undefined,
    version: undefined as Version | undefined,
    context: undefined as Uint8Array | undefined,
    transaction: undefined as Uint8Array | undefined,
    callerProof: '',
    callerAddress: '',
    expiresAtMs: undefined as number | undefined,
    neverExpires: false,
    snapshot: EMPTY,
    maxStaleMs: undefined as number | undefined,
    etag: undefined as Uint8Array | undefined,
    direct: undefined as DirectPart | undefined,
    fallback: undefined as Fallback | undefined,
  };
}

function readOp(reader: ProtoReader, budget: FieldBudget | undefined): ClientOp {
  const fields = reader.message(noOpFields(), readOpField);
  const { id, remainingMs, callerProof: key, callerAddress: address } = fields;
  const claim = key === '' ? undefined : { key, address };
  return { id, remainingMs, request: requestOf(fields, budget), claim };
}

function readOpField(reader: ProtoReader, field: number, fields: OpFields): void {
  if (field === OP.id) fields.id = reader.uint();
  else if (field === OP.kind) fields.kind = reader.uint();
  else if (field === OP.remainingMs) fields.remainingMs = reader.uint();
  else if (field === OP.namespace) fields.namespace = reader.string();
  else if (field === OP.key) fields.key = reader.bytes();
  else if (field === OP.level) fields.level = canonicalLevel(reader.string());
  else if (field === OP.trace) fields.trace = reader.bool();
  else if (field === OP.value) fields.value = reader.bytes();
  else if (field === OP.ttlMs) fields.ttlMs = reader.uint();
  else if (field === OP.version) fields.version = reader.version();
  else if (field === OP.context) fields.context = reader.bytes();
  else if (field === OP.transaction) fields.transaction = reader.bytes();
  else if (field === OP.maxStaleMs) fields.maxStaleMs = reader.uint();
  else if (field === OP.etag) fields.etag = reader.bytes();
  else if (field === OP.callerProof) fields.callerProof = reader.string();
  else if (field === OP.callerAddress) fields.callerAddress = reader.string();
  else if (field === OP.expiresAtMs) fields.expiresAtMs = reader.uint();
  else if (field === OP.neverExpires) fields.neverExpires = reader.bool();
  else if (field === OP.snapshot) fields.snapshot = reader.bytes();
  else if (field === OP.direct) fields.direct = readDirectPart(reader);
  else if (field === OP.fallback) fields.fallback = readFallback(reader);
}

function hasPutFields({ value, ttlMs, expiresAtMs, neverExpires }: OpFields): boolean {
  return value.length > 0 || ttlMs !== undefined || expiresAtMs !== undefined || neverExpires;
}

function requestOf(fields: OpFields, budget: FieldBudget | undefined): ClientRequest {
  const { namespace, key, level, trace, version, context, direct, fallback } = fields;
  const kind = KINDS[fields.kind];
  // Ignoring it would turn a conditional write into an unconditional one.
  if (fields.transaction !== undefined && kind !== 'transact')
    throw new BadFrame('a transaction in an operation of another kind');
  if (kind !== 'put' && hasPutFields(fields))
    throw new BadFrame('a value or an expiry in an operation that is no put');
  if (fields.neverExpires && fields.expiresAtMs !== undefined)
    throw new BadFrame('a put with two expiries');
  if (context !== undefined && kind !== 'put' && kind !== 'delete')
    throw new BadFrame('a context in an operation that is no put or delete');
  if (direct !== undefined && (kind === 'transact' || kind === 'snapshot'))
    throw new BadFrame(`a direct part of kind ${kind}`);
  switch (kind) {
    case 'get':
    case 'exists': {
      const { maxStaleMs, etag } = fields;
      return { kind, namespace, key, level, trace, maxStaleMs, etag, direct, fallback };
    }
    case 'put': {
      const { value, ttlMs } = fields;
      return withExpiry(
        { kind, namespace, key, value, ttlMs, level, trace, version, context, direct, fallback },
        fields,
      );
    }
    case 'snapshot':
      return { kind, namespace, level, trace, ...decodeSnapshotQuery(fields.snapshot, budget) };
    case 'delete':
      return { kind, namespace, key, level, trace, version, context, direct, fallback };
    case 'transact':
      return {
        kind,
        namespace,
        level,
        trace,
        version,
        ...decodeTransaction(fields.transaction ?? EMPTY, budget),
      };
    case 'unspecified':
    case undefined:
      throw new BadFrame(`an operation of unknown kind ${fields.kind}`);
    default:
      return unreachable(kind);
  }
}
