import type { Action } from './actions.js';
import { reduce } from './reducer.js';
import { isStale, type Moment, type State } from './state.js';

/** Limits rendering to ten frames per second. */
const FRAME_MS = 100;
const SECOND_MS = 1000;
/** While a tick arrives each second, the clock advances with it unless it is this late. */
const LATE_TICK_MS = 1500;

/** Reads both clocks. */
export type ReadMoment = () => Moment;

/**
 * Holds the state and notifies listeners at most ten times per second, or immediately after a
 * keystroke. While the terminal is busy, only keystrokes cause a frame.
 */
export class Store {
  readonly #read: ReadMoment;
  readonly #isBusy: () => boolean;
  readonly #listeners = new Set<() => void>();
  #state: State;
  #shown: State;
  #shownAtMs: number;
  #pending: NodeJS.Timeout | undefined;
  #clock: NodeJS.Timeout | undefined;
  #closed = false;

  constructor(state: State, read: ReadMoment, isBusy = (): boolean => false) {
    this.#isBusy = isBusy;
    this.#read = read;
    this.#state = state;
    this.#shown = state;
    this.#shownAtMs = state.now.monoMs;
  }

  /** The newest state. */
  get state(): State {
    return this.#state;
  }

  /** Returns the displayed state, which stays the same object until listeners are notified. */
  readonly shown = (): State => this.#shown;

  readonly subscribe = (listener: () => void): (() => void) => {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  };

  /** Applies an action; `urgent` ones are shown before this returns. */
  dispatch(action: Action, urgent = false): void {
    if (this.#closed) return;
    this.#state = reduce(this.#state, { action, now: this.#read() });
    if (urgent) this.#show();
    else this.#schedule();
  }

  /** Starts the timer that advances clocks and ages. */
  start(): void {
    this.#wind();
  }

  /** Stops all timers and updates. */
  close(): void {
    this.#closed = true;
    clearTimeout(this.#pending);
    clearTimeout(this.#clock);
  }

  #schedule(): void {
    if (this.#pending !== undefined || this.#isBusy()) return;
    const waited = this.#read().monoMs - this.#shownAtMs;
    this.#pending = setTimeout(() => this.#show(), Math.max(0, FRAME_MS - waited));
  }

  #show(): void {
    clearTimeout(this.#pending);
    this.#pending = undefined;
    if (this.#closed) return;
    this.#shown = this.#state;
    this.#shownAtMs = this.#read().monoMs;
    this.#wind();
    for (const listener of this.#listeners) listener();
  }

  /** Schedules a frame for the clock alone. One frame a second is enough, so a tick replaces it. */
  #wind(): void {
    clearTimeout(this.#clock);
    const state = this.#state;
    const expectsTick =
      state.link.kind === 'live' && state.intervalMs <= SECOND_MS && !isStale(state);
    const delay = expectsTick ? LATE_TICK_MS : SECOND_MS - (this.#read().wallMs % SECOND_MS);
    this.#clock = setTimeout(() => this.dispatch({ type: 'time' }), delay);
  }
}
