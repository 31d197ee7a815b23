import { fromHex, readU32be, utf8Decode, utf8Encode } from '../stdx/bytes.js';
import { crc32c } from '../stdx/crc32c.js';
import { badUsage } from './errors.js';
import { FieldWriter, readFields, type FieldReader } from './fields.js';
import type { Moment } from './serial/snapshot-messages.js';

/** All that a node needs to read an open snapshot, so that any node can. */
export interface SnapshotToken extends Moment {
  readonly id: number;
  /** The `scopeChecksum` of its cluster and namespace. */
  readonly scope: number;
  readonly placementEpoch: number;
  readonly leaseMs: number;
}

const FORMAT = 1;
const CHECKSUM = 4;
const MAX_CHARACTERS = 64 * 1024;

/** Encodes `format u8 | id u48 | scope u32 | epoch u32 | lease u32 | moment | crc32c` as hex. */
export function encodeToken(token: SnapshotToken): string {
  const { id, scope, placementEpoch, leaseMs } = token;
  const fields = new FieldWriter().u8(FORMAT).u48(id).u32(scope).u32(placementEpoch).u32(leaseMs);
  return writeMoment(fields, token).u32(crc32c(fields.view())).view().toHex();
}

/** Reverses `encodeToken`. @throws KvError KV_USAGE */
export function decodeToken(text: string): SnapshotToken {
  const bytes = text.length > MAX_CHARACTERS ? undefined : fromHex(text);
  const end = (bytes?.length ?? 0) - CHECKSUM;
  const isIntact =
    bytes?.[0] === FORMAT && end > 0 && readU32be(bytes, end) === crc32c(bytes, 0, end);
  const token = isIntact ? readFields(bytes.subarray(1), readToken) : undefined;
  if (token !== undefined) return token;
  if (parseSnapshotId(text) !== undefined)
    throw badUsage(`${text} is a snapshot's id: pass its token instead, or cancel it as a job`, {
      hints: ['kv job list'],
    });
  throw badUsage(
    "the snapshot's token is incomplete or damaged; pass it exactly as it was returned",
  );
}

function readToken(fields: FieldReader): SnapshotToken {
  const own = { id: fields.u48(), scope: fields.u32(), placementEpoch: fields.u32() };
  return { ...own, leaseMs: fields.u32(), ...readMoment(fields) };
}

export function writeMoment(fields: FieldWriter, { cutMs, timeMs, absent }: Moment): FieldWriter {
  return fields
    .u48(cutMs)
    .u48(timeMs)
    .list(absent, (nodeId) => fields.bytes(utf8Encode(nodeId)));
}

export function readMoment(fields: FieldReader): Moment {
  return {
    cutMs: fields.u48(),
    timeMs: fields.u48(),
    absent: fields.list(() => utf8Decode(fields.bytes())),
  };
}

/** Returns the name under which `kv job` knows a snapshot. */
export function formatSnapshotId(id: number): string {
  return `snapshot-${id.toString(16).padStart(12, '0')}`;
}

/** Reverses `formatSnapshotId`. */
export function parseSnapshotId(text: string): number | undefined {
  const digits = /^snapshot-([\da-f]{12})$/.exec(text)?.[1];
  return digits === undefined ? undefined : Number.parseInt(digits, 16);
}
