import { byteText } from '../../stdx/byte-text.js';
import { readU32be, utf8Decode, utf8Encode } from '../../stdx/bytes.js';
import { crc32c } from '../../stdx/crc32c.js';
import { badUsage } from '../errors.js';
import { FieldWriter, readFields, type FieldReader } from '../fields.js';
import { RING_SIZE } from '../ring/token.js';
import type { ChangesRequest, NotePosition } from './feed-messages.js';

/** How far a consumer has read one member's notes. */
export interface MemberPosition {
  /** The member's `joinedEpoch`. */
  readonly member: number;
  /** Undefined if the member has not replied since the feed began. */
  readonly position: NotePosition | undefined;
  /** Some of its notes were missed, and no round has made up for them yet. */
  readonly isLost: boolean;
  /** How many of the next entries are older than the feed, so that their trimming is no loss. */
  readonly earlier?: number;
}

/** The whole state of a consumer. Any node can continue from it. */
export interface FeedCursor {
  /** Checksums of the cluster and the namespace's name, and of the prefix and the worker's share. */
  readonly scope: number;
  readonly filter: number;
  /** The epoch that turned the feed on. */
  readonly feed: number;
  /** The epoch of the last complete round. */
  readonly epoch: number;
  /** Differs from page to page, even if no position does. */
  readonly nonce: number;
  readonly members: readonly MemberPosition[];
  /** While a snapshot is sent: the cursor of its scan, which is empty at first. */
  readonly scan: string | undefined;
}

const FORMAT = 1;
const CHECKSUM = 4;
const MAX_CHARACTERS = 512 * 1024;

/** Encodes a cursor in base64url. Each member takes 19 bytes, which are about 25 characters. */
export function encodeFeedCursor(cursor: FeedCursor): string {
  const fields = new FieldWriter().u8(FORMAT).u32(cursor.scope).u32(cursor.filter);
  fields.u32(cursor.feed).u32(cursor.epoch).u48(cursor.nonce);
  fields.list(cursor.members, ({ member, position, isLost, earlier = 0 }) => {
    // Epochs stay far below 2^31, which leaves a bit for the flag.
    fields.u32(2 * member + Number(isLost));
    // Three bytes say whether there is a position, and hold `earlier` or a safe lower number.
    const mark = position === undefined ? 0 : Math.min(1 + earlier, 0xff_ffff);
    fields.u8(mark >>> 16).u16(mark & 0xffff);
    if (position !== undefined) fields.u32(position.chain).u48(position.number).u16(position.run);
  });
  fields.optional(cursor.scan, (scan) => fields.raw(utf8Encode(scan)));
  const text = btoa(byteText(fields.u32(crc32c(fields.view())).view()));
  return text.replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
}

/** Reverses `encodeFeedCursor`. @throws KvError KV_USAGE */
export function decodeFeedCursor(text: string): FeedCursor {
  const isText = text.length <= MAX_CHARACTERS && text.length % 4 !== 1 && /^[\w-]{8,}$/.test(text);
  const binary = isText ? atob(text.replaceAll('-', '+').replaceAll('_', '/')) : '';
  const bytes = Uint8Array.from(binary, (character) => character.charCodeAt(0));
  const end = bytes.length - CHECKSUM;
  const isIntact = bytes[0] === FORMAT && readU32be(bytes, end) === crc32c(bytes, 0, end);
  const cursor = isIntact ? readFields(bytes.subarray(1, end), readCursor) : undefined;
  if (cursor !== undefined) return cursor;
  throw badUsage('the cursor is incomplete or damaged; pass it exactly as the feed returned it');
}

/** Returns the checksums that tie a cursor to its request. */
export function feedIdentity(
  clusterId: string,
  {
    namespace,
    prefix,
    worker,
    workers,
  }: Pick<ChangesRequest, 'namespace' | 'prefix' | 'worker' | 'workers'>,
): Pick<FeedCursor, 'scope' | 'filter'> {
  const filter = crc32c(
    new FieldWriter()
      .u32(worker || 1)
      .u32(workers || 1)
      .raw(prefix)
      .view(),
  );
  return { scope: crc32c(utf8Encode(`${clusterId} ${namespace}`)), filter };
}

/** Returns the tokens of a worker's share, which ends before `toToken`. */
export function shareBounds(worker = 1, workers = 1): Record<'fromToken' | 'toToken', number> {
  const boundOf = (shares: number): number => Math.floor((shares * RING_SIZE) / workers);
  return { fromToken: boundOf(worker - 1), toToken: boundOf(worker) };
}

function readCursor(fields: FieldReader): FeedCursor {
  const readPosition = (): NotePosition => ({
    chain: fields.u32(),
    number: fields.u48(),
    run: fields.u16(),
  });
  return {
    scope: fields.u32(),
    filter: fields.u32(),
    feed: fields.u32(),
    epoch: fields.u32(),
    nonce: fields.u48(),
    members: fields.list(() => {
      const word = fields.u32();
      const mark = fields.u8() * 0x1_0000 + fields.u16();
      const position = mark === 0 ? undefined : readPosition();
      return {
        member: word >>> 1,
        position,
        isLost: word % 2 === 1,
        earlier: Math.max(0, mark - 1),
      };
    }),
    scan: fields.optional(() => utf8Decode(fields.raw())),
  };
}
