/** The sequential specification that a concurrent history is checked against. */
export interface Model<State extends string | number, Operation> {
  readonly initial: State;
  /**
   * Returns the next state, or undefined if the operation's result is impossible in this state.
   * States compare with `===`.
   */
  readonly step: (state: State, operation: Operation) => State | undefined;
  /** True only for operations that never change the state. */
  readonly isRead: (operation: Operation) => boolean;
}

/** An operation that took effect at one point between its start and its end. */
export interface TimedOperation<Operation> {
  readonly operation: Operation;
  readonly startAt: number;
  readonly endAt: number;
}

/**
 * An operation that may have taken effect, at most once per entry of `startsAt`. The nth occurrence
 * lies between the nth start and `endAt`. This models writes with an unknown outcome.
 */
export interface PossibleEffect<Operation> {
  readonly operation: Operation;
  /** Ascending. */
  readonly startsAt: readonly number[];
  readonly endAt: number;
}

export interface ConcurrentHistory<Operation> {
  /** In start order. */
  readonly calls: readonly TimedOperation<Operation>[];
  readonly effects: readonly PossibleEffect<Operation>[];
  /**
   * Indexes of the effects that can change a call's result when placed directly before it. Defaults
   * to all effects. The search skips every other pair of effect and call.
   */
  readonly effectsBefore?: (call: number) => readonly number[];
}
