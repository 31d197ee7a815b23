import { isErrorCode } from '../../core/errors.js';
import type { DataReply, RecordDigest } from '../../core/messages.js';
import type { Stamp, Version } from '../../core/version/version.js';
import { unreachable } from '../../stdx/unreachable.js';
import { BadFrame } from './bad-frame.js';
import { PEER_FRAME, type NumberedReply } from './peer-frame.js';
import type { ProtoReader } from './proto-reader.js';
import type { ProtoWriter } from './proto-writer.js';
import { decodeReplyBody, encodeReplyBody, maxReplyBodyBytes } from './serial-message.js';

const KINDS = [
  'unspecified',
  'written',
  'superseded',
  'value',
  'digest',
  'corrupt',
  'fenced',
  'failed',
  'serial',
] as const;

/** The field numbers of a DataReply. */
const REPLY = {
  id: 1,
  kind: 2,
  stamp: 3,
  version: 4,
  record: 5,
  checksum: 6,
  tombstone: 7,
  sizeBytes: 8,
  epoch: 9,
  code: 10,
  message: 11,
  expiresAtMs: 12,
  expiredMs: 13,
  isNew: 14,
  isRecovering: 15,
} as const;

/** Maximum size of a DataReply's fixed fields. */
const FIXED_BYTES = 96;

/** Returns an upper bound on the bytes that `writeDataReply` appends. */
export function dataReplyBytes(reply: DataReply): number {
  if (reply.kind === 'value') return FIXED_BYTES + (reply.record?.length ?? 0);
  if (reply.kind === 'serial') return FIXED_BYTES + maxReplyBodyBytes(reply.body);
  return reply.kind === 'failed' ? FIXED_BYTES + 3 * reply.message.length : FIXED_BYTES;
}

/** Appends the reply to a DataFrame. */
export function writeDataReply(writer: ProtoWriter, { id, reply }: NumberedReply<DataReply>): void {
  const start = writer.begin(PEER_FRAME.reply);
  writer.uint(REPLY.id, id);
  writer.uint(REPLY.kind, KINDS.indexOf(reply.kind));
  if ('stamp' in reply) writer.stamp(REPLY.stamp, reply.stamp);
  switch (reply.kind) {
    case 'superseded':
      writer.version(REPLY.version, reply.version);
      break;
    case 'value':
      if (reply.record !== undefined) writer.bytesAlways(REPLY.record, reply.record);
      if (reply.expiredMs !== undefined) writer.uintAlways(REPLY.expiredMs, reply.expiredMs);
      break;
    case 'digest':
      if (reply.digest !== undefined) writeDigest(writer, reply.digest);
      if (reply.expiredMs !== undefined) writer.uintAlways(REPLY.expiredMs, reply.expiredMs);
      break;
    case 'serial':
      writer.bytes(REPLY.record, encodeReplyBody(reply.body));
      break;
    case 'fenced':
      writer.uint(REPLY.epoch, reply.epoch);
      break;
    case 'failed':
      writer.string(REPLY.code, reply.code);
      writer.string(REPLY.message, reply.message);
      break;
    case 'written':
      writer.bool(REPLY.isNew, reply.isNew === true);
      writer.bool(REPLY.isRecovering, reply.isRecovering === true);
      break;
    case 'corrupt':
      break;
    default:
      unreachable(reply);
  }
  writer.end(start);
}

function writeDigest(writer: ProtoWriter, digest: RecordDigest): void {
  writer.version(REPLY.version, digest.version);
  writer.fixed32(REPLY.checksum, digest.checksum);
  writer.bool(REPLY.tombstone, digest.tombstone);
  writer.uint(REPLY.sizeBytes, digest.sizeBytes);
  if (digest.expiresAtMs !== undefined) writer.uintAlways(REPLY.expiresAtMs, digest.expiresAtMs);
}

/** Reads the DataReply at the reader's position. @throws BadFrame if it is malformed */
export function readDataReply(reader: ProtoReader): NumberedReply<DataReply> {
  const fields = reader.message(noReplyFields(), readField);
  return { id: fields.id, reply: replyOf(fields) };
}

