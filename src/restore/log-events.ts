import { FieldReader, FieldWriter } from '../core/fields.js';
import { RING_SIZE } from '../core/ring/token.js';
import type { Vote } from '../core/serial/serial-messages.js';
import type { DataKey } from '../core/version/data-key.js';
import { decodeRecordHead, decodeVerifiedRecord } from '../core/version/record-codec.js';
import type { RecordHead } from '../core/version/record.js';
import type { Version } from '../core/version/version.js';
import { assert } from '../stdx/assert.js';
import type { SegmentName } from './backup-log.js';

/** A removal is first, because it can have the same position as the value after it. */
const KINDS = ['removed', 'stored', 'corrupt', 'hinted', 'proposed'] as const;
/** Flags the kind of an event that has `savedBytes`. */
const COMPRESSED = 0x80;

/** What one node's log says about one key. Encoded events sort by node, then in log order. */
export interface KeyEvent {
  /** The index of the node's log. */
  readonly source: number;
  readonly segment: number;
  readonly position: number;
  readonly kind: (typeof KINDS)[number];
  /** The length of the record at that position. */
  readonly length: number;
  /** How much shorter it is there, if it is compressed. */
  readonly savedBytes?: number;
  /** The record, or only its head if it is large. */
  readonly bytes: Uint8Array;
  /** The version of the proposal, or the version that a corrupt record claims. */
  readonly version?: Version | undefined;
  /** Completes the name of a large record's segment, so that reading it needs no manifest. */
  readonly file?: Omit<SegmentName, 'number'> | undefined;
}

/** A change of a node's head or open proposal in a serial partition. It sorts like a `KeyEvent`. */
export interface VoteEvent extends Pick<KeyEvent, 'source' | 'segment' | 'position'> {
  readonly kind: 'head' | 'open';
  /** Undefined for a removal. `unfinishedMs` is the time of its open proposal or oldest intent. */
  readonly vote: (Vote & { readonly unfinishedMs?: number | undefined }) | undefined;
}

/** The order of a token's subjects. */
const SUBJECTS = ['partition', 'key', 'id'] as const;

/** What events are about. The `key` of an id starts with its partition, as a field. */
export interface Subject extends DataKey {
  readonly kind: (typeof SUBJECTS)[number];
}

/** Returns the first token of one of the ring's equal pieces. */
export function firstTokenOf(piece: number, pieces: number): number {
  return Math.ceil((piece * RING_SIZE) / pieces);
}

/** The result starts with the token's piece, as u16be. */
export function encodeSubject(
  { namespace, token, key }: DataKey,
  kind: Subject['kind'],
  pieces: number,
): Uint8Array {
  return new FieldWriter()
    .u16(Math.floor((token * pieces) / RING_SIZE))
    .u32(namespace)
    .u32(token)
    .u8(SUBJECTS.indexOf(kind))
    .raw(key)
    .copy();
}

export function decodeSubject(bytes: Uint8Array): Subject {
  const fields = new FieldReader(bytes.subarray(2));
  return {
    namespace: fields.u32(),
    token: fields.u32(),
    kind: SUBJECTS[fields.u8()]!,
    key: fields.raw(),
  };
}

/** The result is valid only until the next call of an encoder. */
export function encodeKeyEvent(event: KeyEvent): Uint8Array {
  const fields = new FieldWriter().u16(event.source).u32(event.segment).u32(event.position);
  const { kind, length, savedBytes = 0 } = event;
  fields.u8(KINDS.indexOf(kind) + (savedBytes > 0 ? COMPRESSED : 0)).u32(length);
  if (savedBytes > 0) fields.u32(savedBytes);
  return fields
    .optional(event.version, (one) => fields.version(one))
    .optional(event.file, ({ seed, bytes }) => fields.u32(seed).u32(bytes))
    .raw(event.bytes)
    .view();
}

export function decodeKeyEvent(bytes: Uint8Array): KeyEvent {
  const fields = new FieldReader(bytes);
  const source = fields.u16();
  const segment = fields.u32();
  const position = fields.u32();
  const kind = fields.u8();
  return {
    source,
    segment,
    position,
    kind: KINDS[kind % COMPRESSED]!,
    length: fields.u32(),
    savedBytes: kind < COMPRESSED ? 0 : fields.u32(),
    version: fields.optional(() => fields.version()),
    file: fields.optional(() => ({ seed: fields.u32(), bytes: fields.u32() })),
    bytes: fields.raw(),
  };
}

/** Returns the head of an event's intact record. */
export function headOfEvent({ bytes, length }: KeyEvent): RecordHead {
  const head =
    bytes.length === length ? decodeVerifiedRecord(bytes) : decodeRecordHead(bytes, length);
  assert(typeof head === 'object', 'the record was verified when the log was read');
  return head;
}

export function encodeVoteEvent({ source, segment, position, kind, vote }: VoteEvent): Uint8Array {
  const fields = new FieldWriter().u16(source).u32(segment).u32(position);
  // As in `KINDS`, a removal sorts first.
  fields.optional(vote, ({ ballot, version, unfinishedMs }) =>
    fields
      .version(ballot)
      .version(version)
      .optional(unfinishedMs, (ms) => fields.u48(ms)),
  );
  return fields.u8(Number(kind === 'open')).view();
}

export function decodeVoteEvent(bytes: Uint8Array): VoteEvent {
  const fields = new FieldReader(bytes);
  return {
    source: fields.u16(),
    segment: fields.u32(),
    position: fields.u32(),
    vote: fields.optional(() => ({
      ballot: fields.version(),
      version: fields.version(),
      unfinishedMs: fields.optional(() => fields.u48()),
    })),
    kind: fields.u8() === 0 ? 'head' : 'open',
  };
}
