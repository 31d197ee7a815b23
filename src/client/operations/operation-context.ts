import type { ClientRequest } from '../../core/operations.js';
import type { RetryBudget } from '../../core/retry/retry-budget.js';
import type { RestampRules } from '../../core/retry/retry-state.js';
import type { Stamp, Version } from '../../core/version/version.js';
import type { Clock } from '../../env/clock.js';
import type { SendWindow } from '../../env/operation-window.js';
import type { Random } from '../../env/random.js';
import type { OwnRack } from '../cluster/own-rack.js';
import type { DirectQuorums } from '../direct/direct-quorums.js';
import type { RouteSources } from '../policies/route-policy.js';
import type { ClientConnection } from '../transport.js';
import type { LimitGates } from './limit-gates.js';
import type { RetryLoop } from './retry-loop.js';
import type { StallDetector } from './stall-detector.js';

/** The counters of a client's operations. */
export interface OperationStats {
  /** Operations that were also sent to a second node, because the first had stalled. */
  hedges: number;
  /** Those of them that succeeded on the second node first. */
  hedgesWon: number;
  /** Attempts that a rate limit refused. */
  rateLimited: number;
}

/** State shared by all operations of a client. */
export interface OperationContext extends RestampRules {
  readonly clock: Clock;
  readonly random: Random;
  /** Undefined if hedging is off. */
  readonly hedgeBudget: RetryBudget | undefined;
  readonly stalls: StallDetector;
  /** Undefined if direct quorums are off. */
  readonly direct?: DirectQuorums | undefined;
  /** Undefined if the client prefers no rack. */
  readonly rack?: OwnRack | undefined;
  readonly stats: OperationStats;
  readonly window: SendWindow;
  /** The cost of the operations that wait for replicas, outside the window. */
  readonly waiting: { bytes: number };
  /** Undefined if a rate limit's refusal goes back to the caller at once. */
  readonly gates: LimitGates | undefined;
  readonly retryLoop: RetryLoop;
  readonly sources: RouteSources;
  /** Called after a failure that refreshing the ring might avoid. */
  readonly refresh: () => void;
  /** Ensures that versions issued later are higher than this one. */
  readonly observe: (version: Stamp) => void;
  /** Returns a version higher than any this client has issued or observed. */
  readonly issue: () => Version;
  /** Once true, no new attempt starts. */
  readonly isClosed: () => boolean;
}

export interface OperationCall {
  readonly request: ClientRequest;
  /** Starts when the operation is sent, so it excludes time in the client's queue. */
  readonly timeoutMs: number;
  readonly start: number;
  readonly signal: AbortSignal | undefined;
  /** Whether it is one key of a call on many, which single calls may pass in the queue. */
  readonly isBulk?: boolean | undefined;
  /** Called when the operation leaves the queue and its timeout starts. */
  readonly onBegin?: (() => void) | undefined;
  /** Chooses the node of the first attempt, or returns undefined for the usual one. */
  readonly route?: (() => ClientConnection | undefined) | undefined;
}
