import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { MetaReply } from '../../core/messages.js';
import type {
  ClusterMetadata,
  MetadataEntry,
  NodeId,
} from '../../core/metadata/cluster-metadata.js';
import {
  clusterViewOf,
  placeRings,
  servingView,
  type ClusterView,
} from '../../core/metadata/cluster-view.js';
import { missingNodes } from '../../core/metadata/initial-nodes.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { snapshotOf } from '../../core/metadata/metadata-codec.js';
import {
  entryAt,
  epochOf,
  logAfter,
  logFromSnapshot,
  trimLog,
  type LogPart,
  type MetadataLog,
} from '../../core/metadata/metadata-log.js';
import { historyOf, type LogHistory } from '../../core/metadata/recoveries.js';
import { learn, vote, type VoteRequest, type VoterState } from '../../core/metadata/voter.js';
import { FRESH_ACCEPTOR } from '../../core/paxos/acceptor.js';
import { tokensAfter } from '../../core/ring/rebalance.js';
import type { NewEvent } from '../../core/views/event-views.js';
import type { AuditSink } from '../../env/audit.js';
import type { Clock, Timer } from '../../env/clock.js';
import type { Storage } from '../../env/storage.js';
import { inForeground } from '../../pacing/incremental.js';
import { assert } from '../../stdx/assert.js';
import { each, type Steps } from '../../stdx/steps.js';
import type { ContextParts } from '../services.js';
import {
  describeChange,
  earlierText,
  entryEvent,
  missedEvent,
  restartEvents,
} from './describe-entry.js';
import { MetadataJournal, type JournalStep } from './metadata-journal.js';

export interface LogReplicaOptions extends ContextParts<
  'clock' | 'metrics' | 'buggify' | 'events'
> {
  readonly self: NodeId;
  readonly storage: Storage;
  readonly stored: VoterState;
  /** The node runs from a disk image or a copy, and may have forgotten votes. */
  readonly abstains?: boolean | undefined;
  /** Names a running node with a later epoch that this node's log does not list. */
  readonly newerPeer?: (() => string | undefined) | undefined;
  readonly audit?: AuditSink | undefined;
  /** Called when the disk fails. The node must not acknowledge anything after that. */
  readonly onFailed: (error: KvError) => void;
  /** Called when an entry cannot be applied or conflicts with the log. The node must stop. */
  readonly onFatal: (error: KvError) => void;
}

/** Computes the next state, and a message for each epoch. */
type Advance = Steps<JournalStep<readonly NewEvent[]>>;

/**
 * This node's replica of the metadata log. It votes, applies committed entries in order and
 * publishes each new state, always persisting first.
 */
export class LogReplica {
  readonly #options: LogReplicaOptions;
  readonly #journal: MetadataJournal;
  readonly #waiters: EpochWaiters;
  readonly #listeners = new Set<(view: ClusterView) => void>();
  #view: ClusterView | undefined;
  /** Replaces `#view` once its epoch is durable. */
  #next: ClusterView | undefined;
  /** The node votes only in unanimous ballots until it has applied this epoch. */
  #abstainsUntil: number;
  #publishedEpoch: number;

  constructor(options: LogReplicaOptions) {
    const { clock, metrics } = options;
    this.#options = options;
    this.#abstainsUntil = options.abstains === true ? Infinity : 0;
    this.#journal = new MetadataJournal(options);
    this.#publishedEpoch = this.epoch();
    this.#waiters = new EpochWaiters(clock);
    metrics.gaugeFrom(
      { name: 'kv_metadata_epoch', help: 'Last epoch of cluster metadata that this node applied.' },
      () => this.epoch(),
    );
    metrics.gaugeFrom(
      {
        name: 'kv_metadata_awaited_nodes',
        help: 'Nodes that must still join a new cluster before it accepts writes.',
      },
      () => {
        const state = this.state();
        return state === undefined ? 0 : missingNodes(state);
      },
    );
  }

