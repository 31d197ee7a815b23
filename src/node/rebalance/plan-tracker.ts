import { LIMITS } from '../../core/limits.js';
import type { NodeId, Member } from '../../core/metadata/cluster-metadata.js';
import { ringMembers } from '../../core/metadata/replication.js';
import { busiestOf, defaultMoveMs, type MeasuredRate } from '../../core/rebalance/move-estimate.js';
import { streamRateOf } from '../../core/rebalance/plan-entries.js';
import { planProgress } from '../../core/rebalance/plan-progress.js';
import type { PlanProgress, PlanReport } from '../../core/rebalance/plan-views.js';
import type { TopologyPlan } from '../../core/rebalance/topology-plan.js';
import { inBackground } from '../../pacing/incremental.js';
import { utf8Decode, utf8Encode } from '../../stdx/bytes.js';
import { safeSum } from '../../stdx/size.js';
import { allSteps } from '../../stdx/steps.js';
import { TimeLeft } from '../../stdx/time-left.js';
import { takeEntries, writeWithRetry, type BackgroundStore } from '../../store/api/access.js';
import { PLAN_PROGRESS_KEY as KEY, seal, unseal } from '../../store/api/format.js';
import { joinedView } from '../joined-view.js';
import type { ContextParts } from '../services.js';
import { movedData, type MovedData, type PlanInputs } from './plan-preview.js';

export interface PlanTrackerParts extends ContextParts<
  'ownId' | 'clock' | 'background' | 'log' | 'metadata' | 'liveness' | 'tasks'
> {
  readonly store: Pick<BackgroundStore, 'scan' | 'writeSystem'>;
  /** Collects the reports of those of the nodes that respond. */
  readonly fetch: (nodeIds: readonly NodeId[]) => Promise<PlanInputs['reports']>;
}

/** What a node knows of one plan. */
interface Tally {
  /** The bytes that this node has moved. */
  ownBytes: number;
  /** The stored value of `ownBytes`. Reports use it, so that a restart cannot lower them. */
  savedBytes: number;
  /** `savedBytes` in each of the last three turns, oldest first, or as last reported to a peer. */
  recentBytes: readonly number[];
  progress: PlanProgress;
  readonly byNode: Map<NodeId, number>;
  /** What each node gains, by the last estimate. */
  moved?: MovedData;
  /** Absent while the plan is paused. */
  run?: Run | undefined;
}

/** A time in which a plan has moved steadily, under one rate limit. */
interface Run {
  readonly timeLeft: TimeLeft;
  readonly maxBytesPerSecond: number;
  readonly firstShare: number;
  share: number;
  /** When the share last grew. */
  grewMs: number;
  pace?: Pick<PlanProgress, 'leftMs' | 'bytesPerSecond'> | undefined;
}

type SavedTallies = readonly (readonly [
  plan: number,
  ownBytes: number,
  progress: PlanProgress,
  measuredRate?: MeasuredRate | null,
])[];

/** How many nodes poll a plan's progress, so that it is recorded while no operator watches. */
const WITNESSES = 2;
/**
 * The highest share before `read-new`. The total is an estimate, so only that step shows that all
 * data has moved.
 */
const MAX_SHARE = 0.99;
/** After this long without progress, a plan has no time left, and its rate is measured again. */
const STALLED_MS = 60_000;
/** Less work than this, at the default rate, says more about a plan's steps than about the cluster. */
const MEASURED_FROM_MS = 2_000;
/** From this share of its limit on, a rate says nothing about the cluster. */
const LIMITED_FROM = 0.7;

/**
 * Measures plans in bytes. Each node stores the furthest progress that it has seen and reports it,
 * so that the figure falls neither with a restart nor when another node is asked. The witnesses
 * also report the rate and the time left.
 */
export class PlanTracker {
  readonly #parts: PlanTrackerParts;
  /** The running plan and the interrupted one. */
  readonly #tallies = new Map<number, Tally>();
  #saved: string | undefined;
  #isWitness = false;
  #measuredRate: MeasuredRate | undefined;

  constructor(parts: PlanTrackerParts) {
    this.#parts = parts;
  }

  /** The rate of the last plan that this node has measured. */
  get measuredRate(): MeasuredRate | undefined {
    return this.#measuredRate;
  }

  /** Counts bytes that this node has moved. */
  add(plan: number, bytes: number): void {
    this.#tallyOf(plan).ownBytes += bytes;
  }

