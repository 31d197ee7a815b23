import { expected, KvError } from '../../core/errors.js';
import { leavesIn } from '../../core/hash-tree/leaf-runs.js';
import { LIMITS } from '../../core/limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { isCovered, isFenced } from '../../core/rebalance/fencing.js';
import { forgottenMembers } from '../../core/rebalance/forgotten.js';
import { movingRanges, type OwnedRange } from '../../core/rebalance/owner-ranges.js';
import type { PlanReport } from '../../core/rebalance/plan-views.js';
import type { TopologyPlan } from '../../core/rebalance/topology-plan.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import { storedBytes } from '../../core/ring/bytes-of-ring.js';
import type { NodeReport } from '../../core/views/node-views.js';
import { pause } from '../../env/pause.js';
import { inBackground, nextTurn } from '../../pacing/incremental.js';
import type { PacerEnv } from '../../pacing/pacer.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { each, type Steps } from '../../stdx/steps.js';
import { namesText } from '../../stdx/wording.js';
import type { GroupRepairs } from '../repair/group-repair.js';
import type { ContextParts, PeerDirectory } from '../services.js';
import type { GainedSlots } from './cleared-slots.js';
import { driverOf, sharersOf, type DriverLiveness } from './driver-choice.js';
import { gainedRuns } from './gained-runs.js';
import {
  alikeSets,
  gainersOf,
  mergedGroup,
  moverOf,
  movingGroups,
  sumOf,
  type MovingGroup,
  type MovingRuns,
} from './moving-groups.js';
import { revisedRuns } from './plan-revision.js';
import { PlanState } from './plan-state.js';
import type { PlanTracker } from './plan-tracker.js';

export interface PlanFollowerParts
  extends ContextParts<'ownId' | 'log' | 'metadata' | 'events' | 'tasks'>, PacerEnv {
  readonly liveness: DriverLiveness;
  readonly peers: Pick<PeerDirectory, 'nameOf'>;
  /** The newest epoch that a node is known to have applied. */
  readonly epochOf: (nodeId: NodeId) => number;
  readonly repairs: Pick<GroupRepairs, 'run' | 'copyLogs'> & {
    readonly pace: Pick<GroupRepairs['pace'], 'slowness'>;
  };
  /** Durably deletes this node's stale data in the given slots. */
  readonly clear: (slots: GainedSlots, signal: AbortSignal) => Promise<unknown>;
  /** Collects the reports of these nodes, omitting any that do not respond. */
  readonly fetch: (
    nodeIds: readonly NodeId[],
  ) => Promise<ReadonlyMap<NodeId, Pick<NodeReport, 'usage'>>>;
  readonly tracker: Pick<PlanTracker, 'add' | 'report'>;
}

/**
 * Performs this node's part of the running plan: clears the ranges that it gains, streams their
 * data, and reports progress. Data goes straight into the store, so after a restart a cheap
 * comparison finds what is still missing.
 */
export class PlanFollower {
  readonly #parts: PlanFollowerParts;
  #state: PlanState | undefined;

  constructor(parts: PlanFollowerParts) {
    this.#parts = parts;
    parts.metadata.subscribe((view) => {
      if (this.#state?.isOf(view.metadata.plan) !== true) this.#state?.end();
    });
    parts.tasks.onStop(() => this.#state?.end());
  }

  start(): void {
    const { planPollMs: restMs } = LIMITS;
    this.#parts.tasks.repeat('plan follower', {
      firstMs: restMs,
      restMs,
      turn: () => this.#followPlan(),
    });
  }

  /** Returns this node's progress, or undefined if no plan is running. */
  report(): PlanReport | undefined {
    const plan = this.#parts.metadata.current()?.metadata.plan;
    const nowMs = this.#parts.clock.monotonicMs();
    if (plan === undefined) return undefined;
    // A node that has not begun, as after a restart during a pause, reports on no step.
    const state =
      this.#state?.plan === plan.id
        ? this.#state
        : new PlanState({ ...plan, stepEpoch: 0 }, undefined);
    return {
      ...state.report(nowMs, this.#describeSlowest()),
      ...this.#parts.tracker.report(plan.id),
    };
  }

  /**
   * Whether this node has finished the driver's share of the current step. With `absent`, whether
   * it has also done the share of that absent node.
   */
  hasDriven({ id, stepEpoch, step }: TopologyPlan, absent?: NodeId): boolean {
    const state = this.#state;
    if (state?.plan !== id || state.stepEpoch !== stepEpoch || !state.isDone) return false;
    if (absent !== undefined) return state.standsInFor.has(absent);
    return state.isDriven || step !== 'write-both';
  }

  #describeSlowest(): string {
    const { repairs, peers } = this.#parts;
    return repairs.pace.slowness(peers);
  }