  /** Returns the last durably applied epoch, or 0. */
  epoch(): number {
    return epochOf(this.#journal.state().log);
  }

  state(): ClusterMetadata | undefined {
    return this.#journal.state().log.state;
  }

  /** Returns the error that prevents this node from applying entries, if any. */
  failure(): KvError | undefined {
    return this.#journal.failure();
  }

  /** Returns the log history that this node sends to peers, or undefined before the first epoch. */
  history(): LogHistory | undefined {
    const state = this.state();
    return state && { entryId: this.entryAt(state.epoch)?.id, ...historyOf(state) };
  }

  view(): ClusterView | undefined {
    const state = this.state();
    if (state !== undefined && this.#view?.metadata.epoch !== state.epoch)
      this.#view = this.#next?.metadata === state ? this.#next : clusterViewOf(state, this.#view);
    return this.#view;
  }

  /** Whether the retained log contains an entry with one of these ids. */
  hasApplied(ids: ReadonlySet<string>): boolean {
    return this.#journal.state().log.entries.some((entry) => ids.has(entry.id));
  }

  /** Returns the highest round that this node has promised for the next epoch, or 0. */
  promisedRound(): number {
    return this.#journal.state().acceptor.promised?.round ?? 0;
  }

  /** Returns the next part of the log for a node at epoch `after`. */
  after(after: number): LogPart {
    return logAfter(this.#journal.state().log, after, LIMITS.metadataPullEntries);
  }

  /**
   * Returns an epoch's committed entry, or undefined if it is not applied yet or has been trimmed.
   */
  entryAt(epoch: number): MetadataEntry | undefined {
    return entryAt(this.appliedLog(), epoch);
  }

  appliedLog(): MetadataLog {
    return this.#journal.state().log;
  }

  /** Whether votes that this node has forgotten may still matter. See `awaitNewEpoch`. */
  abstains(): boolean {
    return this.epoch() < this.#abstainsUntil;
  }

  resumeVoting(): void {
    this.#abstainsUntil = 0;
  }

  /**
   * Handles a prepare or an accept, and resolves when the vote is durable.
   * @throws KvError KV_STORE_FAILED, KV_NOT_READY, or any error from `vote`
   */
  async vote(request: VoteRequest): Promise<MetaReply> {
    // Refuse a unanimous ballot while an unknown member has a later epoch. The ballot would include
    // only the members that this outdated log lists, and its entry would fork the log.
    const newer = request.recovery === true ? this.#options.newerPeer?.() : undefined;
    if (newer !== undefined)
      throw new KvError('KV_NOT_READY', `this node must first learn the later epochs of ${newer}`);
    if (this.abstains()) {
      if (request.recovery !== true)
        throw new KvError('KV_NOT_READY', 'this node does not vote yet after its rollback or copy');
      // An accept means that every participant has promised, so none knew of a later epoch. The
      // forgotten votes no longer matter once this epoch is applied.
      if (request.kind === 'accept') this.#abstainsUntil = request.epoch;
    }
    return await this.#journal.update((before) => {
      const { state, reply } = vote(before, this.#options.self, request);
      return { state, result: reply };
    });
  }

  /**
   * Applies the committed entries that directly extend the log and ignores the rest.
   *
   * Events and audit records carry the time at which they are made. So the node leaves out what
   * preceded its join, and says so if it has missed the entries while it was away.
   * @throws KvError KV_STORE_FAILED
   */
  async learn(entries: readonly MetadataEntry[], wasAway = false): Promise<void> {
    const { self, clock } = this.#options;
    const isMember = ({ log }: VoterState): boolean =>
      log.state !== undefined && memberOf(log.state, self) !== undefined;
    const audited: (readonly [MetadataEntry, string])[] = [];
    await this.#advance(function* (before) {
      let state = before;
      const applied: NewEvent[] = [];
      const areMissed = wasAway && isMember(before);
      for (const entry of entries) {
        checkSame(entry, state);
        if (entry.epoch !== epochOf(state.log) + 1) continue;
        if (state !== before) yield;
        if (entry.change.kind === 'stage-rebalance')
          yield* each(state.log.state?.members ?? [], tokensAfter(entry.change.moves));
        const previous = state.log.state;
        state = learn(state, entry);
        assert(state.log.state !== undefined, 'a log with an entry has a state');
        if (!isMember(before) && !isMember(state)) continue;
        const text = describeChange(entry, state.log.state, previous);
        if (!areMissed)
          applied.push(...(restartEvents(entry, previous) ?? [entryEvent(entry, text)]));
        audited.push([entry, areMissed ? earlierText(entry, text, clock.wallMs()) : text]);
      }
      if (areMissed && state !== before)
        applied.push(missedEvent(epochOf(before.log) + 1, epochOf(state.log)));
      const log = yield* trimLog(state.log, LIMITS.metadataEntriesKept);
      if (log !== state.log && log.base !== undefined) yield* snapshotOf(log.base).steps();
      return { state: log === state.log ? state : { ...state, log }, result: applied };
    });
    for (const [entry, description] of audited) this.#options.audit?.applied(entry, description);
  }

