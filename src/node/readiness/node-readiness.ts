import { KvError, refusesIdentity } from '../../core/errors.js';
import { LeftCluster } from '../../core/left-cluster.js';
import type { EventSink } from '../../core/views/event-views.js';
import { midSentence } from '../../stdx/wording.js';
import type { Readiness } from '../services.js';

type State =
  | { readonly kind: 'starting'; readonly waitsFor: string | undefined }
  | { readonly kind: 'ready' }
  | { readonly kind: 'draining' }
  | { readonly kind: 'failed'; readonly error: KvError; readonly hasVote: boolean };

/** Why a node that still serves clients will soon refuse them. */
const NOTICES = {
  stopping: 'the node is about to stop',
  leaving: 'the node is about to leave the cluster',
  stalling: 'the data disk has not responded for several seconds',
} as const;

/**
 * Tracks whether the node is ready to serve, and if not, why. A failure lasts until the node
 * restarts.
 */
export class NodeReadiness implements Readiness {
  /** Whether the node serves, but is still too busy after its start to stand in for a peer. */
  isWarmingUp = false;
  readonly #events: EventSink;
  readonly #listeners = new Set<() => void>();
  readonly #notices = new Set<string>();
  #state: State = { kind: 'starting', waitsFor: undefined };
  #isAnnouncing = false;
  #drained = false;
  #maintained = false;
  #restoreAwaits: string | undefined;
  #stall: string | undefined;
  #shutOut: string | undefined;
  #olderData: string | undefined;

  constructor(events: EventSink) {
    this.#events = events;
  }

  notReady(): KvError | undefined {
    const state = this.#state;
    switch (state.kind) {
      case 'ready': {
        const reason = this.#stall ?? this.#shutOut ?? this.#olderData;
        return reason === undefined ? undefined : new KvError('KV_NOT_READY', reason);
      }
      case 'starting':
        return new KvError('KV_NOT_READY', startingMessage(state.waitsFor));
      case 'draining':
        return new KvError('KV_NOT_READY', 'the node is draining and will stop soon');
      case 'failed':
        // A client must try another node, and a peer must not take the refusal for its own.
        return new KvError(
          refusesIdentity(state.error.code) ? 'KV_NOT_READY' : state.error.code,
          state.error.message,
          { cause: state.error },
        );
    }
  }

  refusesToVote(): KvError | undefined {
    const state = this.#state;
    if (state.kind === 'starting')
      return new KvError('KV_NOT_READY', startingMessage(state.waitsFor));
    if (state.kind !== 'failed' || state.hasVote) return undefined;
    return new KvError('KV_NOT_READY', state.error.message, { cause: state.error });
  }

