import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type {
  MetadataChange,
  MetadataEntry,
  NodeId,
} from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { formatOf } from '../../core/metadata/metadata-format.js';
import type { Requester } from '../../core/security/requester.js';
import type { Counter } from '../../env/metrics.js';
import { acquireWithin } from '../../env/within.js';
import { assert } from '../../stdx/assert.js';
import { Backoff, backoffMs } from '../../stdx/backoff.js';
import { Semaphore } from '../../stdx/semaphore.js';
import { unreachable } from '../../stdx/unreachable.js';
import type { ContextParts } from '../services.js';
import { runBallot, type RoundEnd } from './ballot-round.js';
import type { CommitBroadcaster } from './commit-broadcaster.js';
import type { LogPuller } from './log-puller.js';
import type { LogReplica } from './log-replica.js';
import { newEntry } from './new-entry.js';
import { noMajority, contentionTimeout } from './no-majority.js';
import { admitFormat } from './older-members.js';
import { propose } from './proposer.js';
import type { VoterCaller } from './voter-caller.js';

const BALLOT_TIMEOUTS = { baseMs: LIMITS.metadataBallotMs, maxMs: 16 * LIMITS.metadataBallotMs };

export interface ChangeDriverOptions extends ContextParts<
  'clock' | 'random' | 'log' | 'metrics' | 'buggify' | 'liveness' | 'peers' | 'tasks'
> {
  readonly self: NodeId;
  readonly logReplica: LogReplica;
  readonly puller: LogPuller;
  readonly caller: VoterCaller;
  readonly broadcaster: CommitBroadcaster;
}

/** Computes a change from the latest state, or returns undefined if none is needed. */
export type Decide = (view: ClusterView) => MetadataChange | undefined | Promise<MetadataChange>;

/** The state of one `change` call. */
interface Attempt {
  readonly decide: Decide;
  readonly by: Requester | undefined;
  readonly deadlineMs: number;
  readonly backoff: Backoff;
  /** Ids of all entries proposed by this call. Another proposer may commit any of them. */
  readonly ids: Set<string>;
  /**
   * The entry proposed for the next epoch. It is reused across ballots, and rebuilt if another
   * entry takes that epoch.
   */
  entry: MetadataEntry | undefined;
  round: number;
  ballots: number;
  /** Whether any ballot sent accepts for `entry`. If so, it may be committed without this node. */
  exposed: boolean;
}

type Outcome = 'decided' | 'overtaken' | 'outbid' | 'no-majority';

const OUTCOMES: readonly Outcome[] = ['decided', 'overtaken', 'outbid', 'no-majority'];
const BACKOFF_MS = { baseMs: 20, maxMs: 500 };

/**
 * Commits metadata changes one at a time. It runs ballots until its entry is in the log, completing
 * other proposers' entries first.
 */
export class ChangeDriver {
  readonly #options: ChangeDriverOptions;
  readonly #turn = new Semaphore({ permits: 1, maxWaiting: LIMITS.metadataWaiting });
  readonly #outcomes: ReadonlyMap<Outcome, Counter>;
  #lastFailure: RoundEnd | undefined;

  constructor(options: ChangeDriverOptions) {
    this.#options = options;
    const counter = (outcome: Outcome): Counter =>
      options.metrics.counter({
        name: 'kv_metadata_proposals_total',
        help: 'Cluster metadata ballots run by this node, by outcome.',
        labels: { outcome },
      });
    this.#outcomes = new Map(OUTCOMES.map((outcome) => [outcome, counter(outcome)]));
  }