  /**
   * Replaces the log with a snapshot, if the snapshot is newer.
   * @throws KvError KV_CLUSTER_MISMATCH, KV_STORE_FAILED
   */
  async install(snapshot: ClusterMetadata): Promise<void> {
    await this.#advance(function* (before) {
      if (snapshot.epoch <= epochOf(before.log)) return { state: before, result: [] };
      const clusterId = before.log.state?.clusterId ?? snapshot.clusterId;
      if (clusterId !== snapshot.clusterId)
        throw new KvError('KV_CLUSTER_MISMATCH', 'received a snapshot of another cluster');
      yield* snapshotOf(snapshot).steps();
      const message = `epoch ${snapshot.epoch}: installed from a snapshot`;
      const event = { kind: 'metadata', severity: 'info', reason: 'entry', message } as const;
      return {
        state: { log: logFromSnapshot(snapshot), acceptor: FRESH_ACCEPTOR },
        result: [event],
      };
    });
  }

  /** Returns the highest epoch that a caller is waiting for, or 0. */
  awaited(): number {
    return this.#waiters.highest();
  }

  /**
   * Resolves with the view once the epoch is applied.
   * @throws KvError KV_EPOCH_CHANGED on timeout
   */
  async reached(epoch: number, remainingMs: number): Promise<ClusterView> {
    if (this.epoch() < epoch) await this.#waiters.wait(epoch, remainingMs);
    const view = this.view();
    assert(view !== undefined, 'an applied epoch has a view');
    return view;
  }

  /** Calls the listener with the latest view after each batch of applied epochs. */
  subscribe(listener: (view: ClusterView) => void): () => void {
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
    };
  }

  /** Rejects all callers that are waiting for an epoch. */
  stop(): void {
    this.#waiters.stop();
  }

  /**
   * Prepares the view of the new state before that state is persisted. It runs in the journal's
   * turn, so epochs cannot overtake each other. Requests use the old view meanwhile.
   */
  *#withView(change: Advance): Advance {
    const step = yield* change;
    const { state } = step.state.log;
    if (state !== undefined && state !== this.state())
      this.#next = yield* servingView(state, this.view());
    return step;
  }

  async #advance(change: (state: VoterState) => Advance): Promise<void> {
    let applied: readonly NewEvent[];
    try {
      applied = await this.#journal.update((state) =>
        inForeground(this.#options.clock, this.#withView(change(state))),
      );
    } catch (error) {
      // A node that cannot apply a committed entry must not keep running in the cluster.
      if (error instanceof KvError && !isJournalFailure(error)) this.#options.onFatal(error);
      throw error;
    }
    for (const event of applied) this.#options.events.emit(event);
    if (this.epoch() > this.#publishedEpoch) this.#publish();
  }

  #publish(): void {
    this.#publishedEpoch = this.epoch();
    this.#waiters.reached(this.epoch());
    const view = this.view();
    assert(view !== undefined, 'an applied epoch has a view');
    for (const listener of this.#listeners) listener(view);
    void inForeground(this.#options.clock, placeRings(view));
  }
}

/** Whether the journal failed to write or was too busy. Such an error says nothing about the entry. */
function isJournalFailure(error: KvError): boolean {
  return error.code === 'KV_STORE_FAILED' || error.code === 'KV_OVERLOADED';
}

function checkSame(entry: MetadataEntry, { log }: VoterState): void {
  const known = entryAt(log, entry.epoch);
  if (known !== undefined && known.id !== entry.id)
    throw new KvError(
      'KV_INTERNAL',
      `epoch ${entry.epoch} of the metadata log was committed twice: ${known.id} here, ${entry.id} elsewhere`,
    );
}

interface Waiter {
  readonly epoch: number;
  readonly done: PromiseWithResolvers<void>;
  readonly timer: Timer;
}

/** Callers waiting for an epoch, each with a timeout. Request admission bounds their number. */
class EpochWaiters {
  readonly #clock: Clock;
  readonly #waiting = new Set<Waiter>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the highest awaited epoch, or 0. */
  highest(): number {
    let highest = 0;
    for (const { epoch } of this.#waiting) highest = Math.max(highest, epoch);
    return highest;
  }

  /** Resolves when the epoch is reached. @throws KvError KV_EPOCH_CHANGED on timeout */
  async wait(epoch: number, remainingMs: number): Promise<void> {
    const done = Promise.withResolvers<void>();
    const timer = this.#clock.after(remainingMs, () => {
      this.#end(waiter, late(epoch, 'in time'));
    });
    const waiter: Waiter = { epoch, done, timer };
    this.#waiting.add(waiter);
    await done.promise;
  }

  reached(epoch: number): void {
    for (const waiter of [...this.#waiting]) if (waiter.epoch <= epoch) this.#end(waiter);
  }

  stop(): void {
    for (const waiter of [...this.#waiting])
      this.#end(waiter, late(waiter.epoch, 'before it stopped'));
  }

  #end(waiter: Waiter, error?: KvError): void {
    this.#waiting.delete(waiter);
    waiter.timer.cancel();
    if (error === undefined) waiter.done.resolve();
    else waiter.done.reject(error);
  }
}

function late(epoch: number, when: string): KvError {
  return new KvError(
    'KV_EPOCH_CHANGED',
    `the cluster metadata is at epoch ${epoch} or later, and this node could not catch up ${when}`,
  );
}
