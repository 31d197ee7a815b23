import {
  DIRECT_ROLES,
  INDIRECT_REASONS,
  type DirectPart,
  type DirectReply,
  type Fallback,
  type IndirectReason,
} from '../../core/direct.js';
import type { Version } from '../../core/version/version.js';
import { BadFrame } from './bad-frame.js';
import type { ProtoReader } from './proto-reader.js';
import type { ProtoWriter } from './proto-writer.js';

/** Clients report these times, so no single report may outweigh a node's own measurements. */
const REPORTED_MS_MAX = 60_000;

export function writeDirectPart(writer: ProtoWriter, field: number, part: DirectPart): void {
  const start = writer.begin(field);
  writer.uint(1, DIRECT_ROLES.indexOf(part.role));
  writer.uint(2, part.epoch);
  writer.uint(3, part.replicas);
  writer.uint(4, part.needed);
  if (part.missed !== undefined) writer.stringAlways(6, part.missed);
  writer.uint(7, part.nowMs);
  if (part.waitedMs !== undefined) writer.uintAlways(8, Math.round(1000 * part.waitedMs));
  writer.end(start);
}

/** @throws BadFrame */
export function readDirectPart(reader: ProtoReader): DirectPart {
  const outer = reader.enter();
  let position = 0;
  let epoch = 0;
  let replicas = 0;
  let needed = 0;
  let waitedMs: number | undefined;
  let nowMs = 0;
  let missed: string | undefined;
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 8) position = reader.uint();
    else if (tag === 16) epoch = reader.uint();
    else if (tag === 24) replicas = reader.uint();
    else if (tag === 32) needed = reader.uint();
    else if (tag === 50) missed = reader.string();
    else if (tag === 56) nowMs = reader.uint();
    else if (tag === 64) waitedMs = reportedMs(reader);
    else reader.skip(tag);
  }
  reader.leave(outer);
  const role = DIRECT_ROLES[position];
  if (role === undefined) throw new BadFrame(`a direct part with the unknown role ${position}`);
  return { role, epoch, replicas, needed, waitedMs, nowMs, missed };
}

export function writeDirectReply(writer: ProtoWriter, field: number, reply: DirectReply): void {
  const start = writer.begin(field);
  if (reply.declined !== undefined) writer.uintAlways(1, INDIRECT_REASONS.indexOf(reply.declined));
  writer.uint(2, reply.checksum);
  writer.uint(3, reply.needed);
  writer.uint(4, reply.nowMs);
  writer.uint(5, Math.round(1000 * (reply.stalledMs ?? 0)));
  if (reply.vote !== undefined) writer.version(6, reply.vote);
  writer.end(start);
}

/** @throws BadFrame */
export function readDirectReply(reader: ProtoReader): DirectReply {
  const outer = reader.enter();
  let declined: IndirectReason | undefined;
  let checksum = 0;
  let nowMs = 0;
  let needed = 0;
  let stalledMs = 0;
  let vote: Version | undefined;
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 8) declined = reasonAt(reader.uint());
    else if (tag === 16) checksum = reader.uint();
    else if (tag === 24) needed = reader.uint();
    else if (tag === 32) nowMs = reader.uint();
    else if (tag === 40) stalledMs = reportedMs(reader);
    else if (tag === 50) vote = reader.version();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return { declined, checksum, needed, nowMs, stalledMs, vote };
}

export function writeFallback(writer: ProtoWriter, field: number, fallback: Fallback): void {
  const start = writer.begin(field);
  writer.uint(1, INDIRECT_REASONS.indexOf(fallback.reason));
  writer.bool(3, fallback.isCounted);
  writer.uint(4, Math.round(1000 * fallback.lostMs));
  writer.end(start);
}

/** @throws BadFrame */
export function readFallback(reader: ProtoReader): Fallback {
  const outer = reader.enter();
  let position = 0;
  let lostMs = 0;
  let isCounted = false;
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === 8) position = reader.uint();
    else if (tag === 24) isCounted = reader.bool();
    else if (tag === 32) lostMs = reportedMs(reader);
    else reader.skip(tag);
  }
  reader.leave(outer);
  return { reason: reasonAt(position), lostMs, isCounted };
}

function reportedMs(reader: ProtoReader): number {
  return Math.min(REPORTED_MS_MAX, reader.uint() / 1000);
}

/** A later release may have more reasons. */
function reasonAt(position: number): IndirectReason {
  return INDIRECT_REASONS[position] ?? 'refused';
}
