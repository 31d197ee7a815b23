import type { NodeId } from '../metadata/cluster-metadata.js';
import type { Version } from '../version/version.js';

/** The steps of a snapshot, and then why it may end. See node/serial/SNAPSHOTS.md. */
export const SNAPSHOT_ACTIONS = ['keep', 'barrier', 'seal', 'renew', 'close', 'cancel'] as const;

/** Opens, renews or ends a snapshot on one replica. It replies `clocks`, `done` or `lacks`. */
export interface SnapshotStep {
  readonly kind: 'snapshot';
  readonly action: (typeof SNAPSHOT_ACTIONS)[number];
  readonly id: number;
  /** How long the replica holds the snapshot from now on. */
  readonly leaseMs?: number | undefined;
  /** With `keep`: the tokens of the given keys. Undefined for a whole namespace. */
  readonly tokens?: readonly number[] | undefined;
  /** With `barrier` and `seal`. */
  readonly moment?: Moment | undefined;
}

/** What the opening of a snapshot has chosen. */
export interface Moment {
  /** The snapshot has the records whose version times are not later. */
  readonly cutMs: number;
  /** The wall time by which it judges expiry. */
  readonly timeMs: number;
  /** The members that take no part in it. */
  readonly absent: readonly NodeId[];
}

/** `intents` reads no record, and lists only the keys that intents write. */
export const RECORDS_CONTENTS = ['values', 'heads', 'intents'] as const;

/** Asks a replica for the records of some keys that are newer than the sender's. */
export interface RecordsQuery {
  readonly kind: 'records';
  /** The snapshot through which to read. Without one, the replica reads its current records. */
  readonly id: number | undefined;
  /** Later records and unfinished writes do not count. */
  readonly cutMs: number | undefined;
  readonly content: (typeof RECORDS_CONTENTS)[number];
  readonly keys: readonly { readonly key: Uint8Array; readonly known: Version | undefined }[];
}

export interface ClocksReply {
  readonly kind: 'clocks';
  /** Not below any version that the replica has seen. */
  readonly versionMs: number;
  readonly timeMs: number;
}

/** `at` is a position in the query's keys. */
export interface RecordsReply {
  readonly kind: 'records';
  /** The number of leading keys that it covers. Large values leave out the others. */
  readonly count: number;
  readonly records: readonly NewerRecord[];
  /** The highest version that an open proposal or an intent would at least give to a key. */
  readonly pending: readonly { readonly at: number; readonly version: Version }[];
  /** The keys for which the replica cannot vouch. */
  readonly refused: readonly number[];
  /** Changes when the replica may have dropped an unfinished write that it has not committed. */
  readonly skips: number;
  /** The highest purge watermark among the keys. */
  readonly watermarkMs: number;
}

interface NewerRecord {
  readonly at: number;
  /** The record or its head, and the record's length. */
  readonly bytes: Uint8Array;
  readonly length: number;
  readonly watermarkMs: number;
}

/** An upper bound on the fixed fields of a message, and of one of its items. */
const PART_BYTES = 64;

/** Returns an upper bound on the encoded size of a message. */
export function snapshotMessageBytes(body: SnapshotStep | RecordsQuery | RecordsReply): number {
  if (body.kind === 'snapshot')
    return PART_BYTES * (1 + (body.moment?.absent.length ?? 0)) + 4 * (body.tokens?.length ?? 0);
  if ('keys' in body)
    return body.keys.reduce((sum, { key }) => sum + PART_BYTES + key.length, PART_BYTES);
  const fixed = PART_BYTES * (1 + body.pending.length + body.refused.length);
  return body.records.reduce((sum, { bytes }) => sum + PART_BYTES + bytes.length, fixed);
}
