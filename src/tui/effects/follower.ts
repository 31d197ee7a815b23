import type { WatchTick } from '../../core/views/event-views.js';
import type { NodeView } from '../../core/views/node-views.js';
import { pause } from '../../env/pause.js';
import { SystemClock } from '../../host/system-clock.js';
import { unlessAborted } from '../../stdx/on-abort.js';
import type { Action } from '../state/actions.js';
import { messageOf, withDeadline } from './deadline.js';
import type { SourceNode, TickSource } from '../source.js';
import { silenceMs, type State } from '../state/state.js';

/** Number of past events to fetch after connecting to a node. */
const EVENTS_BEFORE = 500;
const EVENTS_MS = 5000;
/** Delay after all candidates have failed. */
const ROUND_MS = 1000;
/** A timer later than this means that the process was suspended, by ctrl-z or a signal. */
const LATE_MS = 100;
/**
 * Delay after a suspension to process pending I/O, because the node may have closed the connection.
 */
const WAKE_MS = 100;

export interface FollowerOptions {
  readonly source: TickSource;
  state(): State;
  dispatch(action: Action): void;
}

/**
 * A request to switch node or reconnect. A stream also ends when it fails or this process is
 * suspended.
 */
type Moved = { readonly kind: 'moved'; readonly to: SourceNode | undefined };
type Ending = Moved | { readonly kind: 'stopped' | 'failed'; readonly reason: string };

/** Streams ticks to the dashboard, failing over to another node when the viewed node is lost. */
export class Follower {
  readonly #source: TickSource;
  readonly #state: () => State;
  readonly #dispatch: (action: Action) => void;
  readonly #stopped = new AbortController();
  #stream = new AbortController();
  #pendingSwitch: Moved | undefined;
  /** When the wait for the next tick started. */
  #waitingMs = 0;
  /** The node being watched or about to be tried. */
  #target: SourceNode | undefined;
  #lost:
    | { readonly node: string | undefined; readonly sinceMs: number; reason: string }
    | undefined;
  readonly #tried = new Set<string>();

  constructor(options: FollowerOptions) {
    this.#source = options.source;
    this.#state = () => options.state();
    this.#dispatch = (action) => options.dispatch(action);
  }

  /** The watched node, for requests outside the stream. */
  get target(): SourceNode | undefined {
    return this.#target;
  }

  /** Streams ticks, and resolves after `stop()`. */
  async run(): Promise<void> {
    while (!this.#isStopped()) {
      const ending = await this.#follow(this.#target);
      if (this.#isStopped()) return;
      if (ending.kind === 'moved') {
        this.#target = ending.to;
        this.#tried.clear();
      } else if (ending.kind === 'stopped') {
        await this.#pause(WAKE_MS);
      } else {
        await this.#failOver(ending.reason);
      }
    }
  }

  /** Switches to the given node. */
  view(node: SourceNode): void {
    this.#move(node);
  }

  /** Reconnects to the same node with the current interval. */
  refetch(): void {
    this.#move(this.#target);
  }

  stop(): void {
    this.#stopped.abort();
    this.#stream.abort();
  }

  #isStopped(): boolean {
    return this.#stopped.signal.aborted;
  }

