import type { Version } from './version/version.js';
import type { TraceView } from './views/trace-views.js';

/** A client operation, which any node can coordinate. */
export type ClientRequest =
  | {
      readonly kind: 'get';
      readonly namespace: string;
      readonly key: Uint8Array;
      readonly level: string;
      readonly trace: boolean;
    }
  | {
      readonly kind: 'exists';
      readonly namespace: string;
      readonly key: Uint8Array;
      readonly level: string;
      readonly trace: boolean;
    }
  | ({
      readonly kind: 'put';
      readonly value: Uint8Array;
      readonly ttlMs: number | undefined;
    } & ClientWrite)
  | ({ readonly kind: 'delete' } & ClientWrite);

/** The fields common to put and delete. */
interface ClientWrite {
  readonly namespace: string;
  readonly key: Uint8Array;
  readonly level: string;
  readonly trace: boolean;
  /**
   * The version chosen by the operation's originator. Only the originator may restamp, so a
   * coordinator replies KV_SUPERSEDED if the key has a newer version. Undefined makes the
   * coordinator the originator (plain unary callers).
   */
  readonly version: Version | undefined;
}

/** The coordinator's response to a successful operation. */
export type ClientResult =
  | {
      readonly kind: 'read';
      readonly found: boolean;
      /** Absent for `exists` and when not found. */
      readonly value: Uint8Array | undefined;
      /** Version of the winning record or tombstone. */
      readonly version: Version | undefined;
      readonly expiresAtMs: number | undefined;
      readonly coordinator: string;
      readonly tookMs: number;
      readonly trace: TraceView | undefined;
    }
  | {
      readonly kind: 'written';
      /** The acknowledged version. Equals the requested version, if there was one. */
      readonly version: Version;
      /** Names of the replicas that had acknowledged when the response was sent. */
      readonly acks: readonly string[];
      readonly coordinator: string;
      readonly tookMs: number;
      /** Warnings for stderr, such as fewer members than the replication factor. */
      readonly warnings: readonly string[];
      readonly trace: TraceView | undefined;
    };