  async #followPlan(): Promise<void> {
    const view = this.#parts.metadata.current();
    const plan = view?.metadata.plan;
    if (view === undefined || plan === undefined || plan.paused) return;
    const state = this.#stateOf(plan);
    // A new driver redoes the ranges that no node gains, because the previous driver may not have
    // finished them.
    const hasDriven = (): boolean =>
      this.hasDriven(plan) &&
      this.#listAbsent(view).every((nodeId) => this.hasDriven(plan, nodeId));
    if (state.isDone && (!this.#isDriver(view) || hasDriven())) return;
    try {
      if (plan.step !== 'read-new') await this.#makeRoom(view, state);
      if (state.signal.aborted) return;
      if (plan.step === 'write-both') await this.#move(view, state);
      else state.isDone = true;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      if (state.signal.aborted) return;
      state.waitsFor = error.message;
      this.#parts.log.debug('plan step failed; retrying', { error });
    }
  }

  #stateOf(plan: TopologyPlan): PlanState {
    const known = this.#state;
    if (known?.isOf(plan) === true && !known.signal.aborted) return known;
    known?.end();
    this.#state = new PlanState(plan, known);
    return this.#state;
  }

  /**
   * Clears the gained ranges before they receive writes. Stale data from earlier ownership or a
   * cancelled move would otherwise be resurrected. In `write-both`, these are the ranges that the
   * next revision adds.
   */
  async #makeRoom(view: ClusterView, state: PlanState): Promise<void> {
    const { ownId, clear } = this.#parts;
    if (state.hasRoom) return;
    const { plan } = view.metadata;
    const origin = plan?.step === 'prepare' ? (plan.origin ?? plan.id) : undefined;
    const hasEnded = (): boolean => state.signal.aborted;
    const runsOf = origin === undefined ? revisedRuns : gainedRuns;
    for (const namespace of view.metadata.namespaces) {
      const runs = (await inBackground(this.#parts, runsOf(view, namespace))).get(ownId) ?? [];
      if (hasEnded()) return;
      if (leavesIn(runs) === 0) continue;
      state.waitsFor = 'clearing stale data from the new ranges';
      await clear({ namespace: namespace.id, runs, origin }, state.signal);
      if (hasEnded()) return;
    }
    state.waitsFor = '';
    state.hasRoom = true;
  }

  async #move(view: ClusterView, state: PlanState): Promise<void> {
    const isDriver = this.#isDriver(view);
    const absent = new Set(isDriver ? this.#listAbsent(view) : []);
    const groups = await inBackground(this.#parts, this.#listOwnGroups(view, isDriver, absent));
    state.ranges = sumOf(groups);
    state.rangesDone = sumOf(groups.filter((group) => state.has(group.key)));
    const open = groups.filter((group) => !state.has(group.key));
    const left = open.length > FEW_GROUPS ? await this.#mergeSmall(view, open, state) : open;
    await this.#copyLogs(view, left, state);
    await this.#moveAll(view, left, state);
    state.isDone = groups.every((group) => state.has(group.key)) && !state.signal.aborted;
    if (state.isDone) state.corrupt.clear();
    state.isDriven = state.isDone && isDriver;
    if (state.isDriven) state.standsInFor = absent;
  }

  /**
   * Merges the groups with the same owners in each small namespace, because a repair takes several round
   * trips and a synced write on every owner, however little it moves. One old owner tells the size.
   */
  async #mergeSmall(
    { metadata }: ClusterView,
    groups: readonly MovingGroup[],
    state: PlanState,
  ): Promise<readonly MovingGroup[]> {
    const { liveness, fetch } = this.#parts;
    const sets = await inBackground(this.#parts, alikeSets(groups));
    const sources = sets.map(
      ([first, second]) =>
        second && first?.owners.old.toSorted().find((nodeId) => liveness.stateOf(nodeId) === 'up'),
    );
    const unknown = [...new Set(sources)].flatMap((id) =>
      id === undefined || state.small.has(id) ? [] : [id],
    );
    const reports = unknown.length > 0 ? await fetch(unknown) : undefined;
    const ids = new Map(metadata.namespaces.map(({ name, id }) => [name, id]));
    for (const nodeId of unknown) {
      const held = reports?.get(nodeId)?.usage?.namespaces ?? [];
      const small = held.filter((one) => storedBytes(one) <= REPAIR_LIMITS.smallNamespaceBytes);
      state.small.set(nodeId, new Set(small.flatMap(({ name }) => ids.get(name) ?? [])));
    }
    const replaced = new Map<MovingGroup, readonly MovingGroup[]>();
    const merging = each(sets, (alike, at) => {
      if (state.small.get(sources[at] ?? '')?.has(alike[0]!.namespace) !== true) return;
      for (const group of alike)
        replaced.set(group, group === alike[0] ? [mergedGroup(alike)] : []);
    });
    await inBackground(this.#parts, merging);
    return groups.flatMap((group) => replaced.get(group) ?? group);
  }

  /** Lets the sources that give much of their data send it for all groups at once. @throws KvError */
  async #copyLogs(
    view: ClusterView,
    groups: readonly MovingGroup[],
    state: PlanState,
  ): Promise<void> {
    const { repairs, tracker } = this.#parts;
    const streams = new Map<string, Stream>();
    const gained = groups.map((moving) => {
      const { namespace, owners, runs } = moving;
      return { moving, namespace, runs, owners: owners.write, gainers: gainersOf(owners) };
    });
    try {
      await repairs.copyLogs(gained, {
        signal: state.signal,
        copied: state.copied,
        onSent: ({ moving }, bytes) => {
          const before = streams.get(moving.key) ?? this.#streamOf(view, moving);
          const stream = { ...before, movedBytes: before.movedBytes + bytes };
          streams.set(moving.key, stream);
          state.stream(moving.key, stream);
          state.waitsFor = '';
          tracker.add(state.plan, bytes);
        },
      });
    } finally {
      for (const key of streams.keys()) state.stream(key, undefined);
    }
  }

  /**
   * Moves the groups, several at a time. One group can take hours, so failed groups are retried for
   * as long as any other is still moving. Those that remain wait for the follower's next turn.
   */
  async #moveAll(
    view: ClusterView,
    groups: readonly MovingGroup[],
    state: PlanState,
  ): Promise<void> {
    const queue = groups.toReversed();
    const failed = new Map<MovingGroup, string>();
    const finished = new AbortController();
    const idle = AbortSignal.any([finished.signal, state.signal]);
    const moving = new Set<MovingGroup>();
    let lastStartedMs = this.#parts.clock.monotonicMs();
    let started = 0;
    const work = async (): Promise<void> => {
      const gapMs = Math.max(
        START_GAP_MS.min,
        START_GAP_MS.max * (1 - (this.#parts.background?.shareOf('streaming') ?? 1)),
      );
      if (started++ > 0) await pause(this.#parts.clock, started * gapMs, idle);
      while (!idle.aborted) {
        const group = queue.pop();
        if (group !== undefined) {
          failed.delete(group);
          moving.add(group);
          await this.#parts.background?.turn({ work: 'streaming', signal: idle });
          const why = await this.#moveGroup(view, group, state).catch(expected);
          moving.delete(group);
          note(group, why);
          // Yield to the event loop. Until the owners have applied the step, thousands of groups
          // fail without any I/O.
          if (why !== undefined && groups.length > 256) await nextTurn(this.#parts.clock);
        } else if (moving.size === 0) finished.abort();
        else await retryLater();
      }
    };
    const note = (group: MovingGroup, end: KvError | string | undefined): void => {
      if (state.signal.aborted) return;
      const why = end instanceof KvError ? end.message : end;
      if (end instanceof KvError && end.code === 'KV_CORRUPT')
        state.corrupt.set(group.key, end.message);
      else state.corrupt.delete(group.key);
      if (why === undefined) {
        for (const key of group.merged ?? [group.key]) state.finish(key);
        state.rangesDone += group.ranges;
      } else failed.set(group, why);
      state.waitsFor = why ?? failed.values().next().value ?? '';
    };
    const retryLater = async (): Promise<void> => {
      const { clock } = this.#parts;
      await pause(clock, LIMITS.planPollMs, idle);
      if (queue.length > 0 || clock.monotonicMs() - lastStartedMs < LIMITS.planPollMs) return;
      lastStartedMs = clock.monotonicMs();
      for (const group of failed.keys()) queue.push(group);
    };
    const workers = groups.slice(0, LIMITS.planGroupsAtOnce);
    await eachAtOnce(workers, workers.length, () => work().finally(() => finished.abort()));
  }

  #isDriver({ metadata }: ClusterView): boolean {
    return driverOf(metadata, this.#parts.liveness) === this.#parts.ownId;
  }

  /** Returns the nodes that cannot do their part of a shared plan. */
  #listAbsent({ metadata }: ClusterView): readonly NodeId[] {
    const { liveness } = this.#parts;
    return sharersOf(metadata).filter(
      (id) => liveness.stateOf(id) === 'down' || liveness.hasFailed(id),
    );
  }

  /**
   * Returns the groups that this node moves: its share of those it gains, and of those that no node
   * gains. A group that no node gains goes to one of its staying owners if the plan is shared. The
   * driver takes it if there is no such owner, or if that owner is absent.
   */
  *#listOwnGroups(
    view: ClusterView,
    isDriver: boolean,
    absent: ReadonlySet<NodeId>,
  ): Steps<readonly MovingGroup[]> {
    const { ownId } = this.#parts;
    const forgotten = forgottenMembers(view.metadata);
    const sharers = new Set(sharersOf(view.metadata));
    const isOwn = (group: MovingRuns): boolean => {
      const gainer = moverOf(
        group,
        gainersOf(group.owners).filter((id) => !forgotten.has(id)),
      );
      if (gainer !== undefined) return gainer === ownId;
      const sharer = moverOf(
        group,
        group.owners.next.filter((id) => sharers.has(id)),
      );
      return sharer === ownId || (isDriver && (sharer === undefined || absent.has(sharer)));
    };
    // Namespaces with equal replication share their ranges, and therefore their groups.
    const known = new Map<readonly OwnedRange[], readonly MovingRuns[]>();
    const groups: MovingGroup[] = [];
    for (const namespace of view.metadata.namespaces) {
      const { id } = namespace;
      const ranges = yield* movingRanges(view, namespace).steps();
      const own = known.get(ranges) ?? (yield* movingGroups(ranges, isOwn));
      known.set(ranges, own);
      yield* each(own, (one) =>
        groups.push({ namespace: id, key: JSON.stringify([id, one.runs]), ...one }),
      );
    }
    return groups;
  }

  /** Moves one group. Returns undefined on success, or the reason that it is blocked. */
  async #moveGroup(
    view: ClusterView,
    { key, namespace, owners, runs, ranges }: MovingGroup,
    state: PlanState,
  ): Promise<string | undefined> {
    const { repairs, epochOf } = this.#parts;
    const dcOf = (nodeId: NodeId): string => memberOf(view.metadata, nodeId)?.dc ?? '';
    const isForgotten = (nodeId: NodeId): boolean =>
      memberOf(view.metadata, nodeId)?.isForgotten === true;
    const has = (nodeId: NodeId): boolean => epochOf(nodeId) >= state.stepEpoch;
    // Without the fence, nodes unaware of this step could still acknowledge a write routed under an
    // older epoch, and the move would miss it.
    if (!isFenced(owners, { dcOf, does: has, isForgotten }))
      return `the step has not reached ${this.#namesOf(owners.write.filter((id) => !has(id) && !isForgotten(id)))}`;
    if (owners.write.every(isForgotten)) return undefined;
    const isEnough = (partners: readonly NodeId[]): boolean =>
      isCovered(owners, { dcOf, does: (id) => has(id) && partners.includes(id), isForgotten });
    const gainers = gainersOf(owners);
    const group = {
      namespace,
      owners: owners.write.toSorted(),
      runs,
      ranges,
      isMoving: true,
      gainers,
    };
    const stream = this.#streamOf(view, { key, namespace, owners, runs, ranges });
    state.stream(key, stream);
    let counted = 0;
    const corrupt = new Set<string>();
    try {
      // If only one owner remains, it has all acknowledged writes and there is nothing to compare.
      await repairs.run(group, {
        signal: state.signal,
        bytesPerSecond: LIMITS.planMaxBytesPerSecond,
        isEnough,
        copied: state.copied,
        onCorrupt: (names) => corrupt.add(names),
        onStep: (step) => {
          // All owners have responded, so clear the previous wait reason.
          if (step === 'hash') state.waitsFor = '';
        },
        onDone: ({ sentBytes }) => {
          this.#parts.tracker.add(state.plan, sentBytes - counted);
          counted = sentBytes;
          state.stream(key, { ...stream, movedBytes: sentBytes });
        },
      });
    } finally {
      state.stream(key, undefined);
    }
    for (const names of corrupt) {
      const message = `ranges of namespace ${stream.namespace} moved without records that are corrupt on ${names}: their keys may have lost their last write`;
      this.#parts.events.emit({ kind: 'repair', severity: 'warn', message });
    }
    return undefined;
  }

  #streamOf({ metadata }: ClusterView, { namespace, owners, ranges }: MovingGroup): Stream {
    const { clock, peers } = this.#parts;
    const names = (nodeIds: readonly NodeId[]): readonly string[] =>
      nodeIds.map((nodeId) => peers.nameOf(nodeId));
    return {
      namespace: metadata.namespaces.find(({ id }) => id === namespace)?.name ?? '',
      from: names(owners.old),
      to: names(gainersOf(owners)),
      ranges,
      movedBytes: 0,
      sinceMs: clock.monotonicMs(),
    };
  }

  #namesOf(nodeIds: readonly NodeId[]): string {
    return namesText(nodeIds.map((nodeId) => this.#parts.peers.nameOf(nodeId)));
  }
}

type Stream = Parameters<PlanState['stream']>[1] & object;

/** So few groups gain too little by merging to pay for the reports that it needs. */
const FEW_GROUPS = 4 * LIMITS.planGroupsAtOnce;

/** Groups start one after another, because their first steps run code that is not compiled yet. */
const START_GAP_MS = { min: 5, max: 400 };