type ReplyFields = ReturnType<typeof noReplyFields>;

function noReplyFields() {
  return {
    id: 0,
    kind: 0,
    stamp: undefined as Stamp | undefined,
    version: undefined as Version | undefined,
    record: undefined as Uint8Array | undefined,
    checksum: 0,
    tombstone: false,
    sizeBytes: 0,
    epoch: 0,
    code: '',
    message: '',
    expiresAtMs: undefined as number | undefined,
    expiredMs: undefined as number | undefined,
    isNew: false,
    isRecovering: false,
  };
}

function readField(reader: ProtoReader, field: number, fields: ReplyFields): void {
  if (field === REPLY.id) fields.id = reader.uint();
  else if (field === REPLY.kind) fields.kind = reader.uint();
  else if (field === REPLY.stamp) fields.stamp = reader.stamp();
  else if (field === REPLY.version) fields.version = reader.version();
  else if (field === REPLY.record)
    fields.record = KINDS[fields.kind] === 'serial' ? reader.view() : reader.bytes();
  else if (field === REPLY.checksum) fields.checksum = reader.fixed32();
  else if (field === REPLY.tombstone) fields.tombstone = reader.bool();
  else if (field === REPLY.sizeBytes) fields.sizeBytes = reader.uint();
  else if (field === REPLY.epoch) fields.epoch = reader.uint();
  else if (field === REPLY.code) fields.code = reader.string();
  else if (field === REPLY.message) fields.message = reader.string();
  else if (field === REPLY.expiresAtMs) fields.expiresAtMs = reader.uint();
  else if (field === REPLY.expiredMs) fields.expiredMs = reader.uint();
  else if (field === REPLY.isNew) fields.isNew = reader.bool();
  else if (field === REPLY.isRecovering) fields.isRecovering = reader.bool();
}

function replyOf(fields: ReplyFields): DataReply {
  const kind = KINDS[fields.kind];
  switch (kind) {
    case 'written':
      if (fields.isRecovering) return { kind, stamp: stampOf(fields), isRecovering: true };
      return { kind, stamp: stampOf(fields), isNew: fields.isNew || undefined };
    case 'value':
      return { kind, record: fields.record, stamp: stampOf(fields), expiredMs: fields.expiredMs };
    case 'digest':
      return {
        kind,
        digest: digestOf(fields),
        stamp: stampOf(fields),
        expiredMs: fields.expiredMs,
      };
    case 'superseded':
      return { kind, version: versionOf(fields), stamp: stampOf(fields) };
    case 'corrupt':
      return { kind };
    case 'fenced':
      return { kind, epoch: fields.epoch };
    case 'failed':
      return failureOf(fields);
    case 'serial':
      if (fields.record === undefined) throw new BadFrame('a serial reply without an answer');
      return { kind, stamp: stampOf(fields), body: decodeReplyBody(fields.record) };
    case 'unspecified':
    case undefined:
      throw new BadFrame(`a reply of unknown kind ${fields.kind}`);
    default:
      return unreachable(kind);
  }
}

function digestOf(fields: ReplyFields): RecordDigest | undefined {
  const { version, checksum, tombstone, expiresAtMs, sizeBytes } = fields;
  if (version === undefined) return undefined;
  return { version, checksum, tombstone, expiresAtMs, sizeBytes };
}

function failureOf(fields: ReplyFields): DataReply {
  const { code, message } = fields;
  if (code === 'timeout' || isErrorCode(code)) return { kind: 'failed', code, message };
  return { kind: 'failed', code: 'KV_INTERNAL', message: `${code}: ${message}` };
}

function stampOf(fields: ReplyFields): Stamp {
  if (fields.stamp === undefined) throw new BadFrame('a reply without a timestamp');
  return fields.stamp;
}

function versionOf(fields: ReplyFields): Version {
  if (fields.version === undefined) throw new BadFrame('a reply without a version');
  return fields.version;
}