  #move(to: SourceNode | undefined): void {
    this.#pendingSwitch = { kind: 'moved', to };
    this.#stream.abort();
  }

  /** Returns and clears the pending switch request. */
  #takePendingSwitch(): Moved | undefined {
    const pendingSwitch = this.#pendingSwitch;
    this.#pendingSwitch = undefined;
    return pendingSwitch;
  }

  async #follow(node: SourceNode | undefined): Promise<Ending> {
    const stream = new AbortController();
    this.#stream = stream;
    if (this.#lost === undefined) this.#announce(node);
    const { intervalMs } = this.#state();
    let reason = 'the stream ended';
    try {
      await this.#consume(this.#source.watch({ node, intervalMs }, stream.signal), stream.signal);
    } catch (error) {
      reason = messageOf(error);
    } finally {
      stream.abort();
    }
    return this.#takePendingSwitch() ?? { kind: this.#wasStopped() ? 'stopped' : 'failed', reason };
  }

  /**
   * Whether the wait for a tick overran its deadline. If so, this process was suspended and the
   * node is not at fault.
   */
  #wasStopped(): boolean {
    const waitedMs = performance.now() - this.#waitingMs;
    return waitedMs > silenceMs(this.#state().intervalMs) + LATE_MS;
  }

  async #consume(ticks: AsyncIterable<WatchTick>, signal: AbortSignal): Promise<void> {
    const iterator = ticks[Symbol.asyncIterator]();
    let first = true;
    while (!signal.aborted) {
      this.#waitingMs = performance.now();
      const limitMs = silenceMs(this.#state().intervalMs);
      const what = `no tick for ${Math.round(limitMs / 1000)} s`;
      const next = withDeadline(iterator.next(), limitMs, what);
      const result = await unlessAborted(next, signal);
      if (result === undefined || result.done === true) return;
      this.#receive(result.value, first);
      first = false;
    }
  }

  #receive(tick: WatchTick, first: boolean): void {
    const { viewedFrom } = tick.status;
    this.#dispatch({ type: 'tick', tick });
    if (!first) return;
    const viewed = tick.status.nodes.find(({ name }) => name === viewedFrom);
    if (viewed !== undefined) this.#target = { name: viewed.name, address: viewed.address };
    this.#tried.clear();
    this.#dispatch({ type: 'link', link: { kind: 'live', node: viewedFrom } });
    if (this.#lost?.node !== undefined && this.#lost.node !== viewedFrom) {
      this.#dispatch({
        type: 'notice',
        text: `viewing ${viewedFrom}: ${this.#lost.node} was lost`,
      });
    }
    this.#lost = undefined;
    void this.#fetchEvents();
  }

  async #fetchEvents(): Promise<void> {
    try {
      const pending = this.#source.events(EVENTS_BEFORE, this.#target);
      const events = await withDeadline(pending, EVENTS_MS, 'no reply');
      this.#dispatch({ type: 'events', events });
    } catch (error) {
      const text = `cannot load earlier events: ${messageOf(error)}`;
      this.#dispatch({ type: 'notice', text, bad: true });
    }
  }

  async #failOver(reason: string): Promise<void> {
    const state = this.#state();
    const { link, now } = state;
    if (this.#target !== undefined) this.#tried.add(this.#target.name);
    if (this.#lost === undefined) {
      const node = link.kind === 'live' ? link.node : this.#target?.name;
      this.#lost = { node, sinceMs: now.monoMs, reason };
    } else if (this.#lost.node === undefined) {
      this.#lost.reason = reason;
    }
    const next = nextCandidate(state.facts.tick?.status.nodes ?? [], this.#tried);
    this.#target = next;
    this.#announce(next);
    if (next === undefined) this.#tried.clear();
    // After trying every node, wait and start again from the configured endpoints. Otherwise, only
    // yield to the event loop.
    await this.#pause(next === undefined ? ROUND_MS : 0);
  }

  #announce(next: SourceNode | undefined): void {
    const { monoMs } = this.#state().now;
    const lost = this.#lost;
    if (lost === undefined) {
      const link = { kind: 'connecting', node: next?.name, sinceMs: monoMs } as const;
      this.#dispatch({ type: 'link', link });
      return;
    }
    const { node, sinceMs, reason } = lost;
    const link = { kind: 'lost', node, sinceMs, reason, trying: next?.name } as const;
    this.#dispatch({ type: 'link', link });
  }

  /** Waits for `ms`, returning early on a stop or a switch. */
  async #pause(ms: number): Promise<void> {
    this.#stream = new AbortController();
    await pause(new SystemClock(), ms, this.#stream.signal);
    const pendingSwitch = this.#takePendingSwitch();
    if (pendingSwitch !== undefined) this.#target = pendingSwitch.to;
  }
}

/** Returns the best untried node, preferring nodes that are up. */
export function nextCandidate(
  nodes: readonly NodeView[],
  tried: ReadonlySet<string>,
): SourceNode | undefined {
  const open = nodes.filter(({ name, membership }) => !tried.has(name) && membership !== 'removed');
  const best =
    open.find(({ liveness }) => liveness === 'up') ??
    open.find(({ liveness }) => liveness === 'suspect') ??
    open[0];
  return best === undefined ? undefined : { name: best.name, address: best.address };
}
