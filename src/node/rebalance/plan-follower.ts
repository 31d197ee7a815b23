import { KvError } from '../../core/errors.js';
import { leafRunsOf, leavesIn, type LeafRun } from '../../core/hash-tree/leaf-runs.js';
import { LIMITS } from '../../core/limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { isCovered, isFenced } from '../../core/topology/fencing.js';
import { forgottenIn } from '../../core/topology/forgotten.js';
import { ownedRanges, type OwnedRange } from '../../core/topology/owner-ranges.js';
import type { Owners } from '../../core/topology/owners.js';
import type { TopologyPlan } from '../../core/topology/topology-plan.js';
import type { PlanReport } from '../../core/views/plan-views.js';
import type { Clock, Timer } from '../../env/clock.js';
import type { Logger } from '../../env/log.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { utf8Encode } from '../../stdx/bytes.js';
import { murmur3_x86_32 } from '../../stdx/murmur3.js';
import type { GroupRepairs } from '../repair/group-repair.js';
import { slownessOf } from '../repair/repair-pace.js';
import type { ClusterView, MetadataService, PeerDirectory } from '../services.js';
import { gainedRuns } from './gained-runs.js';
import { leadOf, type LeadWitness } from './lead.js';
import { PlanState } from './plan-state.js';
import { streamRateOf } from './planned-views.js';

export interface PlanFollowerParts {
  readonly ownId: NodeId;
  readonly clock: Clock;
  readonly log: Logger;
  readonly metadata: MetadataService;
  readonly liveness: LeadWitness;
  readonly peers: Pick<PeerDirectory, 'nameOf'>;
  /** The newest epoch that a node is known to have applied. */
  readonly epochOf: (nodeId: NodeId) => number;
  readonly repairs: Pick<GroupRepairs, 'run'> & {
    readonly pace: Pick<GroupRepairs['pace'], 'slowestOfAll'>;
  };
  /** Removes all that this node holds of some slots, durably. */
  readonly clear: (
    namespace: number,
    runs: readonly SlotRun[],
    signal: AbortSignal,
  ) => Promise<unknown>;
  readonly stopping: AbortSignal;
}

/**
 * Does what the plan that runs asks of this node: makes room for what it gains, then has that brought to it, and says how far it is. What is moved is
 * where it belongs as soon as it is there: after a start all is compared again, which costs little, and goes on with what is missing.
 */
export class PlanFollower {
  readonly #parts: PlanFollowerParts;
  #state: PlanState | undefined;
  #timer: Timer | undefined;
  #running: Promise<void> = Promise.resolve();
  readonly #unsubscribe: () => void;

