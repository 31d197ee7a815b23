import { LIMITS } from '../../core/limits.js';
import type { DataRequest } from '../../core/messages.js';
import { RECORD_OVERHEAD } from '../../core/version/record-codec.js';
import type { Stamp } from '../../core/version/version.js';
import { BadFrame } from './bad-frame.js';
import { PEER_FRAME, type NumberedRequest, type NumberedTarget } from './peer-frame.js';
import type { ProtoReader, Writable } from './proto-reader.js';
import type { ProtoWriter } from './proto-writer.js';
import { decodeRequestBody, encodeRequestBody, maxRequestBodyBytes } from './serial-message.js';

/** The field numbers of a DataOp. */
const OP = {
  id: 1,
  kind: 2,
  remainingMs: 3,
  epoch: 4,
  namespace: 5,
  key: 6,
  record: 7,
  stamp: 8,
  skipsCache: 9,
  expiredMs: 10,
  target: 11,
  reportsNew: 12,
  needsOne: 13,
  expiresAtMs: 14,
  reservedMs: 15,
} as const;
/** The field numbers of a replica that it is forwarded to. */
const TARGET = { id: 1, nodeId: 2, boot: 3 } as const;

const WRITE = 1;
const REPAIR = 2;
const READ_VALUE = 3;
const READ_DIGEST = 4;
const HINT = 5;
const ASSIGN = 6;
const SERIAL = 7;

const EMPTY: Uint8Array = new Uint8Array(0);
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
  const start = writer.begin(PEER_FRAME.request);
  writer.uint(OP.id, id);
  writer.uint(OP.kind, kindOf(request));
  writer.uint(OP.remainingMs, remainingMs);
  writer.uint(OP.epoch, request.epoch);
  writer.uint(OP.namespace, request.namespace);
  writer.bytes(OP.key, request.key);
  if (request.kind === 'write') writer.bytes(OP.record, request.record);
  if (request.kind === 'assign') writer.bytes(OP.record, request.write);
  if (request.kind === 'serial') writer.bytes(OP.record, encodeRequestBody(request.body));
  if (request.kind === 'read') {
    writer.stamp(OP.stamp, request.stamp);
    writer.bool(OP.skipsCache, request.skipsCache === true);
    if (request.expiredMs !== undefined) writer.uintAlways(OP.expiredMs, request.expiredMs);
  }
  if (targets !== undefined) for (const target of targets) writeTarget(writer, target);
  if (request.kind === 'write') writer.bool(OP.reportsNew, request.reportsNew === true);
  if (request.kind === 'read') writer.bool(OP.needsOne, request.needsOne === true);
  if (request.kind === 'assign') writer.uint(OP.expiresAtMs, request.expiresAtMs ?? 0);
  if (request.kind === 'assign') writer.uint(OP.reservedMs, request.reservedMs ?? 0);
  writer.end(start);
}

function writeTarget(writer: ProtoWriter, { id, nodeId, boot }: NumberedTarget): void {
  const start = writer.begin(OP.target);
  writer.uint(TARGET.id, id);
  writer.string(TARGET.nodeId, nodeId);
  writer.uint(TARGET.boot, boot);
  writer.end(start);
}

function addTarget(reader: ProtoReader, targets: NumberedTarget[]): void {
  if (targets.push(reader.message({ id: 0, nodeId: '', boot: 0 }, readTargetField)) > MAX_TARGETS)
    throw new BadFrame(`a request to forward to more than ${MAX_TARGETS} replicas`);
}

function readTargetField(reader: ProtoReader, field: number, to: Writable<NumberedTarget>): void {
  if (field === TARGET.id) to.id = reader.uint();
  else if (field === TARGET.nodeId) to.nodeId = reader.string();
  else if (field === TARGET.boot) to.boot = reader.uint();
}

/** Reads the DataOp at the reader's position. @throws BadFrame if it is malformed */
export function readDataRequest(reader: ProtoReader): NumberedRequest<DataRequest> {
  const fields = reader.message(noOpFields(), readField);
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

type OpFields = ReturnType<typeof noOpFields>;

function noOpFields() {
  return {
    id: 0,
    kind: 0,
    remainingMs: 0,
    epoch: 0,
    namespace: 0,
    key: EMPTY,
    record: EMPTY,
    stamp: undefined as Stamp | undefined,
    skipsCache: undefined as true | undefined,
    expiredMs: undefined as number | undefined,
    targets: undefined as NumberedTarget[] | undefined,
    reportsNew: false,
    needsOne: undefined as true | undefined,
    expiresAtMs: undefined as number | undefined,
    reservedMs: undefined as number | undefined,
  };
}

function readField(reader: ProtoReader, field: number, fields: OpFields): void {
  if (field === OP.id) fields.id = reader.uint();
  else if (field === OP.kind) fields.kind = reader.uint();
  else if (field === OP.remainingMs) fields.remainingMs = reader.uint();
  else if (field === OP.epoch) fields.epoch = reader.uint();
  else if (field === OP.namespace) fields.namespace = reader.uint();
  else if (field === OP.key) fields.key = reader.bytes();
  else if (field === OP.record)
    fields.record = fields.kind === SERIAL ? reader.view() : reader.bytes();
  else if (field === OP.stamp) fields.stamp = reader.stamp();
  else if (field === OP.skipsCache) fields.skipsCache = reader.bool() || undefined;
  else if (field === OP.expiredMs) fields.expiredMs = reader.uint();
  else if (field === OP.target) addTarget(reader, (fields.targets ??= []));
  else if (field === OP.reportsNew) fields.reportsNew = reader.bool();
  else if (field === OP.needsOne) fields.needsOne = reader.bool() || undefined;
  else if (field === OP.expiresAtMs) fields.expiresAtMs = reader.uint();
  else if (field === OP.reservedMs) fields.reservedMs = reader.uint();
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
