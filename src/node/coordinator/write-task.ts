import type { KvError } from '../../core/errors.js';
import type { ClientRequest, WriteWarning } from '../../core/operations.js';
import type { StoredRecord } from '../../core/version/record.js';
import type { Version } from '../../core/version/version.js';
import type { Route } from '../routing/route.js';
import type { TraceRecorder } from '../routing/trace-recorder.js';

export type WriteClientRequest = Extract<ClientRequest, { kind: 'put' | 'delete' }>;

/** An acknowledged write. */
export interface WriteResult {
  readonly version: Version;
  /** Names of the replicas that confirmed before the acknowledgement. */
  readonly acks: readonly string[];
  readonly warnings: readonly WriteWarning[];
  readonly route: Route;
  /** `siblings` only: the context for the client's next write. */
  readonly context?: Uint8Array | undefined;
  /** With `reportsNew`: enough replicas for the level had only older versions before. */
  readonly isNew?: boolean | undefined;
  /** The higher version that was stored in place of a merged write. */
  readonly overwrittenBy?: Version | undefined;
  /** The write shared a flight with others. */
  readonly isHot?: true | undefined;
}

export interface WriteTask {
  /** The record to replicate: a sibling set that an owner has stored, or a restored record. */
  readonly assigned?: StoredRecord | undefined;
  /** Set if `assigned` comes from a backup: the id of its namespace, which may have any mode. */
  readonly restoresInto?: number | undefined;
  readonly request: WriteClientRequest;
  /** Asks for `isNew` in the result. */
  readonly reportsNew?: boolean | undefined;
  /** The token of the key, if the caller knows it. */
  readonly token?: number | undefined;
  /** Monotonic time. */
  readonly deadlineMs: number;
  readonly trace: TraceRecorder | undefined;
  /** Called exactly once. */
  readonly done: (result: WriteResult | KvError) => void;
}