  constructor(parts: PlanFollowerParts) {
    this.#parts = parts;
    this.#unsubscribe = parts.metadata.subscribe((view) => {
      if (this.#state?.isOf(view.metadata.plan) !== true) this.#state?.end();
    });
  }

  start(): void {
    const { clock, stopping } = this.#parts;
    if (stopping.aborted) return;
    this.#timer = clock.after(LIMITS.planLookMs, () => {
      this.#running = this.#turn().then(() => {
        this.start();
      });
    });
  }

  /** Resolves when what is under way has ended; the signal must have come. */
  async idle(): Promise<void> {
    this.#timer?.cancel();
    this.#unsubscribe();
    this.#state?.end();
    await this.#running;
  }

  /** How far this node is; undefined while no plan runs. */
  report(): PlanReport | undefined {
    const plan = this.#parts.metadata.current()?.metadata.plan;
    const nowMs = this.#parts.clock.monotonicMs();
    return this.#state?.plan === plan?.id ? this.#state?.report(nowMs, this.#slowest()) : undefined;
  }

  /** Whether this node has done all that the step asks of the one that drives the plan. */
  hasDriven({ id, stepEpoch, step }: TopologyPlan): boolean {
    const state = this.#state;
    if (state?.plan !== id || state.stepEpoch !== stepEpoch || !state.isDone) return false;
    return state.isDriven || step !== 'write-both';
  }

  #slowest(): string {
    const { repairs, peers } = this.#parts;
    return slownessOf(repairs.pace.slowestOfAll(), (nodeId) => peers.nameOf(nodeId));
  }

  async #turn(): Promise<void> {
    const view = this.#parts.metadata.current();
    const plan = view?.metadata.plan;
    if (view === undefined || plan === undefined || plan.paused) return;
    const state = this.#stateOf(plan);
    // Whoever drives the plan from now on sees himself to the ranges that nobody gains: the one before may not have come to it.
    if (state.isDone && (this.hasDriven(plan) || !this.#isLead(view))) return;
    try {
      if (plan.step === 'prepare') await this.#makeRoom(view, state);
      else if (plan.step === 'write-both') await this.#move(view, state);
      else state.isDone = true;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      if (state.signal.aborted) return;
      state.waitsFor = error.message;
      this.#parts.log.debug('a step of a plan is tried again', { error });
    }
  }

  #stateOf(plan: TopologyPlan): PlanState {
    const known = this.#state;
    if (known?.isOf(plan) === true && !known.signal.aborted) return known;
    known?.end();
    this.#state = new PlanState(plan, known);
    return this.#state;
  }

  /** What an earlier ownership, or a move that was given up, has left would come back to life as news: it goes before anything is written here. */
  async #makeRoom(view: ClusterView, state: PlanState): Promise<void> {
    const { ownId, clear } = this.#parts;
    for (const namespace of view.metadata.namespaces) {
      const runs = gainedRuns(view, namespace, ownId);
      if (leavesIn(runs) === 0) continue;
      state.waitsFor = `${this.#namesOf([ownId])} to clear what it held of these ranges before`;
      await clear(namespace.id, runs, state.signal);
      if (state.signal.aborted) return;
    }
    state.waitsFor = '';
    state.isDone = true;
  }

  async #move(view: ClusterView, state: PlanState): Promise<void> {
    const isLead = this.#isLead(view);
    const groups = this.#ownGroups(view, isLead);
    state.ranges = sumOf(groups);
    state.rangesDone = sumOf(groups.filter((group) => state.has(keyOf(group))));
    const left = groups.filter((group) => !state.has(keyOf(group)));
    let waits = '';
    const isOver = (): boolean => state.signal.aborted;
    await eachAtOnce(left, LIMITS.planGroupsAtOnce, async (group) => {
      if (isOver()) return;
      // One that cannot be moved now does not keep the others.
      const why = await this.#moveGroup(view, group, state).catch(reasonOf);
      if (isOver()) return;
      if (why === undefined) {
        state.finish(keyOf(group));
        state.rangesDone += group.ranges;
      } else waits = why;
      state.waitsFor = waits;
    });
    state.isDone = waits === '' && !isOver();
    state.isDriven = state.isDone && isLead;
  }

  #isLead({ metadata }: ClusterView): boolean {
    return leadOf(metadata, this.#parts.liveness) === this.#parts.ownId;
  }

  /** Groups that this node moves: those that it gains, and, while it drives the plan, those that nobody gains. */
  #ownGroups(view: ClusterView, isLead: boolean): readonly MovingGroup[] {
    const { ownId } = this.#parts;
    return view.metadata.namespaces
      .flatMap((namespace) => movingGroups(namespace.id, ownedRanges(view, namespace)))
      .filter((group) => {
        const mover = moverOf(group);
        return mover === undefined ? isLead : mover === ownId;
      });
  }

  /** Gives what is in the way, or undefined when the group is where it belongs. */
  async #moveGroup(
    view: ClusterView,
    { namespace, owners, runs, ranges }: MovingGroup,
    state: PlanState,
  ): Promise<string | undefined> {
    const { repairs, epochOf } = this.#parts;
    const dcs = new Map(view.metadata.members.map(({ nodeId, dc }) => [nodeId, dc]));
    const dcOf = (nodeId: NodeId): string => dcs.get(nodeId) ?? '';
    const forgotten = forgottenIn(view.metadata.plan?.changes);
    const isForgotten = (nodeId: NodeId): boolean => forgotten.has(nodeId);
    const has = (nodeId: NodeId): boolean => epochOf(nodeId) >= state.stepEpoch;
    // A write that was planned before could still be acknowledged by nodes that do not know of the plan, and be missed here.
    if (!isFenced(owners, { dcOf, does: has, isForgotten }))
      return `the step to be applied by ${this.#namesOf(owners.write.filter((id) => !has(id) && !isForgotten(id)))}`;
    const isEnough = (partners: readonly NodeId[]): boolean =>
      isCovered(owners, { dcOf, does: (id) => has(id) && partners.includes(id), isForgotten });
    const gainers = gainersOf(owners);
    const group = {
      ...{ namespace, owners: owners.write.toSorted(), runs, ranges },
      ...{ isMoving: true, gainers },
    };
    const key = keyOf({ namespace, owners, runs, ranges });
    const stream = this.#streamOf(view, { namespace, owners, runs, ranges });
    state.stream(key, stream);
    let counted = 0;
    const { metadata } = this.#parts;
    try {
      // With one owner left there is nothing to compare: it has all that was acknowledged.
      await repairs.run(group, {
        signal: state.signal,
        // It may be changed while records are moved.
        get bytesPerSecond() {
          const current = metadata.current()?.metadata ?? view.metadata;
          return streamRateOf(current) / LIMITS.planGroupsAtOnce;
        },
        isEnough,
        onStep: (step) => {
          // All owners have answered: what was in the way before is no more.
          if (step === 'hash') state.waitsFor = '';
        },
        onDone: ({ sentBytes }) => {
          state.movedBytes += sentBytes - counted;
          counted = sentBytes;
          state.stream(key, { ...stream, movedBytes: sentBytes });
        },
      });
    } finally {
      state.stream(key, undefined);
    }
    return undefined;
  }

  #streamOf(
    { metadata }: ClusterView,
    { namespace, owners, ranges }: MovingGroup,
  ): Parameters<PlanState['stream']>[1] & object {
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
    return nodeIds.map((nodeId) => this.#parts.peers.nameOf(nodeId)).join(' ');
  }
}

