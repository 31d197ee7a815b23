import { LIMITS } from '../../core/limits.js';
import type { DataRequest } from '../../core/messages.js';
import { RECORD_OVERHEAD } from '../../core/version/record-codec.js';
import type { Stamp } from '../../core/version/version.js';
import { BadFrame } from './bad-frame.js';
import type { NumberedRequest, NumberedTarget } from './peer-frame.js';
import type { ProtoReader } from './proto-reader.js';
import type { ProtoWriter } from './proto-writer.js';
import { decodeRequestBody, encodeRequestBody, maxRequestBodyBytes } from './serial-message.js';

const WRITE = 1;
const REPAIR = 2;
const READ_VALUE = 3;
const READ_DIGEST = 4;
const HINT = 5;
const ASSIGN = 6;
const SERIAL = 7;

const EMPTY = new Uint8Array(0);
/** Maximum size of a DataOp's fixed fields. */
const FIXED_BYTES = 96;
/** While a range moves, a data centre has its old and its new owners. */
const MAX_TARGETS = 2 * LIMITS.replicationMax;

/** Returns an upper bound on the bytes that `writeDataRequest` appends. */
export function dataRequestBytes(request: DataRequest): number {
  if (request.kind === 'serial')
    return FIXED_BYTES + request.key.length + maxRequestBodyBytes(request.body);
  if (request.kind === 'assign') return FIXED_BYTES + request.key.length + request.write.length;
  const record = request.kind === 'write' ? request.record.length : 0;
  return FIXED_BYTES + request.key.length + record;
}

/** Appends the request to a DataFrame. */
export function writeDataRequest(
  writer: ProtoWriter,
  { id, remainingMs, request, targets }: NumberedRequest<DataRequest>,
): void {
  const start = writer.begin(3);
  writer.uint(1, id);
  writer.uint(2, kindOf(request));
  writer.uint(3, remainingMs);
  writer.uint(4, request.epoch);
  writer.uint(5, request.namespace);
  writer.bytes(6, request.key);
  if (request.kind === 'write') writer.bytes(7, request.record);
  if (request.kind === 'assign') writer.bytes(7, request.write);
  if (request.kind === 'serial') writer.bytes(7, encodeRequestBody(request.body));
  if (request.kind === 'read') {
    writer.stamp(8, request.stamp);
    writer.bool(9, request.skipsCache === true);
    if (request.expiredMs !== undefined) writer.uintAlways(10, request.expiredMs);
  }
  if (targets !== undefined) for (const target of targets) writeTarget(writer, target);
  if (request.kind === 'write') writer.bool(12, request.reportsNew === true);
  if (request.kind === 'read') writer.bool(13, request.needsOne === true);
  if (request.kind === 'assign') writer.uint(14, request.expiresAtMs ?? 0);
  if (request.kind === 'assign') writer.uint(15, request.reservedMs ?? 0);
  writer.end(start);
}

function writeTarget(writer: ProtoWriter, { id, nodeId, boot }: NumberedTarget): void {
  const start = writer.begin(11);
  writer.uint(1, id);
  writer.string(2, nodeId);
  writer.uint(3, boot);
  writer.end(start);
}

function readTarget(reader: ProtoReader): NumberedTarget {
  const outer = reader.enter();
  const target = { id: 0, nodeId: '', boot: 0 };
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 8) target.id = reader.uint();
    else if (tag === 18) target.nodeId = reader.string();
    else if (tag === 24) target.boot = reader.uint();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return target;
}

/** Reads the DataOp that the reader has entered. @throws BadFrame if it is malformed */
export function readDataRequest(reader: ProtoReader): NumberedRequest<DataRequest> {
  const fields: OpFields = {
    id: 0,
    kind: 0,
    remainingMs: 0,
    epoch: 0,
    namespace: 0,
    key: EMPTY,
    record: EMPTY,
    stamp: undefined,
    skipsCache: undefined,
    expiredMs: undefined,
    targets: undefined,
    reportsNew: false,
    needsOne: undefined,
    expiresAtMs: undefined,
    reservedMs: undefined,
  };
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) readField(reader, tag, fields);
  const { id, remainingMs, targets } = fields;
  const request = requestOf(fields);
  return targets === undefined
    ? { id, remainingMs, request }
    : { id, remainingMs, request, targets };
}

