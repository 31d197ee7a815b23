import type { KvError } from '../../core/errors.js';
import type { ClientRequest, ClientResult } from '../../core/operations.js';
import type { Caller } from '../../core/security/caller.js';
import type { Action } from '../../core/security/rights.js';

/** A call on the client port, and how it ended. */
export interface ObservedCall {
  readonly caller: Caller;
  /** Such as `ChangeNamespace`. For `Forward`, the forwarded method. */
  readonly method: string;
  /** The target of a forwarded call, as the client wrote it. */
  readonly node?: string | undefined;
  /** `login` if the caller is not accepted at all. */
  readonly action: Action | 'login';
  /** As the client wrote it. */
  readonly namespace?: string | undefined;
  /** Absent if the call was refused. It never holds a password. */
  readonly request?: unknown;
  readonly response?: unknown;
  readonly error?: KvError | undefined;
}

/** Learns what clients do. */
export interface CallObserver {
  /**
   * Reports a refusal, the opening of a stream, or the result of a unary call. The client gets that
   * result once the returned promise has resolved; it must not reject.
   */
  call(call: ObservedCall): void | Promise<void>;
  /** Whether to report permitted data operations. Called once for each. */
  watchesData(): boolean;
  operation(caller: Caller, request: ClientRequest, result: ClientResult | KvError): void;
}
