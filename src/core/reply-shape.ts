import { oneShape, type AllFields } from '../stdx/keep-shapes.js';
import type { DataReply, RecordDigest } from './messages.js';
import type { Stamp } from './version/version.js';

function blank(kind?: DataReply['kind'], stamp?: Stamp, expiredMs?: number): AllFields<DataReply> {
  return {
    kind,
    stamp,
    record: undefined,
    digest: undefined,
    expiredMs,
    isNew: undefined,
    isRecovering: undefined,
    version: undefined,
    body: undefined,
    epoch: undefined,
    code: undefined,
    message: undefined,
  };
}

/**
 * Compiled code then survives the first rare reply, such as the `fenced` of a ring change. The copy is
 * slow, so the functions below build the usual replies in that shape.
 */
export const shapedReply = oneShape<DataReply>(blank);

export function writtenReply(stamp: Stamp, isNew = false, isRecovering = false): DataReply {
  const reply = blank('written', stamp);
  reply.isNew = (isNew && !isRecovering) || undefined;
  reply.isRecovering = isRecovering || undefined;
  return reply as DataReply;
}

export function valueReply(
  record: Uint8Array | undefined,
  stamp: Stamp,
  expiredMs?: number,
): DataReply {
  const reply = blank('value', stamp, expiredMs);
  reply.record = record;
  return reply as DataReply;
}

export function digestReply(
  digest: RecordDigest | undefined,
  stamp: Stamp,
  expiredMs?: number,
): DataReply {
  const reply = blank('digest', stamp, expiredMs);
  reply.digest = digest;
  return reply as DataReply;
}

/** Returns the replica's clock, if the reply carries it. A shaped reply has the field either way. */
export function stampIn(reply: DataReply): Stamp | undefined {
  return 'stamp' in reply ? reply.stamp : undefined;
}