function keyOf({ namespace, runs }: MovingGroup): string {
  return JSON.stringify([namespace, runs]);
}

function reasonOf(error: unknown): string {
  if (!(error instanceof KvError)) throw error;
  return error.message;
}

function sumOf(groups: readonly MovingGroup[]): number {
  return groups.reduce((sum, { ranges }) => sum + ranges, 0);
}

/** Slots of one namespace that move in the same way: from the same owners to the same ones. */
interface MovingGroup {
  readonly namespace: number;
  readonly owners: Owners;
  readonly runs: readonly LeafRun[];
  /** Pieces of the ring that these are. */
  readonly ranges: number;
}

/** Runs of slots that are moved together at most: what is under way is ended between groups. */
const RUNS_MOST = 64;

/** What of a namespace moves, in the order of the ring. */
function movingGroups(namespace: number, ranges: Iterable<OwnedRange>): readonly MovingGroup[] {
  const open = new Map<Owners, { runs: LeafRun[]; ranges: number }>();
  const groups: { owners: Owners; runs: LeafRun[]; ranges: number }[] = [];
  for (const { start, end, owners } of ranges) {
    if (owners.old === owners.next) continue;
    let group = open.get(owners);
    if (group === undefined || group.runs.length >= RUNS_MOST) {
      const fresh = { owners, runs: [], ranges: 0 };
      open.set(owners, fresh);
      groups.push(fresh);
      group = fresh;
    }
    group.runs.push(...leafRunsOf(start, end));
    group.ranges += 1;
  }
  return groups.map((group) => ({ namespace, ...group }));
}

/** Those that hold a copy after the plan and did not before. */
function gainersOf({ old, next }: Owners): readonly NodeId[] {
  return next.filter((nodeId) => !old.includes(nodeId));
}

/**
 * Who moves a group: one of those that gain it, so that most of what is moved goes over the network once. Undefined when nobody gains it, as
 * where copies become fewer: whoever drives the plan makes the owners equal then.
 */
function moverOf({ owners, runs }: MovingGroup): NodeId | undefined {
  const gainers = gainersOf(owners).toSorted();
  if (gainers.length === 0) return undefined;
  const lot = murmur3_x86_32(utf8Encode(`${gainers.join()} ${runs[0]?.from ?? 0}`), 0);
  return gainers[lot % gainers.length];
}
