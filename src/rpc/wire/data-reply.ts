import { isErrorCode } from '../../core/errors.js';
import type { DataReply, RecordDigest } from '../../core/messages.js';
import type { Stamp, Version } from '../../core/version/version.js';
import { unreachable } from '../../stdx/unreachable.js';
import { BadFrame } from './bad-frame.js';
import type { NumberedReply } from './peer-frame.js';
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
  const start = writer.begin(4);
  writer.uint(1, id);
  writer.uint(2, KINDS.indexOf(reply.kind));
  if ('stamp' in reply) writer.stamp(3, reply.stamp);
  switch (reply.kind) {
    case 'superseded':
      writer.version(4, reply.version);
      break;
    case 'value':
      if (reply.record !== undefined) writer.bytesAlways(5, reply.record);
      if (reply.expiredMs !== undefined) writer.uintAlways(13, reply.expiredMs);
      break;
    case 'digest':
      if (reply.digest !== undefined) writeDigest(writer, reply.digest);
      if (reply.expiredMs !== undefined) writer.uintAlways(13, reply.expiredMs);
      break;
    case 'serial':
      writer.bytes(5, encodeReplyBody(reply.body));
      break;
    case 'fenced':
      writer.uint(9, reply.epoch);
      break;
    case 'failed':
      writer.string(10, reply.code);
      writer.string(11, reply.message);
      break;
    case 'written':
      writer.bool(14, reply.isNew === true);
      writer.bool(15, reply.isRecovering === true);
      break;
    case 'corrupt':
      break;
    default:
      unreachable(reply);
  }
  writer.end(start);
}

function writeDigest(writer: ProtoWriter, digest: RecordDigest): void {
  writer.version(4, digest.version);
  writer.fixed32(6, digest.checksum);
  writer.bool(7, digest.tombstone);
  writer.uint(8, digest.sizeBytes);
  if (digest.expiresAtMs !== undefined) writer.uintAlways(12, digest.expiresAtMs);
}

/** Reads the DataReply that the reader has entered. @throws BadFrame if it is malformed */
export function readDataReply(reader: ProtoReader): NumberedReply<DataReply> {
  const fields: ReplyFields = {
    id: 0,
    kind: 0,
    stamp: undefined,
    version: undefined,
    record: undefined,
    checksum: 0,
    tombstone: false,
    sizeBytes: 0,
    epoch: 0,
    code: '',
    message: '',
    expiresAtMs: undefined,
    expiredMs: undefined,
    isNew: false,
    isRecovering: false,
  };
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) readField(reader, tag, fields);
  return { id: fields.id, reply: replyOf(fields) };
}

interface ReplyFields {
  id: number;
  kind: number;
  stamp: Stamp | undefined;
  version: Version | undefined;
  record: Uint8Array | undefined;
  checksum: number;
  tombstone: boolean;
  sizeBytes: number;
  epoch: number;
  code: string;
  message: string;
  expiresAtMs: number | undefined;
  expiredMs: number | undefined;
  isNew: boolean;
  isRecovering: boolean;
}

function readField(reader: ProtoReader, tag: number, fields: ReplyFields): void {
  switch (tag) {
    case 8:
      fields.id = reader.uint();
      return;
    case 16:
      fields.kind = reader.uint();
      return;
    case 26:
      fields.stamp = reader.stamp();
      return;
    case 34:
      fields.version = reader.version();
      return;
    case 42:
      fields.record = KINDS[fields.kind] === 'serial' ? reader.view() : reader.bytes();
      return;
    case 53:
      fields.checksum = reader.fixed32();
      return;
    case 56:
      fields.tombstone = reader.bool();
      return;
    case 64:
      fields.sizeBytes = reader.uint();
      return;
    case 72:
      fields.epoch = reader.uint();
      return;
    case 82:
      fields.code = reader.string();
      return;
    case 90:
      fields.message = reader.string();
      return;
    case 96:
      fields.expiresAtMs = reader.uint();
      return;
    case 104:
      fields.expiredMs = reader.uint();
      return;
    case 112:
      fields.isNew = reader.bool();
      return;
    case 120:
      fields.isRecovering = reader.bool();
      return;
    default:
      reader.skip(tag);
  }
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