  report(plan: number): Pick<PlanReport, 'movedBytes' | 'progress'> {
    const { savedBytes, progress, run } = this.#tallyOf(plan);
    // A witness polls only the nodes that gain data, so it cannot measure a plan without any.
    const isMeasured = this.#isWitness && progress.totalBytes > 0;
    return { movedBytes: savedBytes, progress: { ...progress, ...(isMeasured && run?.pace) } };
  }

  /** Notes that a peer gets this node's report. It may show those bytes and die, so they count here too. */
  noteReported(): void {
    for (const tally of this.#tallies.values())
      tally.recentBytes = tally.recentBytes.map(() => tally.savedBytes);
  }

  /** Learns from the reports of all members, and returns the progress of the running plan. */
  observe(reports: PlanInputs['reports']): PlanProgress | undefined {
    const view = this.#parts.metadata.current();
    const plan = view?.metadata.plan;
    if (view === undefined || plan === undefined) return undefined;
    const tally = this.#tallyOf(plan.id);
    tally.moved = allSteps(movedData(view, reports));
    const progress = this.#learn(plan, reports, comparedShare(plan, reports));
    if (plan.paused || progress.share === 1) return progress;
    const witnessed = [...reports.values()]
      .map(({ planReport }) => (planReport?.plan === plan.id ? planReport.progress : undefined))
      .find((one) => one?.leftMs !== undefined);
    const { leftMs, bytesPerSecond } = witnessed ?? tally.run?.pace ?? {};
    return leftMs === undefined ? progress : { ...progress, leftMs, bytesPerSecond };
  }

  /** @param compared the share to use if the plan copies nothing */
  #learn(plan: TopologyPlan, reports: PlanInputs['reports'], compared = 0): PlanProgress {
    const tally = this.#tallyOf(plan.id);
    for (const [nodeId, { planReport }] of reports) {
      if (planReport?.plan !== plan.id) continue;
      tally.byNode.set(nodeId, Math.max(tally.byNode.get(nodeId) ?? 0, planReport.movedBytes));
      tally.progress = furthest(tally.progress, planReport.progress);
    }
    // Count this node's own bytes a few turns late, when a polling node has had time to learn of
    // them. Otherwise the progress would fall if this node died first.
    tally.byNode.set(this.#parts.ownId, tally.recentBytes[0] ?? 0);
    const movedBytes = Math.max(sumOf([...tally.byNode.values()]), tally.progress.movedBytes);
    const gains = [...(tally.moved?.gains.values() ?? [])].map(({ bytes }) => bytes);
    const totalBytes = plan.step === 'read-new' ? 0 : sumOf(gains);
    const moved = totalBytes > 0 ? movedBytes / totalBytes : compared;
    const share = plan.step === 'read-new' ? 1 : Math.min(MAX_SHARE, moved);
    tally.progress = furthest({ share, movedBytes, totalBytes }, tally.progress);
    if (!plan.paused && tally.progress.share > 0) this.#measure(plan.id, tally);
    return tally.progress;
  }

  #measure(plan: number, tally: Tally): void {
    const { clock, metadata } = this.#parts;
    const { share, movedBytes } = tally.progress;
    const nowMs = clock.monotonicMs();
    const maxBytesPerSecond = streamRateOf(joinedView(metadata).metadata);
    let { run } = tally;
    if (run?.maxBytesPerSecond !== maxBytesPerSecond || nowMs - run.grewMs > STALLED_MS)
      run = {
        timeLeft: new TimeLeft(),
        maxBytesPerSecond,
        firstShare: share,
        share,
        grewMs: nowMs,
      };
    tally.run = run;
    if (share > run.share) run.grewMs = nowMs;
    run.share = share;
    const leftMs = run.timeLeft.reach(share, nowMs);
    run.pace = undefined;
    if (leftMs === undefined || leftMs === 0) return;
    const perSecond = ((1 - share) * 1000) / leftMs;
    run.pace = { leftMs, bytesPerSecond: Math.round((movedBytes / share) * perSecond) };
    if (tally.moved === undefined || share >= MAX_SHARE) return;
    const busiest = busiestOf([...tally.moved.gains.values()], tally.moved.sources);
    const bytes = Math.ceil(busiest.bytes * perSecond);
    if (defaultMoveMs(busiest) * (share - run.firstShare) < MEASURED_FROM_MS) return;
    if (bytes < maxBytesPerSecond * LIMITED_FROM)
      this.#measuredRate = { plan, bytes, records: Math.ceil(busiest.records * perSecond) };
  }

  start(): void {
    const { log, tasks } = this.#parts;
    let turns = 0;
    tasks.repeat('plan tracker', {
      turn: () => this.#trackPlan(turns++),
      restMs: LIMITS.planPollMs,
      onError: (error) => log.debug('could not store the progress of the plan', { error }),
    });
  }