function kindOf(request: DataRequest): number {
  // A discard is a repair without a record.
  if (request.kind === 'discard') return REPAIR;
  if (request.kind === 'assign') return ASSIGN;
  if (request.kind === 'serial') return SERIAL;
  if (request.kind === 'write') {
    if (request.repair) return REPAIR;
    return request.background === true ? HINT : WRITE;
  }
  return request.mode === 'value' ? READ_VALUE : READ_DIGEST;
}

interface OpFields {
  id: number;
  kind: number;
  remainingMs: number;
  epoch: number;
  namespace: number;
  key: Uint8Array;
  record: Uint8Array;
  stamp: Stamp | undefined;
  skipsCache: true | undefined;
  expiredMs: number | undefined;
  targets: NumberedTarget[] | undefined;
  reportsNew: boolean;
  needsOne: true | undefined;
  expiresAtMs: number | undefined;
  reservedMs: number | undefined;
}

function readField(reader: ProtoReader, tag: number, fields: OpFields): void {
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
    case 32:
      fields.epoch = reader.uint();
      return;
    case 40:
      fields.namespace = reader.uint();
      return;
    case 50:
      fields.key = reader.bytes();
      return;
    case 58:
      fields.record = fields.kind === SERIAL ? reader.view() : reader.bytes();
      return;
    case 66:
      fields.stamp = reader.stamp();
      return;
    case 72:
      fields.skipsCache = reader.bool() || undefined;
      return;
    case 80:
      fields.expiredMs = reader.uint();
      return;
    case 90:
      if ((fields.targets ??= []).push(readTarget(reader)) > MAX_TARGETS)
        throw new BadFrame(`a request to forward to more than ${MAX_TARGETS} replicas`);
      return;
    case 96:
      fields.reportsNew = reader.bool();
      return;
    case 104:
      fields.needsOne = reader.bool() || undefined;
      return;
    case 112:
      fields.expiresAtMs = reader.uint();
      return;
    case 120:
      fields.reservedMs = reader.uint();
      return;
    default:
      reader.skip(tag);
  }
}

function requestOf(fields: OpFields): DataRequest {
  const { kind, epoch, namespace, key, record, stamp, skipsCache, expiredMs, needsOne } = fields;
  if (kind === REPAIR && record.length === 0) return { kind: 'discard', epoch, namespace, key };
  if (kind === ASSIGN)
    return {
      kind: 'assign',
      epoch,
      namespace,
      key,
      write: record,
      expiresAtMs: fields.expiresAtMs,
      reservedMs: fields.reservedMs,
    };
  if (kind === SERIAL)
    return { kind: 'serial', epoch, namespace, key, body: decodeRequestBody(record) };
  const isWrite = kind === WRITE || kind === REPAIR || kind === HINT;
  // The handler reads the record's version before the record is verified.
  if (isWrite && record.length < RECORD_OVERHEAD.plain)
    throw new BadFrame(`a record of ${record.length} bytes`);
  if (isWrite) {
    const repair = kind === REPAIR;
    const background = kind === HINT || undefined;
    const reportsNew = (kind === WRITE && fields.reportsNew) || undefined;
    return { kind: 'write', epoch, namespace, key, record, repair, background, reportsNew };
  }
  if (kind !== READ_VALUE && kind !== READ_DIGEST)
    throw new BadFrame(`a request of unknown kind ${kind}`);
  if (stamp === undefined) throw new BadFrame('a read without a timestamp');
  const mode = kind === READ_VALUE ? 'value' : 'digest';
  return { kind: 'read', epoch, namespace, key, mode, stamp, skipsCache, expiredMs, needsOne };
}
