import { canonicalLevel } from '../../core/consistency-level.js';
import type { DirectPart, Fallback } from '../../core/direct.js';
import { payloadBytes, type ClientRequest } from '../../core/operations.js';
import type { ClaimedCaller } from '../../core/security/routed-caller.js';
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
import { ProtoReader } from './proto-reader.js';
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

const KINDS = ['unspecified', 'get', 'exists', 'put', 'delete', 'transact', 'snapshot'] as const;
const EMPTY = new Uint8Array(0);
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
  return bytes + PART_BYTES * (conditions.length + writes.length + 1) + 3 * id.length;
}

/** Appends the operation to a ClientFrame. */
export function writeClientOp(writer: ProtoWriter, op: ClientOp): void {
  const { request } = op;
  const start = writer.begin(1);
  writer.uint(1, op.id);
  writer.uint(2, KINDS.indexOf(request.kind));
  writer.uint(3, op.remainingMs);
  writer.string(4, request.namespace);
  if (request.kind === 'snapshot') writer.bytesAlways(20, encodeSnapshotQuery(request));
  else if (request.kind !== 'transact') writer.bytes(5, request.key);
  writer.string(6, request.level);
  writer.bool(7, request.trace);
  if (request.kind === 'get' || request.kind === 'exists') {
    if (request.maxStaleMs !== undefined) writer.uintAlways(14, request.maxStaleMs);
    if (request.etag !== undefined) writer.bytesAlways(15, request.etag);
  }
  if (request.kind === 'put') {
    writer.bytes(8, request.value);
    if (request.ttlMs !== undefined) writer.uintAlways(9, request.ttlMs);
    if (request.expiresAtMs === 'never') writer.bool(19, true);
    else if (request.expiresAtMs !== undefined) writer.uintAlways(18, request.expiresAtMs);
  }
  if (request.kind === 'put' || request.kind === 'delete') {
    if (request.version !== undefined) writer.version(10, request.version);
    if (request.context !== undefined) writer.bytesAlways(12, request.context);
  } else if (request.kind === 'transact') {
    if (request.version !== undefined) writer.version(10, request.version);
    writer.bytesAlways(13, encodeTransaction(request));
  }
  if (request.caller !== undefined) {
    writer.string(16, request.caller.key);
    writer.string(17, request.caller.address);
  }
  if (request.direct !== undefined) writeDirectPart(writer, 21, request.direct);
  if (request.fallback !== undefined) writeFallback(writer, 22, request.fallback);
  writer.end(start);
}

/** Decodes a ClientFrame. @throws BadFrame if it is malformed */
export function decodeClientFrame(bytes: Uint8Array): ClientFrame {
  const reader = new ProtoReader(bytes);
  const budget = bytes.length > 2 * NESTED_FIELDS ? new FieldBudget(NESTED_FIELDS) : undefined;
  const ops: ClientOp[] = [];
  let chunk: Chunk | undefined;
  for (let tag = reader.frameTag(); tag !== 0; tag = reader.frameTag()) {
    if (tag === 10 || tag === 18) {
      const outer = reader.enter();
      if (tag === 10) ops.push(readOp(reader, budget));
      else chunk = readChunk(reader);
      reader.leave(outer);
    } else {
      reader.skip(tag);
    }
  }
  return { ops, chunk };
}

/** The raw fields of an Op. Its kind determines which apply. */
interface OpFields {
  id: number;
  kind: number;
  remainingMs: number;
  namespace: string;
  key: Uint8Array;
  level: string;
  trace: boolean;
  value: Uint8Array;
  ttlMs: number | undefined;
  version: Version | undefined;
  context: Uint8Array | undefined;
  transaction: Uint8Array | undefined;
  callerProof: string;
  callerAddress: string;
  expiresAtMs: number | undefined;
  neverExpires: boolean;
  snapshot: Uint8Array;
  maxStaleMs: number | undefined;
  etag: Uint8Array | undefined;
  direct: DirectPart | undefined;
  fallback: Fallback | undefined;
}

function readOp(reader: ProtoReader, budget: FieldBudget | undefined): ClientOp {
  const fields: OpFields = {
    id: 0,
    kind: 0,
    remainingMs: 0,
    namespace: '',
    key: EMPTY,
    level: '',
    trace: false,
    value: EMPTY,
    ttlMs: undefined,
    version: undefined,
    context: undefined,
    transaction: undefined,
    callerProof: '',
    callerAddress: '',
    expiresAtMs: undefined,
    neverExpires: false,
    snapshot: EMPTY,
    maxStaleMs: undefined,
    etag: undefined,
    direct: undefined,
    fallback: undefined,
  };
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) readOpField(reader, tag, fields);
  const { id, remainingMs, callerProof: key, callerAddress: address } = fields;
  const claim = key === '' ? undefined : { key, address };
  return { id, remainingMs, request: requestOf(fields, budget), claim };
}

function readOpField(reader: ProtoReader, tag: number, fields: OpFields): void {
  switch (tag) {
    case 8:
      fields.id = reader.uint();
      return;
    case 16:
      fields.kind = reader.uint();
      return;
    case 24:
      fields.remainingMs = reader.uint();
      return;
    case 34:
      fields.namespace = reader.string();
      return;
    case 42:
      fields.key = reader.bytes();
      return;
    case 50:
      fields.level = canonicalLevel(reader.string());
      return;
    case 56:
      fields.trace = reader.bool();
      return;
    case 66:
      fields.value = reader.bytes();
      return;
    case 72:
      fields.ttlMs = reader.uint();
      return;
    case 82:
      fields.version = reader.version();
      return;
    case 98:
      fields.context = reader.bytes();
      return;
    case 106:
      fields.transaction = reader.bytes();
      return;
    case 144:
      fields.expiresAtMs = reader.uint();
      return;
    case 152:
      fields.neverExpires = reader.bool();
      return;
    case 162:
      fields.snapshot = reader.bytes();
      return;
    case 112:
      fields.maxStaleMs = reader.uint();
      return;
    default:
      readLibraryField(reader, tag, fields);
  }
}

function readLibraryField(reader: ProtoReader, tag: number, fields: OpFields): void {
  switch (tag) {
    case 170:
      fields.direct = readDirectPart(reader);
      return;
    case 178:
      fields.fallback = readFallback(reader);
      return;
    case 122:
      fields.etag = reader.bytes();
      return;
    case 130:
      fields.callerProof = reader.string();
      return;
    case 138:
      fields.callerAddress = reader.string();
      return;
    default:
      reader.skip(tag);
  }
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