  /** Like `notReady`, and also while the node serves its peers and waits for them to use it. */
  notInUse(): KvError | undefined {
    const notReady = this.notReady();
    if (notReady !== undefined || !this.#isAnnouncing) return notReady;
    return new KvError('KV_NOT_READY', startingMessage('its peers to use it'));
  }

  setAnnouncing(isAnnouncing: boolean): void {
    this.#isAnnouncing = isAnnouncing;
  }

  refusesClients(asReplica = false): KvError | undefined {
    const notReady = this.notReady();
    if (notReady === undefined && this.#restoreAwaits !== undefined)
      return new KvError(
        'KV_NOT_READY',
        `the cluster is being restored: waiting for ${this.#restoreAwaits}`,
      );
    if (notReady !== undefined || asReplica || !this.isDrained()) return notReady;
    const why = this.#maintained ? 'is in maintenance' : 'is drained';
    const message = `the node ${why}: it rejects clients but still serves as a replica`;
    return new KvError('KV_NOT_READY', message);
  }

  /** Why clients that cannot retry elsewhere should move now, while the node still serves them. */
  notice(): string | undefined {
    return [...this.#notices][0];
  }

  setNotice(kind: keyof typeof NOTICES, applies: boolean): void {
    if (applies) this.#notices.add(NOTICES[kind]);
    else this.#notices.delete(NOTICES[kind]);
  }

  /**
   * Whether the node is drained or in maintenance. A restart clears a drain, but not maintenance.
   */
  isDrained(): boolean {
    return this.#drained || this.#maintained;
  }

  /** Rejects clients while a restore by node waits for something. Undefined ends that. */
  setRestoring(awaits: string | undefined): void {
    const hasChanged = (awaits === undefined) !== (this.#restoreAwaits === undefined);
    this.#restoreAwaits = awaits;
    if (!hasChanged) return;
    const message =
      awaits === undefined
        ? 'the restore has ended: accepts clients'
        : 'rejects clients until all nodes are restored';
    this.#events.emit({ kind: 'node', severity: 'info', message });
    this.#notify();
  }

  /** Rejects clients while the cluster metadata lists this node as in maintenance. */
  setMaintained(maintained: boolean): void {
    if (this.#maintained === maintained) return;
    this.#maintained = maintained;
    this.#events.emit({
      kind: 'node',
      severity: maintained ? 'warn' : 'info',
      message: maintained ? 'in maintenance: rejects clients' : 'out of maintenance',
    });
    this.#notify();
  }

  /**
   * Stops or resumes accepting clients. In-flight requests complete, and peer traffic is
   * unaffected.
   */
  setDrained(drained: boolean): void {
    if (this.#drained === drained) return;
    this.#drained = drained;
    this.#events.emit({
      kind: 'node',
      severity: drained ? 'warn' : 'info',
      message: drained ? 'drained: rejects clients' : 'accepts clients again',
    });
    this.#notify();
  }

  /** Makes the node not ready for as long as its peers refuse it. Undefined ends that. */
  setShutOut(reason: string | undefined): void {
    if (this.#shutOut === reason) return;
    this.#shutOut = reason;
    this.#announce(reason, 'is no longer refused by its peers');
  }

  /** Makes the node not ready until the format of its data is raised. Undefined ends that. */
  setOlderData(reason: string | undefined): void {
    this.#olderData = reason;
    const message = reason ?? 'the metadata format is raised: accepts requests';
    this.#events.emit({ kind: 'node', severity: 'info', message });
    this.#notify();
  }

  /** Whether the node has started, and waits only for the voters to raise the format. */
  hasOlderData(): boolean {
    return this.#state.kind === 'ready' && this.#olderData !== undefined;
  }

  /** Makes the node not ready for as long as its disk does not work. Undefined ends that. */
  setStalled(reason: string | undefined): void {
    if (this.#stall === reason) return;
    this.#stall = reason;
    this.#announce(reason, 'its disk works again');
  }

  /** Whether a stalled disk is why the node is not ready. */
  isStalled(): boolean {
    return this.#state.kind === 'ready' && this.#stall !== undefined;
  }

  #announce(reason: string | undefined, ended: string): void {
    this.#events.emit({
      kind: 'node',
      severity: reason === undefined ? 'info' : 'bad',
      message: reason === undefined ? ended : `not ready: ${reason}`,
    });
    if (this.#state.kind === 'ready') this.#notify();
  }

  /** Returns the error that stopped the node, if any. */
  failure(): KvError | undefined {
    return this.#state.kind === 'failed' ? this.#state.error : undefined;
  }

  /** Records what startup is waiting for. */
  waitFor(what: string): void {
    if (this.#state.kind === 'starting') this.#enter({ kind: 'starting', waitsFor: what });
  }

  /** Marks a starting node as ready. Has no effect on a failed or draining node. */
  ready(): void {
    if (this.#state.kind === 'starting') this.#enter({ kind: 'ready' });
  }

  /** Rejects new work and lets in-flight work complete. */
  drain(): void {
    if (this.#state.kind !== 'failed') this.#enter({ kind: 'draining' });
  }

  fail(error: KvError): void {
    if (this.#state.kind === 'failed') return;
    // A node restored from an old disk image may have lost its Paxos promises. A node that never
    // became ready has not ruled that out.
    const hasVote = this.refusesToVote() === undefined && !refusesIdentity(error.code);
    this.#enter({ kind: 'failed', error, hasVote });
    // A planned departure is not a failure, although the node stops serving.
    const { message } = error;
    this.#events.emit(
      error instanceof LeftCluster
        ? { kind: 'node', severity: 'info', message }
        : { kind: 'node', severity: 'bad', message: `stopped serving: ${midSentence(message)}` },
    );
  }

  /** Calls the listener after each change. Returns a function that unsubscribes it. */
  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #enter(state: State): void {
    this.#state = state;
    this.#notify();
  }

  #notify(): void {
    for (const listener of this.#listeners) listener();
  }
}

function startingMessage(waitsFor: string | undefined): string {
  return waitsFor === undefined
    ? 'the node is starting'
    : `the node is starting: waiting for ${waitsFor}`;
}
