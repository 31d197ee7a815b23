import type { KvError } from '../../core/errors.js';
import type { ChangesRequest, ChangesResult, FeedReader } from '../../core/feed/feed-messages.js';
import type { ClientRequest, ClientResult } from '../../core/operations.js';
import type { ScanRequest, ScanResult } from '../../core/scan/scan-messages.js';
import type { Caller } from '../../core/security/caller.js';
import type { LeaseRequest, SnapshotLease } from '../../core/snapshot.js';
import type { SlowLog } from '../../measures/slow-log.js';

/** The caller and its remaining timeout. */
export interface CallContext {
  readonly caller: Caller;
  readonly remainingMs: number;
  /** Aborts when the caller cancels. Only a unary write on a router has one. */
  readonly signal?: AbortSignal | undefined;
}

/** What serves kv.v1.Kv: a node's coordinator, or a router. */
export interface DataFacade {
  readonly slow?: SlowLog;
  /** `done` is called exactly once, possibly before this returns. */
  execute(
    request: ClientRequest,
    context: CallContext,
    done: (result: ClientResult | KvError) => void,
  ): void;
  /** Returns one page of a scan. @throws KvError */
  readonly scan: (request: ScanRequest, remainingMs: number, caller: Caller) => Promise<ScanResult>;
  /** Opens, renews or closes a snapshot. @throws KvError */
  readonly lease: (
    request: LeaseRequest,
    remainingMs: number,
    caller: Caller,
  ) => Promise<SnapshotLease>;
  /** Returns one page of a change feed. @throws KvError */
  readonly changes: (
    request: ChangesRequest,
    remainingMs: number,
    by: { readonly caller: Caller; readonly reader: FeedReader },
  ) => Promise<ChangesResult>;
  /** This node's cluster id; empty until it belongs to a cluster. */
  readonly clusterId: () => string;
  /** Only on a router: its data centre. */
  readonly router?: { readonly dc: () => string };
}
