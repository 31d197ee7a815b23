import { assert } from '../../../stdx/assert.js';
import { CallList, type Entry } from './call-list.js';
import type { ConcurrentHistory, Model } from './model.js';
import { Taken } from './taken.js';

/**
 * Whether the model allows an order of all calls, and some of the possible effects, that respects
 * real time. An operation that ended before another started must come first. `undecided` means that
 * the search ran out of steps.
 */
export type Linearization =
  | { readonly kind: 'linearizable' }
  | {
      readonly kind: 'not-linearizable';
      /** The call that blocks the longest order found, and the last calls of that order. */
      readonly stuck: number;
      readonly before: readonly number[];
    }
  | { readonly kind: 'undecided' };

/** How many calls of the longest order to report. */
const MAX_REPORTED = 4;

/**
 * Decides exactly whether a history is linearizable, within about `maxSteps` model steps and cache
 * lookups.
 *
 * Follows Wing and Gong, "Testing and verifying concurrent objects" (1993), with the cache from
 * Lowe, "Testing for linearizability" (2017), and Porcupine's linked list and undo stack. These
 * differences do not change the verdict:
 * - A read that can come next is taken immediately, unless that would exclude an effect that ended
 *   before the read started. Any valid order can be rearranged this way, so the search branches
 *   only on writes and effects.
 * - Options that unblock the call with the earliest return are tried first.
 * - An effect is tried only directly before a call whose result it changes. Anywhere else it can be
 *   omitted.
 * - A partial order is pruned if an earlier one reached the same calls and state without using more
 *   effects.
 */
export function linearize<State extends string | number, Operation>(
  model: Model<State, Operation>,
  history: ConcurrentHistory<Operation>,
  maxSteps: number,
): Linearization {
  return new Search(model, history).run(maxSteps);
}

/** A candidate for the next step. */
interface Option<State> {
  readonly kind: 'call' | 'effect';
  /** Index of the call or effect. */
  readonly number: number;
  readonly startAt: number;
  readonly next: State;
}

/** A backtracking point. */
interface Choice<State> {
  readonly options: readonly Option<State>[];
  /** Index of the current option, or -1 before the first. */
  tried: number;
  /** Length of the order, and the search position, before this choice. */
  readonly length: number;
  readonly before: Position<State>;
}

/** Search state other than the set of calls and effects taken. */
interface Position<State> {
  readonly state: State;
  /** The state before the last move, if that was an effect. */
  readonly beforeEffect: State | undefined;
  /** Latest start of any call or effect taken. */
  readonly front: number;
  /** Highest call taken. */
  readonly highest: number;
}

class Search<State extends string | number, Operation> {
  readonly #model: Model<State, Operation>;
  readonly #history: ConcurrentHistory<Operation>;
  /** Effects with a finite `endAt`. */
  readonly #ending: readonly number[];
  readonly #everyEffect: readonly number[];
  readonly #list: CallList;
  readonly #taken: Taken;
  /** For each set of calls and state, the effect counts with which the search reached it. */
  readonly #seen = new Map<string, Uint16Array[]>();
  /** The calls taken, in linearization order. */
  readonly #order: number[] = [];
  readonly #choices: Choice<State>[] = [];
  #at: Position<State>;
  #steps = 0;
  #stuck = -1;
  #before: readonly number[] = [];
  #deepest = -1;

  constructor(model: Model<State, Operation>, history: ConcurrentHistory<Operation>) {
    const { calls, effects } = history;
    assert(
      calls.every(({ startAt }, i) => i === 0 || calls[i - 1]!.startAt <= startAt),
      'calls are sorted by start',
    );
    this.#model = model;
    this.#history = history;
    this.#everyEffect = effects.map((_, effect) => effect);
    this.#ending = this.#everyEffect.filter((effect) => effects[effect]!.endAt < Infinity);
    this.#list = new CallList(calls);
    this.#taken = new Taken(calls.length, effects.length);
    const { initial: state } = model;
    this.#at = { state, beforeEffect: undefined, front: -Infinity, highest: -1 };
  }

