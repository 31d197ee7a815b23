import {
  DIRECT_ROLES,
  INDIRECT_REASONS,
  type DirectPart,
  type DirectReply,
  type Fallback,
  type IndirectReason,
} from '../../core/direct.js';
import { BadFrame } from './bad-frame.js';
import type { ProtoReader, Writable } from './proto-reader.js';
import type { ProtoWriter } from './proto-writer.js';

/** The field numbers of a direct part. */
const PART = {
  role: 1,
  epoch: 2,
  replicas: 3,
  needed: 4,
  missed: 6,
  nowMs: 7,
  waitedMs: 8,
} as const;
/** The field numbers of its reply. */
const REPLY = { declined: 1, checksum: 2, needed: 3, nowMs: 4, stalledMs: 5, vote: 6 } as const;
/** The field numbers of a fallback. */
const FALLBACK = { reason: 1, isCounted: 3, lostMs: 4 } as const;

/** Clients report these times, so no single report may outweigh a node's own measurements. */
const REPORTED_MS_MAX = 60_000;

export function writeDirectPart(writer: ProtoWriter, field: number, part: DirectPart): void {
  const start = writer.begin(field);
  writer.uint(PART.role, DIRECT_ROLES.indexOf(part.role));
  writer.uint(PART.epoch, part.epoch);
  writer.uint(PART.replicas, part.replicas);
  writer.uint(PART.needed, part.needed);
  if (part.missed !== undefined) writer.stringAlways(PART.missed, part.missed);
  writer.uint(PART.nowMs, part.nowMs);
  if (part.waitedMs !== undefined)
    writer.uintAlways(PART.waitedMs, Math.round(1000 * part.waitedMs));
  writer.end(start);
}

/** @throws BadFrame */
export function readDirectPart(reader: ProtoReader): DirectPart {
  const role = DIRECT_ROLES[0];
  return reader.message<Writable<DirectPart>>(
    { role, epoch: 0, replicas: 0, needed: 0, waitedMs: undefined, nowMs: 0, missed: undefined },
    readPartField,
  );
}

function readPartField(reader: ProtoReader, field: number, part: Writable<DirectPart>): void {
  if (field === PART.role) part.role = roleAt(reader.uint());
  else if (field === PART.epoch) part.epoch = reader.uint();
  else if (field === PART.replicas) part.replicas = reader.uint();
  else if (field === PART.needed) part.needed = reader.uint();
  else if (field === PART.missed) part.missed = reader.string();
  else if (field === PART.nowMs) part.nowMs = reader.uint();
  else if (field === PART.waitedMs) part.waitedMs = reportedMs(reader);
}

export function writeDirectReply(writer: ProtoWriter, field: number, reply: DirectReply): void {
  const start = writer.begin(field);
  if (reply.declined !== undefined)
    writer.uintAlways(REPLY.declined, INDIRECT_REASONS.indexOf(reply.declined));
  writer.uint(REPLY.checksum, reply.checksum);
  writer.uint(REPLY.needed, reply.needed);
  writer.uint(REPLY.nowMs, reply.nowMs);
  writer.uint(REPLY.stalledMs, Math.round(1000 * (reply.stalledMs ?? 0)));
  if (reply.vote !== undefined) writer.version(REPLY.vote, reply.vote);
  writer.end(start);
}

/** @throws BadFrame */
export function readDirectReply(reader: ProtoReader): DirectReply {
  return reader.message<Writable<DirectReply>>(
    { declined: undefined, checksum: 0, needed: 0, nowMs: 0, stalledMs: 0, vote: undefined },
    readReplyField,
  );
}

function readReplyField(reader: ProtoReader, field: number, reply: Writable<DirectReply>): void {
  if (field === REPLY.declined) reply.declined = reasonAt(reader.uint());
  else if (field === REPLY.checksum) reply.checksum = reader.uint();
  else if (field === REPLY.needed) reply.needed = reader.uint();
  else if (field === REPLY.nowMs) reply.nowMs = reader.uint();
  else if (field === REPLY.stalledMs) reply.stalledMs = reportedMs(reader);
  else if (field === REPLY.vote) reply.vote = reader.version();
}

export function writeFallback(writer: ProtoWriter, field: number, fallback: Fallback): void {
  const start = writer.begin(field);
  writer.uint(FALLBACK.reason, INDIRECT_REASONS.indexOf(fallback.reason));
  writer.bool(FALLBACK.isCounted, fallback.isCounted);
  writer.uint(FALLBACK.lostMs, Math.round(1000 * fallback.lostMs));
  writer.end(start);
}

/** @throws BadFrame */
export function readFallback(reader: ProtoReader): Fallback {
  return reader.message({ reason: reasonAt(0), lostMs: 0, isCounted: false }, readFallbackField);
}

function readFallbackField(reader: ProtoReader, field: number, to: Writable<Fallback>): void {
  if (field === FALLBACK.reason) to.reason = reasonAt(reader.uint());
  else if (field === FALLBACK.isCounted) to.isCounted = reader.bool();
  else if (field === FALLBACK.lostMs) to.lostMs = reportedMs(reader);
}

function roleAt(position: number): DirectPart['role'] {
  const role = DIRECT_ROLES[position];
  if (role === undefined) throw new BadFrame(`a direct part with the unknown role ${position}`);
  return role;
}

function reportedMs(reader: ProtoReader): number {
  return Math.min(REPORTED_MS_MAX, reader.uint() / 1000);
}

/** A later release may have more reasons. */
function reasonAt(position: number): IndirectReason {
  return INDIRECT_REASONS[position] ?? 'refused';
}
