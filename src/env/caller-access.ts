import type { KvError } from '../core/errors.js';
import type { NamespaceMode } from '../core/metadata/cluster-metadata.js';
import type { ClientRequest, ClientResult } from '../core/operations.js';
import type { ScanRequest, ScanResult } from '../core/scan/scan-messages.js';
import type { LeaseRequest, PartitionSnapshot, SnapshotLease } from '../core/snapshot.js';

/** A user name and a password, as a client sent them. */
export interface Credentials {
  readonly user: string;
  readonly password: string;
}

/**
 * Returns a serial key as the replica in this process has committed it, or undefined if the key must
 * be read from a quorum. It may be stale, so only a write that is conditional on it may use it.
 */
export type Guess = (namespace: string, key: Uint8Array) => Promise<PartitionSnapshot | undefined>;

/** Whether an operation that lacks replicas may be tried again at this monotonic time. */
export type MayWait = (retryMs: number, mayHaveApplied: boolean) => boolean;

/** An operation that has started. */
export interface RunningOperation {
  /** Ends its wait for missing replicas before its deadline. */
  waitWhile(mayWait: MayWait): void;
  /** Tries to keep it from applying. Its result says whether that came in time. */
  cancel(): void;
}

/** One caller's access to the data, through a node or a router. Every call checks permissions. */
export interface CallerAccess {
  /** Undefined for an anonymous caller. */
  readonly user: string | undefined;
  /** Equal for callers that have the same rights and audit lines, so that they may share work. It changes when the audit setting does. */
  readonly identity: string;
  /** Aborts when the login is no longer accepted, for example after a revocation. */
  readonly ended: AbortSignal;
  /**
   * Runs an operation, and retries where that is safe. A write without a version gets one, which
   * retries keep as its request id once it may have applied. `done` is called exactly once, possibly
   * before this returns. Returns undefined if the operation is refused at once.
   */
  execute(
    request: ClientRequest,
    remainingMs: number,
    done: (result: ClientResult | KvError) => void,
  ): RunningOperation | undefined;
  /** Only a node has a replica to guess from. */
  readonly guess?: Guess;
  /** Whether this node reaches no other machine. A router has no peers to miss. */
  readonly isAlone?: () => boolean;
  /** Returns one page of a scan. @throws KvError */
  scan(request: ScanRequest, remainingMs: number): Promise<ScanResult>;
  /** Opens, renews or closes a snapshot. @throws KvError */
  lease(request: LeaseRequest, remainingMs: number): Promise<SnapshotLease>;
  /** Returns the error that an operation would get for a missing role, and audits the refusal. */
  refusal(action: 'read' | 'write', namespace: string): KvError | undefined;
  /** Unlike `refusal`, this audits nothing. Without a namespace, the role must cover all of them. */
  mayRead(namespace: string | undefined): boolean;
  /** Returns the id that a namespace has as far as it is known here, or 0. */
  idOf(namespace: string): number;
  /** Returns the mode of a namespace as far as it is known here, without waiting. */
  modeOf(namespace: string): NamespaceMode | undefined;
  /**
   * Looks a namespace up, and with `create` creates a missing one in serial mode.
   * @throws KvError if it must be created and this caller cannot do that
   */
  openNamespace(
    name: string,
    options: { readonly create: boolean },
  ): Promise<NamespaceMode | undefined>;
  /** Releases the access. Operations that have started still finish. */
  close(): void;
}

/** Logs one connection in: with a password, or else by its certificate or anonymously. @throws KvError */
export type LogIn = (credentials?: Credentials) => Promise<CallerAccess>;
