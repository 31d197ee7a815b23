import type { KvError } from '../../core/errors.js';
import type { Version } from '../../core/version/version.js';

/** An operation whose client has just got the result. */
export interface EndedOperation {
  readonly client: string;
  readonly kind: string;
  readonly namespace: string;
  readonly key: string;
  /** The keys whose replicas must work for it to succeed, if that is more than `key`. */
  readonly needs?: readonly string[] | undefined;
  readonly level: string;
  readonly startMs: number;
  /** Its id in the `lww` history. */
  readonly id?: number | undefined;
  /** The versions that it wrote or read, or why it failed. */
  readonly result: readonly Version[] | KvError;
}