  /** See `MetadataService.change`. */
  async change(decide: Decide, remainingMs: number, by?: Requester): Promise<ClusterView> {
    const { clock, random } = this.#options;
    const attempt: Attempt = {
      decide,
      by,
      deadlineMs: clock.monotonicMs() + remainingMs,
      backoff: new Backoff(random, BACKOFF_MS),
      ids: new Set(),
      entry: undefined,
      round: 0,
      ballots: 0,
      exposed: false,
    };
    await this.#takeTurn(remainingMs);
    try {
      return await this.#drive(attempt);
    } catch (error) {
      const isWriteFailure = error instanceof KvError && error.code === 'KV_STORE_FAILED';
      if (!isWriteFailure || !attempt.exposed) throw error;
      // Other voters may have accepted the entry, and the next proposer would then commit it.
      throw new KvError(error.code, error.message, { outcome: 'unknown', cause: error });
    } finally {
      this.#turn.release();
    }
  }

  /**
   * Returns the error from the last ballot without a majority, for callers waiting behind a running
   * change.
   */
  lastFailure(): KvError {
    const { peers } = this.#options;
    if (this.#lastFailure !== undefined) return noMajority(this.#lastFailure, peers);
    return new KvError('KV_NO_VOTER_MAJORITY', 'timed out waiting for a majority of voters', {
      hints: ['kv status'],
    });
  }

  async #drive(attempt: Attempt): Promise<ClusterView> {
    const { logReplica } = this.#options;
    for (;;) {
      const view = logReplica.view();
      if (view === undefined)
        throw new KvError('KV_NOT_READY', 'this node does not belong to a cluster yet');
      // A node with a failed log could neither apply nor broadcast an entry that it commits.
      const failure = logReplica.failure();
      if (failure !== undefined) throw failure;
      if (logReplica.hasApplied(attempt.ids)) return view;
      const entry = await this.#entryFor(attempt, view);
      if (entry === undefined) return view;
      // Check the format only until accepts are sent. After that the entry cannot be withdrawn.
      if (!attempt.exposed) await this.#admitFormat(attempt, view, entry);
      // Give up if the deadline is long past, as after a pause of the process. The caller may have
      // made this change through another node since, and proposing it now could undo later ones.
      if (this.#leftMs(attempt) < -LIMITS.metadataBallotMs)
        throw contentionTimeout(attempt.exposed);
      await this.#settle(attempt, await this.#runBallot(attempt, view, entry));
    }
  }

  /**
   * Returns the entry to propose for this state. An invalid entry throws here, before any voter
   * sees it.
   */
  async #entryFor(attempt: Attempt, view: ClusterView): Promise<MetadataEntry | undefined> {
    const epoch = view.metadata.epoch + 1;
    if (attempt.entry?.epoch === epoch) return attempt.entry;
    const { by, decide } = attempt;
    // `decide` may take several turns. If another entry takes the epoch meanwhile, the ballot finds
    // that out and the entry is built again.
    const change = by?.refusalAt(view.metadata) === undefined ? await decide(view) : undefined;
    const entry = newEntry(this.#options, view.metadata, { by, decide: () => change });
    if (entry === undefined) return undefined;
    attempt.ids.add(entry.id);
    attempt.entry = entry;
    attempt.round = 0;
    attempt.exposed = false;
    return entry;
  }

  async #admitFormat(
    { by, ballots }: Attempt,
    { metadata }: ClusterView,
    { change }: MetadataEntry,
  ): Promise<void> {
    const { self: ownId, peers, liveness, log } = this.#options;
    const notice = await admitFormat({ ownId, peers, liveness }, metadata, formatOf(change));
    if (notice !== undefined && ballots === 0)
      log.warn(notice, { code: 'KV_NO_WAY_BACK', change: change.kind, user: by?.author?.user });
  }

