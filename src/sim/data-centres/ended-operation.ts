import type { KvError } from '../../core/errors.js';
import { partitionOf } from '../../core/ring/token.js';
import type { Version } from '../../core/version/version.js';
import { byteText } from '../../stdx/byte-text.js';
import { utf8Encode } from '../../stdx/bytes.js';

/** An operation whose client has just got the result. */
export interface EndedOperation {
  readonly client: string;
  readonly kind: string;
  readonly namespace: string;
  readonly key: string;
  /** The keys whose replicas must work for it to succeed, if that is more than `key`. */
  readonly needs?: readonly string[] | undefined;
  /** Set for a transaction across partitions: the keys that it writes, and its id. */
  readonly locks?: readonly string[] | undefined;
  readonly isWrite?: boolean;
  /** Whether it has returned without doing what it came for, such as a payment without funds. */
  readonly isRefused?: boolean | undefined;
  readonly level: string;
  readonly startMs: number;
  /** Set for a read of a snapshot: when its opening began and ended. */
  readonly opening?: { readonly startMs: number; readonly endMs: number } | undefined;
  /** Its id in the `lww` history. */
  readonly id?: number | undefined;
  /** The versions that it wrote or read, or why it failed. */
  readonly result: readonly Version[] | KvError;
}

export interface TimedOperation extends EndedOperation {
  readonly endMs: number;
}

/** The keys of a serial call. */
export interface CallKeys {
  readonly reads?: readonly string[] | undefined;
  readonly writes?: readonly string[] | undefined;
  readonly id?: string | undefined;
  /** The keys of other calls with that id, one of which may have its receipt. */
  readonly earlier?: readonly string[] | undefined;
}

/** An id counts as a key, because its own partition says where its receipt is. */
export function needsOf(call: CallKeys): Pick<EndedOperation, 'needs' | 'locks' | 'isWrite'> {
  const { reads = [], writes = [], id, earlier = [] } = call;
  const ids = id === undefined ? [] : [id];
  const keys = [...reads, ...writes, ...earlier];
  const partitions = new Set(keys.map((key) => byteText(partitionOf(utf8Encode(key)))));
  const locks = partitions.size > 1 ? [...writes, ...ids] : undefined;
  return { needs: [...keys, ...ids], locks, isWrite: writes.length > 0 };
}
