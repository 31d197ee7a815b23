import { isUnstarted } from '../../core/backup/restore-state.js';
import { expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { canonicalJson } from '../../core/metadata/canonical-json.js';
import type {
  ClusterMetadata,
  MetadataChange,
  NodeDescriptor,
  NodeId,
} from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { changesWait } from '../../core/metadata/initial-nodes.js';
import { refuseRetired, sameLocation } from '../../core/metadata/member-changes.js';
import { memberOf, descriptorOf } from '../../core/metadata/member-of.js';
import { majority, nextVoters } from '../../core/metadata/voters.js';
import type { Timer } from '../../env/clock.js';
import { TaskGroup } from '../../env/task-group.js';
import type { ContextParts, Readiness } from '../services.js';
import { restagingEntry, stagedJoinOf } from './admit-member.js';
import type { ChangeDriver, Decide } from './change-driver.js';
import type { LogReplica } from './log-replica.js';

export interface LogUpkeepOptions extends ContextParts<
  'clock' | 'random' | 'log' | 'buggify' | 'liveness' | 'tasks'
> {
  readonly self: NodeId;
  readonly logReplica: LogReplica;
  readonly driver: ChangeDriver;
  /** A starting node must not propose: it cannot vote yet and may have missed committed entries. */
  readonly readiness: Pick<Readiness, 'refusesToVote'>;
  /** Called when this node has been removed and must stop. */
  readonly onFatal: (error: KvError) => void;
}

/**
 * Retry delays after a failure, and while a future voter is not up. Jitter reduces them by up to
 * half.
 */
const AFTER_FAILURE_MS = 5_000;
const UNTIL_UP_MS = 1_000;
const SETTLE_POLL_MS = 20;

/**
 * Keeps the voter set in line with the membership, and the log in line with this node's settings.
 * The first live voter proposes a voter change immediately. Other nodes do so only if it does not.
 */
export class LogUpkeep {
  readonly #options: LogUpkeepOptions;
  /** A group of its own, because the upkeep also ends when the node is removed. */
  readonly #tasks: TaskGroup;
  #descriptor: NodeDescriptor | undefined;
  /**
   * This node's `--initial-nodes`. It is cleared once the log needs no change for it, so that this
   * node does not undo the setting of a node that starts later.
   */
  #initialNodes: number | undefined;
  #timer: Timer | undefined;
  #queued: { readonly place: number; readonly untilMs: number } | undefined;
  #running = false;
  #warned = false;

  constructor(options: LogUpkeepOptions) {
    this.#options = options;
    this.#tasks = new TaskGroup(options.clock, options.tasks);
    options.logReplica.subscribe(() => this.#scheduleChange());
  }

  /** Starts the upkeep with this node's descriptor and setting for the current boot. */
  start(descriptor: NodeDescriptor, initialNodes: number | undefined): void {
    this.#descriptor = descriptor;
    this.#initialNodes = initialNodes;
    this.#scheduleChange();
  }

  /** Returns the change that makes the cluster wait for this node's number of initial nodes. */
  waitChange(metadata: ClusterMetadata): MetadataChange | undefined {
    const count = this.#initialNodes;
    if (count !== undefined && changesWait(metadata, count)) return { kind: 'await-nodes', count };
    this.#initialNodes = undefined;
    return undefined;
  }

  /** Schedules the work that was deferred until this node could vote. */
  resume(): void {
    this.#scheduleChange();
  }

  /** Records a waiting node's new place now, so that no plan starts with the old one. */
  async settlePlace(maxMs: number): Promise<void> {
    const { driver, logReplica, readiness } = this.#options;
    const state = logReplica.state();
    if (state === undefined || this.#movedJoiner(state) === undefined) return;
    // After a failure, the upkeep retries and logs the reason.
    if (readiness.refusesToVote() === undefined)
      await driver.change((view) => this.#decide(view), maxMs).catch(expected);
  }

  /**
   * Changes the voters now, without waiting for this node's turn, until they need no further change.
   * Returns false if they still do after `maxMs`.
   */
  async settleVoters(maxMs: number): Promise<boolean> {
    const { clock, driver, liveness, logReplica } = this.#options;
    const untilMs = clock.monotonicMs() + maxMs;
    // A member that has just joined is not up yet, but will be in a moment.
    const mayVote = (id: NodeId): boolean =>
      this.#canVote(id) || liveness.stateOf(id) === 'suspect';
    const decide: Decide = ({ metadata }) => {
      const voters = this.#nextLiveVoters(metadata);
      return voters && { kind: 'voters', voters };
    };
    for (;;) {
      const state = logReplica.state();
      if (state === undefined || nextVoters(state, mayVote) === undefined) return true;
      const leftMs = untilMs - clock.monotonicMs();
      const hasMajority = state.voters.filter(mayVote).length >= majority(state.voters.length);
      if (leftMs <= 0 || !hasMajority || this.#tasks.isStopping()) return false;
      // A node that has just started may not have seen every voter yet, so it drops none.
      const wouldShrink = (this.#nextLiveVoters(state)?.length ?? 0) < state.voters.length;
      if (!wouldShrink && this.#canVote(this.#options.self))
        await driver.change(decide, leftMs).catch(expected);
      if (logReplica.state() === state) await this.#tasks.pause(SETTLE_POLL_MS);
    }
  }

  #scheduleChange(): void {
    const view = this.#options.logReplica.view();
    if (this.#tasks.isStopping() || this.#running || view === undefined) return;
    if (this.#isRemoved(view.metadata)) return;
    if (this.#options.readiness.refusesToVote() !== undefined) return;
    this.#timer?.cancel();
    this.#timer = undefined;
    const own = this.waitChange(view.metadata) ?? this.#changedDescriptor(view.metadata);
    if (own !== undefined) this.#proposeAfter(0);
    else if (nextVoters(view.metadata) !== undefined)
      this.#proposeAfter(this.#turnMs(view.metadata));
  }

  #proposeAfter(delayMs: number): void {
    const propose = (): void => this.#tasks.spawn('metadata upkeep', () => this.#propose());
    this.#timer = this.#tasks.after(delayMs, () => {
      const place = this.#placeAmongMoved();
      if (this.#awaitsRestoredVoters()) this.#proposeAfter(UNTIL_UP_MS);
      else if (place === 0) propose();
      else this.#timer = this.#tasks.after(this.#queuedMs(place), propose);
    });
  }

  /** How much longer to wait for the members ahead. Unrelated entries do not restart the wait. */
  #queuedMs(place: number): number {
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#queued?.place !== place)
      this.#queued = { place, untilMs: nowMs + place * LIMITS.requestMs };
    return Math.max(0, this.#queued.untilMs - nowMs);
  }

  /** A newly restored node may start hours before the voters, and knows its place only from their gossip. */
  #awaitsRestoredVoters(): boolean {
    const { self, logReplica } = this.#options;
    const state = logReplica.state();
    if (state === undefined || !isUnstarted(memberOf(state, self)?.addresses.peerPort))
      return false;
    return state.voters.filter((id) => this.#canVote(id)).length < majority(state.voters.length);
  }

  /**
   * Members that have moved record their addresses in the order of the log, and each entry calls the
   * next. If a whole cluster proposed at once, its ballots would only outbid each other.
   */
  #placeAmongMoved(): number {
    const { self, logReplica, liveness } = this.#options;
    const moved = (logReplica.state()?.members ?? []).filter(({ nodeId, addresses }) => {
      if (liveness.stateOf(nodeId) === 'down' || liveness.hasFailed(nodeId)) return false;
      const { host, peerPort } = liveness.addressesOf(nodeId) ?? addresses;
      return host !== addresses.host || peerPort !== addresses.peerPort;
    });
    return Math.max(
      0,
      moved.findIndex(({ nodeId }) => nodeId === self),
    );
  }

  /**
   * Returns the delay before proposing: zero for the first live voter, and one more step for each
   * later position. Usually only one node then proposes.
   */
  #turnMs({ voters }: ClusterMetadata): number {
    const { self, random, buggify } = this.#options;
    if (buggify('metadata.eager-upkeep')) return 0;
    const live = voters.filter((id) => this.#canVote(id));
    const place = live.includes(self) ? live.indexOf(self) : live.length + 1;
    return place === 0 ? 0 : LIMITS.metadataUpkeepMs * (place + random.nextFloat());
  }

  async #propose(): Promise<void> {
    const { driver, log, random } = this.#options;
    this.#running = true;
    this.#queued = undefined;
    let againMs: number | undefined;
    try {
      await driver.change((view) => this.#decide(view), LIMITS.requestMs);
      if (this.#isUnfinished()) againMs = UNTIL_UP_MS;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      log.warn('metadata log upkeep failed; retrying', {
        code: error.code,
        reason: error.message,
      });
      againMs = AFTER_FAILURE_MS;
    } finally {
      this.#running = false;
    }
    if (againMs === undefined) this.#scheduleChange();
    else this.#proposeAfter(againMs * (0.5 + random.nextFloat() / 2));
  }

  #decide(view: ClusterView): ReturnType<Decide> {
    const { metadata } = view;
    const moved = this.#movedJoiner(metadata);
    if (moved !== undefined) return restagingEntry(this.#options, view, moved);
    const member = this.#changedDescriptor(metadata);
    if (member !== undefined) return { kind: 'update', member };
    const voters = this.#nextLiveVoters(metadata);
    return voters === undefined ? this.waitChange(metadata) : { kind: 'voters', voters };
  }

  /** Adds only nodes that can vote now. Adding any other node could cost the log its majority. */
  #nextLiveVoters(metadata: ClusterMetadata): readonly NodeId[] | undefined {
    return nextVoters(metadata, (id) => this.#canVote(id));
  }

  /** Votes must be persisted, so a live node with a failed disk cannot vote. */
  #canVote(id: NodeId): boolean {
    const { liveness } = this.#options;
    return (
      liveness.stateOf(id) === 'up' && !liveness.hasFailed(id) && liveness.abstains?.(id) !== true
    );
  }

  /** Whether the voters should change, but the nodes that the change needs cannot vote yet. */
  #isUnfinished(): boolean {
    const state = this.#options.logReplica.state();
    return (
      state !== undefined &&
      nextVoters(state) !== undefined &&
      this.#nextLiveVoters(state) === undefined
    );
  }

  /**
   * Returns this node's new descriptor if the one in the log is out of date. Once the cluster holds
   * data, the node keeps the host, rack and data centre in the log, unless it still waits to join.
   */
  #changedDescriptor(metadata: ClusterMetadata): NodeDescriptor | undefined {
    const { self } = this.#options;
    const member = memberOf(metadata, self);
    if (member === undefined || this.#descriptor === undefined) return undefined;
    const known = descriptorOf(member);
    let wanted: NodeDescriptor = { ...this.#descriptor, name: known.name };
    const isPlaced = metadata.opened && stagedJoinOf(metadata, self) === undefined;
    if (isPlaced && !sameLocation(known, wanted)) {
      this.#warnOfPlace(known, wanted);
      wanted = { ...wanted, host: known.host, rack: known.rack, dc: known.dc };
    }
    return canonicalJson(known) === canonicalJson(wanted) ? undefined : wanted;
  }

  /** Returns the new descriptor if only staging this node's join again can record it. */
  #movedJoiner(metadata: ClusterMetadata): NodeDescriptor | undefined {
    const known = memberOf(metadata, this.#options.self);
    const wanted = this.#changedDescriptor(metadata);
    return metadata.opened && known && wanted && !sameLocation(known, wanted) ? wanted : undefined;
  }

  #warnOfPlace(known: NodeDescriptor, wanted: NodeDescriptor): void {
    if (this.#warned) return;
    this.#warned = true;
    for (const part of ['host', 'rack', 'dc'] as const)
      if (known[part] !== wanted[part])
        this.#options.log.warn(
          `--${part} ${wanted[part]} has no effect, because the cluster places this node's data for ${part} ${known[part]}: correct the setting, or ${part === 'rack' ? 'change the rack with a plan' : 'decommission the node and join it again'}`,
          { next: `kv help node ${part === 'rack' ? 'set-rack' : 'decommission'}` },
        );
  }

  #isRemoved(metadata: ClusterMetadata): boolean {
    const member = memberOf(metadata, this.#options.self);
    const reason =
      member === undefined ? this.#refuseIfDiscarded(metadata) : refuseRetired(metadata, member);
    if (reason === undefined) return false;
    this.#tasks.abort();
    this.#options.onFatal(reason);
    return true;
  }

  /**
   * Detects a discarded join. After startup the local log contains this node's join, so a missing
   * member entry means that the join was discarded.
   */
  #refuseIfDiscarded({ clusterName }: ClusterMetadata): KvError | undefined {
    if (this.#descriptor === undefined) return undefined;
    return new KvError(
      'KV_JOIN_REFUSED',
      `${this.#descriptor.name} is not a member of cluster ${clusterName}: its join was discarded; start it with --join to try again`,
    );
  }
}