  async #runBallot(attempt: Attempt, view: ClusterView, entry: MetadataEntry): Promise<RoundEnd> {
    const { self, logReplica, caller, buggify } = this.#options;
    attempt.round = Math.max(attempt.round, logReplica.promisedRound()) + 1;
    // Increase the timeout with each ballot. Otherwise voters with slow disks could make every
    // ballot fail.
    const defaultMs = backoffMs(BALLOT_TIMEOUTS, attempt.ballots);
    const waitMs = buggify('metadata.impatient-proposer') ? 1 : defaultMs;
    attempt.ballots += 1;
    const timeoutMs = Math.max(1, Math.min(waitMs, this.#leftMs(attempt)));
    const ballot = { round: attempt.round, nodeId: self };
    const end = await runBallot(propose(view.metadata.voters, ballot, entry), (voter, request) =>
      caller.call(voter, request, timeoutMs),
    );
    attempt.exposed ||= end.sentAccepts;
    return { ...end, sentAccepts: attempt.exposed };
  }

  /**
   * Handles a ballot's outcome and returns when the next ballot may start.
   * @throws KvError if the change gives up
   */
  async #settle(attempt: Attempt, end: RoundEnd): Promise<void> {
    const { phase } = end.proposal;
    assert(phase.kind !== 'preparing' && phase.kind !== 'accepting', 'a ballot runs to completion');
    switch (phase.kind) {
      case 'decided':
        this.#outcomes.get('decided')?.inc();
        this.#lastFailure = undefined;
        await this.#publish(phase.entry);
        return;
      case 'overtaken':
        this.#outcomes.get('overtaken')?.inc();
        await this.#catchUp(attempt, end);
        return;
      case 'outbid':
        this.#outcomes.get('outbid')?.inc();
        attempt.round = Math.max(attempt.round, phase.ballot.round);
        if (this.#leftMs(attempt) <= 0) throw contentionTimeout(end.sentAccepts);
        await this.#pause(attempt);
        return;
      case 'no-majority':
        this.#outcomes.get('no-majority')?.inc();
        this.#lastFailure = end;
        if (this.#leftMs(attempt) <= 0 || this.#isWaitingUseless(end)) throw this.lastFailure();
        await this.#pause(attempt);
        return;
      default:
        return unreachable(phase);
    }
  }

  /**
   * Applies and broadcasts a committed entry. A voter change waits until a majority of the new
   * voters has stored it, so an old voter can then stop safely.
   */
  async #publish(entry: MetadataEntry): Promise<void> {
    const { logReplica, broadcaster } = this.#options;
    await logReplica.learn([entry]);
    const state = logReplica.state();
    if (state === undefined) return;
    const broadcast = broadcaster.broadcast(entry, state);
    if (entry.change.kind === 'voters') await broadcast;
    else void broadcast;
  }

  async #catchUp(attempt: Attempt, end: RoundEnd): Promise<void> {
    const { logReplica, puller } = this.#options;
    const { phase } = end.proposal;
    if (phase.kind !== 'overtaken') return;
    const leftMs = this.#leftMs(attempt);
    if (leftMs <= 0) throw contentionTimeout(end.sentAccepts);
    puller.observe(phase.epoch, phase.by);
    await logReplica.reached(phase.epoch, leftMs);
  }

  /**
   * Whether every missing voter is unresponsive and marked down, so waiting longer would not help.
   */
  #isWaitingUseless({ proposal }: RoundEnd): boolean {
    const { liveness } = this.#options;
    const missing = [...proposal.replies].filter(
      ([, reply]) => reply.kind === 'silent' || reply.kind === 'behind',
    );
    return missing.every(
      ([id, reply]) => reply.kind === 'silent' && liveness.stateOf(id) === 'down',
    );
  }

  #pause(attempt: Attempt): Promise<void> {
    const delayMs = Math.min(attempt.backoff.nextMs(), this.#leftMs(attempt));
    return this.#options.tasks.pause(delayMs);
  }

  /** A stopped node has no links, so its change gives up as if the deadline had passed. */
  #leftMs({ deadlineMs }: Attempt): number {
    const { clock, tasks } = this.#options;
    return tasks.isStopping() ? 0 : deadlineMs - clock.monotonicMs();
  }

  async #takeTurn(ms: number): Promise<void> {
    if (this.#turn.waiting >= LIMITS.metadataWaiting)
      throw new KvError('KV_OVERLOADED', 'too many cluster metadata changes are queued');
    await acquireWithin(this.#options.clock, { ms, late: () => this.lastFailure() }, this.#turn);
  }
}
