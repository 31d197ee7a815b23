import type { Action } from './actions.js';
import { reduce } from './reducer.js';
import type { Moment, State } from './state.js';

/** Limits rendering to ten frames per second. */
const FRAME_MS = 100;
/**
 * Refresh interval for views that show ages in tenths of a second, slow enough to stay readable.
 */
const FAST_REFRESH_MS = 250;
const SLOW_REFRESH_MS = 1000;

/** Reads both clocks. */
export type ReadMoment = () => Moment;

/**
 * Holds the state and notifies listeners at most ten times per second, or immediately after a
 * keystroke.
 */
export class Store {
  readonly #read: ReadMoment;
  readonly #listeners = new Set<() => void>();
  #state: State;
  #shown: State;
  #shownAtMs: number;
  #pending: NodeJS.Timeout | undefined;
  #clock: NodeJS.Timeout | undefined;
  #closed = false;

  constructor(state: State, read: ReadMoment) {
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
    if (this.#pending !== undefined) return;
    const waited = this.#read().monoMs - this.#shownAtMs;
    this.#pending = setTimeout(() => this.#show(), Math.max(0, FRAME_MS - waited));
  }

  #show(): void {
    clearTimeout(this.#pending);
    this.#pending = undefined;
    if (this.#closed) return;
    this.#shown = this.#state;
    this.#shownAtMs = this.#read().monoMs;
    for (const listener of this.#listeners) listener();
  }

  /**
   * Schedules the next time update: soon in views with live ages, otherwise at the next full
   * second.
   */
  #wind(): void {
    if (this.#closed) return;
    const isFast =
      this.#state.frozen === undefined &&
      (this.#state.view === 'gossip' || this.#state.view === 'node');
    const { wallMs } = this.#read();
    const delay = isFast ? FAST_REFRESH_MS : SLOW_REFRESH_MS - (wallMs % SLOW_REFRESH_MS);
    this.#clock = setTimeout(() => {
      this.dispatch({ type: 'time' });
      this.#wind();
    }, delay);
  }
}