  run(maxSteps: number): Linearization {
    while (this.#steps < maxSteps) {
      const blocked = this.#takeReads();
      if (blocked === undefined) return { kind: 'linearizable' };
      const options = this.#options(blocked);
      if (options.length === 0) this.#noteStuck(blocked.call);
      this.#choices.push({ options, tried: -1, length: this.#order.length, before: this.#at });
      if (!this.#tryNext())
        return { kind: 'not-linearizable', stuck: this.#stuck, before: this.#before };
    }
    return { kind: 'undecided' };
  }

  /** Takes every read that can come next. Returns the earliest remaining return entry, if any. */
  #takeReads(): Entry | undefined {
    let left = this.#list.head;
    for (;;) {
      const position = this.#list.after(left);
      if (position === this.#list.head) return undefined;
      const entry = this.#list.entry(position);
      if (entry.kind === 'return') return entry;
      const { operation, startAt } = this.#history.calls[entry.call]!;
      const comes =
        this.#model.isRead(operation) &&
        this.#step(this.#at.state, operation) !== undefined &&
        !this.#endsEffect(startAt);
      if (comes) this.#takeCall(entry.call, { state: this.#at.state, startAt });
      else left = position;
    }
  }

  /** Lists the candidates that start before this return. Those that unblock its call come first. */
  #options({ call: blocked, at }: Entry): readonly Option<State>[] {
    const { calls, effects } = this.#history;
    const options: Option<State>[] = [];
    const useful = new Set<number>();
    let position = this.#list.after(this.#list.head);
    for (; this.#list.entry(position).kind === 'call'; position = this.#list.after(position)) {
      const { call } = this.#list.entry(position);
      const { operation, startAt } = calls[call]!;
      for (const effect of this.#history.effectsBefore?.(call) ?? this.#everyEffect)
        useful.add(effect);
      const next = this.#stateAfter(operation);
      if (next !== undefined) options.push({ kind: 'call', number: call, startAt, next });
    }
    for (const effect of useful) {
      const { operation, startsAt, endAt } = effects[effect]!;
      const startAt = startsAt[this.#taken.uses(effect)];
      if (startAt === undefined || startAt > at || this.#at.front > endAt) continue;
      const next = this.#stateAfter(operation);
      if (next === undefined || next === this.#at.state) continue;
      options.push({ kind: 'effect', number: effect, startAt, next });
    }
    if (options.length < 2) return options;
    const helps = ({ kind, number, next }: Option<State>): boolean =>
      (kind === 'call' && number === blocked) ||
      this.#step(next, calls[blocked]!.operation) !== undefined;
    const helpful = options.filter(helps);
    return [...helpful, ...options.filter((option) => !helpful.includes(option))];
  }

  /**
   * The state after an operation, or undefined if it is impossible or the preceding effect makes no
   * difference to it.
   */
  #stateAfter(operation: Operation): State | undefined {
    const next = this.#step(this.#at.state, operation);
    const { beforeEffect } = this.#at;
    if (next === undefined || beforeEffect === undefined) return next;
    return this.#step(beforeEffect, operation) === next ? undefined : next;
  }

  /**
   * Backtracks to the last choice with an unexplored option and takes it. Returns false if there is
   * none.
   */
  #tryNext(): boolean {
    for (let choice = this.#choices.at(-1); choice; choice = this.#choices.at(-1)) {
      this.#undo(choice);
      choice.tried += 1;
      const option = choice.options[choice.tried];
      if (option === undefined) this.#choices.pop();
      else {
        this.#take(option);
        if (!this.#isSeen()) return true;
      }
    }
    return false;
  }

  #take({ kind, number, startAt, next }: Option<State>): void {
    if (kind === 'call') {
      this.#takeCall(number, { state: next, startAt });
      return;
    }
    const { state, front, highest } = this.#at;
    this.#taken.use(number, 1);
    this.#at = { state: next, beforeEffect: state, front: Math.max(front, startAt), highest };
  }

  #takeCall(
    call: number,
    { state, startAt }: { readonly state: State; readonly startAt: number },
  ): void {
    const { front, highest } = this.#at;
    this.#taken.addCall(call);
    this.#list.lift(call);
    this.#order.push(call);
    this.#at = {
      state,
      beforeEffect: undefined,
      front: Math.max(front, startAt),
      highest: Math.max(highest, call),
    };
  }

  /** Undoes a choice's current option and everything after it. */
  #undo({ options, tried, length, before }: Choice<State>): void {
    for (const call of this.#order.splice(length).reverse()) {
      this.#list.restore(call);
      this.#taken.removeCall(call);
    }
    const option = options[tried];
    if (option?.kind === 'effect') this.#taken.use(option.number, -1);
    this.#at = before;
  }

  #step(state: State, operation: Operation): State | undefined {
    this.#steps += 1;
    return this.#model.step(state, operation);
  }

  /**
   * Whether taking a call that starts at `startAt` would rule out an effect that is still possible.
   */
  #endsEffect(startAt: number): boolean {
    return this.#ending.some((effect) => {
      const { startsAt, endAt } = this.#history.effects[effect]!;
      const possible = this.#at.front <= endAt && this.#taken.uses(effect) < startsAt.length;
      return possible && endAt < startAt;
    });
  }

  /**
   * Whether the search already reached these calls and this state with a subset of the current
   * effects. If not, records the visit.
   */
  #isSeen(): boolean {
    const name = `${this.#taken.nameOfCalls(this.#at.highest)} ${this.#at.state}`;
    const uses = this.#seen.get(name);
    this.#steps += uses?.length ?? 0;
    if (uses?.some((used) => this.#taken.usesAll(used)) === true) return true;
    const used = this.#taken.usedEffects();
    if (uses === undefined) this.#seen.set(name, [used]);
    else uses.push(used);
    return false;
  }

  #noteStuck(call: number): void {
    if (this.#order.length <= this.#deepest) return;
    this.#deepest = this.#order.length;
    this.#stuck = call;
    this.#before = this.#order.slice(-MAX_REPORTED);
  }
}