  async #trackPlan(turn: number): Promise<void> {
    const { metadata, liveness, ownId } = this.#parts;
    const state = metadata.current()?.metadata;
    const ids = [state?.plan?.id, state?.plan?.interrupted?.id];
    for (const [id, tally] of this.#tallies)
      if (!ids.includes(id)) this.#tallies.delete(id);
      else if (id !== state?.plan?.id || state.plan.paused) tally.run = undefined;
    this.#saved ??= await this.#load();
    if (state?.plan === undefined) return;
    const live = ringMembers(state).filter(({ nodeId }) => liveness.stateOf(nodeId) === 'up');
    this.#isWitness = live.slice(0, WITNESSES).some(({ nodeId }) => nodeId === ownId);
    const least = this.#parts.background?.isYielding === true ? 2 : 1;
    if (
      this.#isWitness &&
      turn % Math.max(least, Math.ceil(live.length / LIMITS.planReportsAtOnce)) === 0
    )
      await this.#pollProgress(state.plan, live);
    await this.#save();
  }

  /** Asks all owners once, for the estimate, and then only the nodes that gain data. */
  async #pollProgress(plan: TopologyPlan, owners: readonly Member[]): Promise<void> {
    const { fetch } = this.#parts;
    const { moved } = this.#tallyOf(plan.id);
    if (moved !== undefined) {
      this.#learn(plan, await fetch([...moved.gains.keys()]));
      return;
    }
    const reports = await fetch(owners.map(({ nodeId }) => nodeId));
    // The view keeps the moves, which `observe` would compute in one turn.
    await inBackground(this.#parts, movedData(joinedView(this.#parts.metadata), reports));
    this.observe(reports);
  }

  async #load(): Promise<string> {
    const range = { gte: KEY, lt: Uint8Array.of(...KEY, 0), limit: 1 };
    const [entry] = await takeEntries(this.#parts.store, range);
    const body = entry && unseal(KEY, entry.value);
    const text = body === undefined ? '[]' : utf8Decode(body);
    for (const [plan, ownBytes, progress, measuredRate] of JSON.parse(text) as SavedTallies) {
      this.#measuredRate ??= measuredRate ?? undefined;
      const tally = this.#tallyOf(plan);
      tally.ownBytes += ownBytes;
      tally.savedBytes = ownBytes;
      tally.recentBytes = [ownBytes];
      tally.progress = furthest(progress, tally.progress);
    }
    return text;
  }

  async #save(): Promise<void> {
    const { store, clock } = this.#parts;
    const saved: SavedTallies = [...this.#tallies].map(([id, one]) => [
      id,
      one.ownBytes,
      one.progress,
      this.#measuredRate ?? null,
    ]);
    const text = JSON.stringify(saved);
    const put = { type: 'put', key: KEY, value: seal(KEY, utf8Encode(text)) } as const;
    if (text !== this.#saved) await writeWithRetry(store, () => [put], clock);
    this.#saved = text;
    for (const [plan, ownBytes] of saved) {
      const tally = this.#tallyOf(plan);
      tally.savedBytes = ownBytes;
      tally.recentBytes = [...tally.recentBytes.slice(-2), ownBytes];
    }
  }

  #tallyOf(plan: number): Tally {
    return this.#tallies.getOrInsertComputed(plan, () => ({
      ownBytes: 0,
      savedBytes: 0,
      recentBytes: [0],
      progress: { share: 0, movedBytes: 0, totalBytes: 0 },
      byNode: new Map<NodeId, number>(),
    }));
  }
}

/** Returns the greater progress. The estimate of the total comes from `one`. */
function furthest(one: PlanProgress, other = one): PlanProgress {
  const movedBytes = Math.max(one.movedBytes, other.movedBytes);
  const totalBytes = Math.max(one.totalBytes, movedBytes);
  return { share: Math.max(one.share, other.share), movedBytes, totalBytes };
}

/** Measures a plan that copies nothing by what it has compared, once all nodes know their part. */
function comparedShare({ id, stepEpoch }: TopologyPlan, reports: PlanInputs['reports']): number {
  const all = [...reports.values()].map(({ planReport }) => planReport);
  const areKnown = all.every(
    (one) => one?.stepEpoch === stepEpoch && (one.isDone || one.ranges > 0),
  );
  return areKnown ? (planProgress({ id }, all).share ?? 0) : 0;
}

function sumOf(bytes: readonly number[]): number {
  return bytes.reduce((sum, one) => safeSum(sum, one), 0);
}
