import { departureBackupMs, leaversWithHistory } from '../../core/backup/plan-backups.js';
import { KvError } from '../../core/errors.js';
import { awaitedHandovers } from '../../core/feed/feed-state.js';
import { LIMITS } from '../../core/limits.js';
import type { ChangeOf, MetadataChange, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import type { MetadataLog } from '../../core/metadata/metadata-log.js';
import { isFenced } from '../../core/rebalance/fencing.js';
import { forgottenBy, forgottenMembers } from '../../core/rebalance/forgotten.js';
import { movingRanges } from '../../core/rebalance/owner-ranges.js';
import type { PlanReport } from '../../core/rebalance/plan-views.js';
import type { TopologyPlan } from '../../core/rebalance/topology-plan.js';
import type { NodeReport } from '../../core/views/node-views.js';
import { inBackground } from '../../pacing/incremental.js';
import { each, type Steps } from '../../stdx/steps.js';
import { namesText } from '../../stdx/wording.js';
import type { ContextParts, PeerDirectory } from '../services.js';
import { driverOf, sharersOf, type DriverLiveness } from './driver-choice.js';
import { gainedRuns, type RunsByNode } from './gained-runs.js';
import { revisedRuns, revisionOf } from './plan-revision.js';
import { ProgressPoll } from './progress-poll.js';

/** Collects the reports of these nodes, omitting any that do not respond. */
type FetchReports = (nodeIds: readonly NodeId[]) => Promise<ReadonlyMap<NodeId, DriverReport>>;

/** The report fields that the plan driver uses. */
export interface DriverReport extends Pick<
  NodeReport,
  'planReport' | 'hintsRecovered' | 'unlisted' | 'redis'
> {
  readonly hints: readonly Pick<NodeReport['hints'][number], 'target' | 'count' | 'state'>[];
}

export interface PlanDriverParts extends ContextParts<
  'ownId' | 'clock' | 'background' | 'log' | 'metadata' | 'tasks'
> {
  readonly liveness: DriverLiveness & {
    /** Whether a node can no longer apply epochs, even if it is up. */
    hasFailedLog(nodeId: NodeId): boolean;
  };
  readonly peers: Pick<PeerDirectory, 'nameOf'>;
  /** The newest epoch that a node is known to have applied. */
  readonly epochOf: (nodeId: NodeId) => number;
  readonly fetch: FetchReports;
  readonly metadataLog: () => MetadataLog;
  /**
   * Whether this node has finished the driver's share of the current step. With `absent`, whether
   * it has also done the share of that absent node.
   */
  readonly hasDriven: (plan: TopologyPlan, absent?: NodeId) => boolean;
}

/** An automatic pause or resume of a plan. */
type Pause = Pick<Extract<MetadataChange, { kind: 'pause-plan' }>, 'paused' | 'pausedFor'>;

/** The wait reason for a node that is working and only needs time. */
const AT_WORK = '';
/** The wait reason for a node that has not reported on this step. */
const TO_BEGIN = 'to start';

/** Wait reasons that the driver reports. */
const MAX_REASONS = 8;

/** Each node's progress in a step. */
type StepDone = ReadonlyMap<NodeId, Pick<PlanReport, 'rangesDone' | 'movedBytes'>>;

const NOTHING: StepDone = new Map();

type NextStep = Extract<MetadataChange, { kind: 'step-plan' | 'forget' | 'revise-plan' }>;

/**
 * Proposes the next step of the running plan when the current step is complete. Every node has a
 * driver, but only the first live voter's is active. If that node fails, the next voter continues
 * from the same step.
 */
export class PlanDriver {
  readonly #parts: PlanDriverParts;
  readonly #poll = new ProgressPoll();
  #waitsFor = '';
  /** Each node's last reported progress in the step, and when any node last advanced. */
  #progress = { of: '', done: NOTHING, sinceMs: 0 };
  #notice: { readonly epoch: number; readonly untilMs: number } | undefined;

  constructor(parts: PlanDriverParts) {
    this.#parts = parts;
  }

  start(): void {
    const { planPollMs: restMs } = LIMITS;
    this.#parts.tasks.repeat('plan driver', {
      firstMs: restMs,
      restMs,
      turn: () => this.#advancePlan(),
    });
  }

  /**
   * What the next step is waiting for. Empty if it is not blocked or this node is not the driver.
   */
  get waitsFor(): string {
    return this.#waitsFor;
  }

  /**
   * Milliseconds since the plan last advanced by a step, range or byte. Zero if this node is not
   * the driver.
   */
  get stalledMs(): number {
    const { of, sinceMs } = this.#progress;
    return of === '' ? 0 : this.#parts.clock.monotonicMs() - sinceMs;
  }

  async #advancePlan(): Promise<void> {
    const { metadata, liveness, ownId, log, tasks } = this.#parts;
    const view = metadata.current();
    const plan = view?.metadata.plan;
    this.#waitsFor = '';
    if (view === undefined || plan === undefined || driverOf(view.metadata, liveness) !== ownId) {
      this.#recordProgress('');
      return;
    }
    try {
      // A stored plan may have reached `write-both` without forgetting the nodes. Until the log has
      // done so, the ranges that lost their quorum stay unavailable.
      const overdue = plan.step === 'prepare' ? undefined : forgetEntry(view, plan);
      if (overdue !== undefined) {
        await this.#proposeStep(plan, overdue);
        return;
      }
      const pause = this.#pauseOf(view, plan);
      if (pause !== undefined) await this.#proposePause(plan, pause);
      if (plan.paused || pause !== undefined) {
        this.#recordProgress('');
        return;
      }
      const next = await this.#decideNextStep(view, plan);
      if (next !== undefined && !tasks.isStopping()) await this.#proposeStep(plan, next);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      this.#waitsFor = error.message;
      log.debug('could not advance the plan', { error });
    }
  }

  /**
   * Records progress in the step `of`, which is empty if this node is not driving a step. Each node
   * is compared with its own last report. A total would hide progress when one node stops
   * responding, or restarts and resets its counters.
   */
  #recordProgress(of: string, done = NOTHING): void {
    const before = of === this.#progress.of ? this.#progress : undefined;
    const isFurther = [...done].some(([nodeId, { rangesDone, movedBytes }]) => {
      const last = before?.done.get(nodeId) ?? { rangesDone: 0, movedBytes: 0 };
      return rangesDone > last.rangesDone || movedBytes > last.movedBytes;
    });
    const nowMs = this.#parts.clock.monotonicMs();
    this.#progress = {
      of,
      done: new Map([...(before?.done ?? []), ...done]),
      sinceMs: before === undefined || isFurther ? nowMs : before.sinceMs,
    };
  }

  /**
   * Pauses the plan while a joining node is down, and resumes it when the node returns. No data can
   * move to that node, and an operator may need to cancel the plan. There is no pause in
   * `read-new`, because all data has moved and the plan cannot be cancelled.
   */
  #pauseOf(
    view: ClusterView,
    { step, paused, pausedFor, changes }: TopologyPlan,
  ): Pause | undefined {
    const { liveness } = this.#parts;
    if (pausedFor !== undefined)
      return liveness.stateOf(pausedFor) === 'up' ? { paused: false } : undefined;
    if (paused || step === 'read-new') return undefined;
    const forgotten = forgottenMembers(view.metadata);
    const dead = changes
      .flatMap((change) => (change.kind === 'join' ? [change.nodeId] : []))
      .find((nodeId) => liveness.stateOf(nodeId) === 'down' && !forgotten.has(nodeId));
    return dead === undefined ? undefined : { paused: true, pausedFor: dead };
  }

  async #proposePause(plan: TopologyPlan, pause: Pause): Promise<void> {
    await this.#parts.metadata.change(({ metadata: { plan: now } }) => {
      const isSame =
        now?.id === plan.id && now.paused === plan.paused && now.pausedFor === plan.pausedFor;
      return isSame ? { kind: 'pause-plan', plan: plan.id, ...pause } : undefined;
    }, LIMITS.requestMs);
  }

  async #proposeStep(plan: TopologyPlan, next: NextStep): Promise<void> {
    await this.#parts.metadata.change(({ metadata: { plan: now } }) => {
      const isSame =
        now?.id === plan.id && now.stepEpoch === plan.stepEpoch && now.paused === plan.paused;
      return isSame ? next : undefined;
    }, LIMITS.requestMs);
  }

  async #decideNextStep(view: ClusterView, plan: TopologyPlan): Promise<NextStep | undefined> {
    if (plan.step === 'read-new') {
      this.#recordProgress(`${plan.id} ${plan.stepEpoch}`);
      return (await this.#canFinish(view, plan)) ? stepTo(plan, 'done') : undefined;
    }
    const lacking = await this.#listUnfinishedWork(view, plan);
    if (lacking.length === 0) {
      if (plan.step === 'prepare') return this.#decideWriteBoth(view, plan);
      return revisionOf(view)?.entry ?? (await this.#decideReadNew(view, plan));
    }
    // Working nodes are shown by their progress instead.
    this.#waitsFor = lacking.filter((what) => what !== AT_WORK).join('; ');
    return undefined;
  }

  /** Advances to `write-both`, unless a node that the plan would forget has returned. */
  #decideWriteBoth(view: ClusterView, plan: TopologyPlan): NextStep | undefined {
    const { liveness, peers } = this.#parts;
    const entry = forgetEntry(view, plan);
    const alive = entry?.nodeIds.filter((nodeId) => liveness.stateOf(nodeId) !== 'down') ?? [];
    if (alive.length === 0) return entry ?? stepTo(plan, 'write-both');
    const names = namesText(alive.map((nodeId) => peers.nameOf(nodeId)));
    this.#waitsFor = `${names} to stop: a node that is alive cannot be forgotten, so stop it or cancel the plan`;
    return undefined;
  }

  /**
   * Advances to `read-new` only if the owners needed to finish the plan are available. From that
   * step on, the plan cannot be cancelled.
   */
  async #decideReadNew(view: ClusterView, plan: TopologyPlan): Promise<NextStep | undefined> {
    const { liveness, peers } = this.#parts;
    const serves = (id: NodeId) => liveness.stateOf(id) !== 'down' && !liveness.hasFailedLog(id);
    const away = await inBackground(this.#parts, unfencedOwners(view, serves));
    if (away.length === 0) return stepTo(plan, 'read-new');
    const names = namesText(away.map((nodeId) => peers.nameOf(nodeId)));
    const why = plan.isFinal === true ? '' : ', and cancelling drops the new replicas';
    this.#waitsFor = `${names} to serve again: all data has moved${why}`;
    return undefined;
  }

  /** Lists the unfinished work of this node and of the nodes that gain or share ranges. */
  async #listUnfinishedWork(view: ClusterView, plan: TopologyPlan): Promise<readonly string[]> {
    const { ownId, fetch, peers } = this.#parts;
    const sharers = sharersOf(view.metadata).filter((id) => !this.#parts.hasDriven(plan, id));
    const gainers = await inBackground(this.#parts, gainersOf(view));
    const queried = [...new Set([ownId, ...gainers, ...sharers])];
    const reports = await this.#poll.reports(plan, queried, fetch);
    this.#recordProgress(`${plan.id} ${plan.stepEpoch}`, reports);
    /** Node names grouped by wait reason, because most nodes wait for the same peer. */
    const lacking = new Map<string, string[]>();
    for (const nodeId of queried) {
      const report = reports.get(nodeId);
      const isDone = report?.isDone === true;
      // Finishing before it became the driver is not enough: the driver also handles the ranges
      // that no node gains.
      if (isDone && (nodeId !== ownId || this.#parts.hasDriven(plan))) continue;
      const what = report?.waitsFor ?? TO_BEGIN;
      lacking.getOrInsert(what, []).push(peers.nameOf(nodeId));
    }
    const reasons = [...lacking].sort(([a], [b]) => Number(a === AT_WORK) - Number(b === AT_WORK));
    return reasons.slice(0, MAX_REASONS).map(([what, names]) => {
      if (what === AT_WORK) return AT_WORK;
      return `${namesText(names)}${what === TO_BEGIN ? ' ' : ': '}${what}`;
    });
  }

  /**
   * Decides whether the plan can finish. Reads from the old owners must be fenced before writes go
   * only to the new owners.
   */
  async #canFinish(view: ClusterView, { stepEpoch }: TopologyPlan): Promise<boolean> {
    const { epochOf } = this.#parts;
    const behind = unfencedOwners(view, (nodeId) => epochOf(nodeId) >= stepEpoch);
    if ((await inBackground(this.#parts, behind)).length > 0) {
      this.#waitsFor = 'the owners to apply the step';
      return false;
    }
    const held = this.#findWaitForBackup(view) ?? (await this.#findWaitForLeavers(view));
    this.#waitsFor = held ?? '';
    return held === undefined;
  }

  /** Holds the leaving nodes back until a backup has their part of the history. */
  #findWaitForBackup({ metadata }: ClusterView): string | undefined {
    if (departureBackupMs(this.#parts.metadataLog()) === undefined) return undefined;
    const names = namesText(leaversWithHistory(metadata).map(({ name }) => name));
    const awaited = `a backup of the history of ${names}`;
    const { failure, running } = metadata.backup ?? {};
    if (failure !== undefined)
      return `${awaited}, but the last one failed (${failure.problem}): mend that, or give up the history with \`kv backup schedule --no-history\``;
    // A long backup is no stall. It has an alert of its own if it is overdue.
    if (running !== undefined) this.#recordProgress('');
    return awaited;
  }

  /**
   * Returns why a leaving node cannot go yet. It must first hand over its vote and its hints, which
   * may be the only copy of a write acknowledged at level `any`.
   */
  async #findWaitForLeavers({ metadata }: ClusterView): Promise<string | undefined> {
    const { liveness, fetch, peers } = this.#parts;
    const leaving = metadata.members.filter(({ state }) => state === 'leaving');
    const voter = leaving.find(({ nodeId }) => metadata.voters.includes(nodeId));
    if (voter !== undefined) return `${voter.name} to hand over its vote`;
    // Include suspect nodes, which may respond again soon.
    const alive = leaving.filter(({ nodeId }) => liveness.stateOf(nodeId) !== 'down');
    if (alive.length === 0) return undefined;
    // A node whose store has failed cannot read its notes. Consumers count them as lost.
    const noter = alive.find(
      (one) => !liveness.hasFailed(one.nodeId) && awaitedHandovers(metadata, one).length > 0,
    );
    if (noter !== undefined) return `${noter.name} to hand over its part of the change feed`;
    const reports = await fetch(alive.map(({ nodeId }) => nodeId));
    const holder = alive.find(({ nodeId }) => !keepsNoHints(reports.get(nodeId)));
    if (holder === undefined) return this.#findWaitForRedis(metadata.placementEpoch, reports);
    const held = `${holder.name} to deliver its hints`;
    const paused = reports.get(holder.nodeId)?.hints.find(({ state }) => state === 'paused');
    return paused === undefined
      ? held
      : `${held}, which are paused: resume the hints for ${peers.nameOf(paused.target)}`;
  }

  /**
   * Holds a leaving node back while it has Redis clients, for at most `balancerNoticeMs`. Its
   * health check has failed since this step began, but load balancers need time to notice.
   */
  #findWaitForRedis(epoch: number, reports: ReadonlyMap<NodeId, DriverReport>): string | undefined {
    const { clock, peers } = this.#parts;
    if (this.#notice?.epoch !== epoch)
      this.#notice = { epoch, untilMs: clock.monotonicMs() + LIMITS.balancerNoticeMs };
    const [nodeId] = [...reports].find(([, { redis }]) => (redis?.connections ?? 0) > 0) ?? [];
    if (nodeId === undefined || clock.monotonicMs() >= this.#notice.untilMs) return undefined;
    return `the Redis clients of ${peers.nameOf(nodeId)} to move`;
  }
}

/** Returns the nodes that gain ranges, now or through the next revision. */
function* gainersOf(view: ClusterView): Steps<readonly NodeId[]> {
  const all = new Set<RunsByNode>();
  for (const namespace of view.metadata.namespaces)
    all.add(yield* gainedRuns(view, namespace)).add(yield* revisedRuns(view, namespace));
  const gainers = new Set([...all].flatMap((runs) => [...runs.keys()]));
  return view.metadata.members
    .filter((one) => gainers.has(one.nodeId) && one.state !== 'removed' && one.isForgotten !== true)
    .map(({ nodeId }) => nodeId);
}

function stepTo({ id }: TopologyPlan, to: ChangeOf<'step-plan'>['to']): NextStep {
  return { kind: 'step-plan', plan: id, to };
}

/** Returns the entry that makes a plan final, unless it is already final or forgets nobody. */
function forgetEntry(
  { metadata }: ClusterView,
  plan: TopologyPlan,
): ChangeOf<'forget'> | undefined {
  const nodeIds = [...forgottenBy(metadata, plan.changes)];
  if (plan.isFinal === true || nodeIds.length === 0) return undefined;
  return { kind: 'forget', plan: plan.id, nodeIds };
}

/** Whether a node has no hints. Its report is trusted only after it has counted its hints since startup. */
function keepsNoHints(report: DriverReport | undefined): boolean {
  if (report === undefined || report.hintsRecovered === false) return false;
  return (report.unlisted?.hints ?? 0) === 0 && report.hints.every(({ count }) => count === 0);
}

/**
 * Returns the owners that fail `does` and so prevent a moving range from being fenced. Empty if
 * every range is fenced.
 */
function* unfencedOwners(
  view: ClusterView,
  does: (nodeId: NodeId) => boolean,
): Steps<readonly NodeId[]> {
  const { members, namespaces } = view.metadata;
  const dcs = new Map(members.map(({ nodeId, dc }) => [nodeId, dc]));
  const forgotten = forgottenMembers(view.metadata);
  const isForgotten = (nodeId: NodeId): boolean => forgotten.has(nodeId);
  const facts = { does, isForgotten, dcOf: (nodeId: NodeId): string => dcs.get(nodeId) ?? '' };
  const lacking = new Set<NodeId>();
  // Namespaces with equal replication share their ranges.
  for (const ranges of new Set(namespaces.map((namespace) => movingRanges(view, namespace))))
    yield* each(yield* ranges.steps(), ({ owners }) => {
      if (isFenced(owners, facts)) return;
      for (const id of owners.write) if (!does(id) && !isForgotten(id)) lacking.add(id);
    });
  return [...lacking];
}
