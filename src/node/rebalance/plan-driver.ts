import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { MetadataChange, Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import { isFenced } from '../../core/topology/fencing.js';
import { forgottenIn } from '../../core/topology/forgotten.js';
import { ownedRanges } from '../../core/topology/owner-ranges.js';
import { isMovingToken } from '../../core/topology/owners.js';
import type { TopologyPlan } from '../../core/topology/topology-plan.js';
import type { NodeReport } from '../../core/views/node-views.js';
import type { PlanReport } from '../../core/views/plan-views.js';
import type { Clock, Timer } from '../../env/clock.js';
import type { Logger } from '../../env/log.js';
import type { ClusterView, MetadataService, PeerDirectory } from '../services.js';
import { gainedRuns } from './gained-runs.js';
import { leadOf, type LeadWitness } from './lead.js';

/** Asks all members for their reports; those that do not answer are missing. */
type AskReports = () => Promise<ReadonlyMap<NodeId, DriverReport>>;

/** What the driver of a plan asks of a node. */
export interface DriverReport extends Pick<NodeReport, 'planReport' | 'hintsRecovered'> {
  readonly hints: readonly Pick<NodeReport['hints'][number], 'target' | 'count' | 'state'>[];
}

export interface PlanDriverParts {
  readonly ownId: NodeId;
  readonly clock: Clock;
  readonly log: Logger;
  readonly metadata: MetadataService;
  readonly liveness: LeadWitness & {
    /** Whether a node, which may be up, can apply no epoch any more. */
    hasFailedLog(nodeId: NodeId): boolean;
  };
  readonly peers: Pick<PeerDirectory, 'nameOf'>;
  /** The newest epoch that a node is known to have applied. */
  readonly epochOf: (nodeId: NodeId) => number;
  readonly ask: AskReports;
  /** Whether this node has done what a step asks of the one that drives the plan. */
  readonly hasDriven: (plan: TopologyPlan) => boolean;
  readonly stopping: AbortSignal;
}

/** A pause of a plan, or its end, that nobody has asked for. */
type Pause = Pick<Extract<MetadataChange, { kind: 'pause-plan' }>, 'paused' | 'pausedFor'>;

/** What a node lacks that does what the step asks: time. */
const AT_WORK = '';
/** What a node lacks that has not said anything about the step. */
const TO_BEGIN = 'to begin';

/** What each node has done of a step. */
type StepDone = ReadonlyMap<NodeId, Pick<PlanReport, 'rangesDone' | 'movedBytes'>>;

const NOTHING: StepDone = new Map();

type NextStep = Extract<MetadataChange, { kind: 'step-plan' }>['to'];

/**
 * Proposes the next step of the plan that runs, when all that the step before asks is done. Every node has one, and the one of the first voter
 * that is up acts; when it dies, that of the next one goes on where it was.
 */
export class PlanDriver {
  readonly #parts: PlanDriverParts;
  #timer: Timer | undefined;
  #running: Promise<void> = Promise.resolve();
  #waitsFor = '';
  /** What each node has last said to have done of a step, and since when none has done more. */
  #progress = { of: '', done: NOTHING, sinceMs: 0 };
  #gainers: { readonly of: ClusterView; readonly nodeIds: readonly NodeId[] } | undefined;

  constructor(parts: PlanDriverParts) {
    this.#parts = parts;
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
    await this.#running;
  }

  /** Why the next step does not come, as far as this node drives the plan; empty when it does not, or nothing is in the way. */
  get waitsFor(): string {
    return this.#waitsFor;
  }

  /** For how long the plan has not come on, in ms, as far as this node drives it: no step, no range, no byte. */
  get stalledMs(): number {
    const { of, sinceMs } = this.#progress;
    return of === '' ? 0 : this.#parts.clock.monotonicMs() - sinceMs;
  }

  async #turn(): Promise<void> {
    const { metadata, liveness, ownId, log, stopping } = this.#parts;
    const view = metadata.current();
    const plan = view?.metadata.plan;
    this.#waitsFor = '';
    if (view === undefined || plan === undefined || leadOf(view.metadata, liveness) !== ownId) {
      this.#cameOn('');
      return;
    }
    try {
      const pause = this.#pauseOf(plan);
      if (pause !== undefined) await this.#turnTo(plan, pause);
      if (plan.paused || pause !== undefined) {
        this.#cameOn('');
        return;
      }
      const next = await this.#next(view, plan);
      if (next !== undefined && !stopping.aborted) await this.#step(plan, next);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      this.#waitsFor = error.message;
      log.debug('a plan does not step on yet', { error });
    }
  }

  /**
   * Notes how far a step is; empty when it is not for this node to say. Each node is held against itself: the others come on also while one does not
   * answer, and one that was started again counts anew.
   */
  #cameOn(of: string, done = NOTHING): void {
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
   * What is to be done about a node that is to join and dies: nothing can be moved to it, so the plan waits, as somebody may have to give it up; it goes
   * on when the node is back. In `read-new` all is moved already, and it cannot be given up.
   */
  #pauseOf({ step, paused, pausedFor, changes }: TopologyPlan): Pause | undefined {
    const { liveness } = this.#parts;
    if (pausedFor !== undefined)
      return liveness.stateOf(pausedFor) === 'up' ? { paused: false } : undefined;
    if (paused || step === 'read-new') return undefined;
    const dead = changes
      .flatMap((change) => (change.kind === 'join' ? [change.nodeId] : []))
      .find((nodeId) => liveness.stateOf(nodeId) === 'down');
    return dead === undefined ? undefined : { paused: true, pausedFor: dead };
  }

  async #turnTo(plan: TopologyPlan, pause: Pause): Promise<void> {
    await this.#parts.metadata.change(({ metadata: { plan: now } }) => {
      const isSame =
        now?.id === plan.id && now.paused === plan.paused && now.pausedFor === plan.pausedFor;
      return isSame ? { kind: 'pause-plan', plan: plan.id, ...pause } : undefined;
    }, LIMITS.requestMs);
  }

  async #step(plan: TopologyPlan, to: NextStep): Promise<void> {
    await this.#parts.metadata.change(({ metadata: { plan: now } }) => {
      const isSame = now?.id === plan.id && now.stepEpoch === plan.stepEpoch && !now.paused;
      return isSame ? { kind: 'step-plan', plan: plan.id, to } : undefined;
    }, LIMITS.requestMs);
  }

  async #next(view: ClusterView, plan: TopologyPlan): Promise<NextStep | undefined> {
    if (plan.step === 'read-new') {
      this.#cameOn(`${plan.id} ${plan.stepEpoch}`);
      return await this.#finish(view, plan);
    }
    const lacking = await this.#lacking(view, plan);
    if (lacking.length === 0) return plan.step === 'prepare' ? 'write-both' : this.#turnReads(view);
    // Those that are at work are shown by how far they are.
    this.#waitsFor = lacking.filter((what) => what !== AT_WORK).join('; ');
    return undefined;
  }

  /** From `read-new` on a plan cannot be given up: it is not begun while owners are away without which it could not end. */
  #turnReads(view: ClusterView): NextStep | undefined {
    const { liveness, peers } = this.#parts;
    const away = unfencedOwners(
      view,
      (nodeId) => liveness.stateOf(nodeId) !== 'down' && !liveness.hasFailedLog(nodeId),
    );
    if (away.length === 0) return 'read-new';
    const names = away.map((nodeId) => peers.nameOf(nodeId)).join(' ');
    this.#waitsFor = `${names} to serve again: all is moved already, and cancelling drops the moved copies`;
    return undefined;
  }

  /** What those that gain ranges, and this node, have not done yet. */
  async #lacking(view: ClusterView, plan: TopologyPlan): Promise<readonly string[]> {
    const { ownId, ask, peers } = this.#parts;
    const asked = [...new Set([ownId, ...this.#gainersOf(view)])];
    const reports = await ask();
    const ofStep = [...reports].flatMap(([nodeId, { planReport: report }]) =>
      report?.stepEpoch === plan.stepEpoch ? [[nodeId, report] as const] : [],
    );
    this.#cameOn(`${plan.id} ${plan.stepEpoch}`, new Map(ofStep));
    /** Who lacks what: most wait for the same one. */
    const lacking = new Map<string, string[]>();
    for (const nodeId of asked) {
      const report = reports.get(nodeId)?.planReport;
      const hasBegun = report?.plan === plan.id && report.stepEpoch === plan.stepEpoch;
      const isDone = hasBegun && report.isDone;
      // What it did before it drove the plan does not count: ranges that nobody gains fall to it since.
      if (isDone && (nodeId !== ownId || this.#parts.hasDriven(plan))) continue;
      const what = hasBegun ? report.waitsFor : TO_BEGIN;
      lacking.set(what, [...(lacking.get(what) ?? []), peers.nameOf(nodeId)]);
    }
    return [...lacking].map(([what, names]) => {
      if (what === AT_WORK) return AT_WORK;
      return `${names.join(' ')}${what === TO_BEGIN ? ' ' : ': '}${what}`;
    });
  }

  /** Once for each state of the cluster: it goes over all of the ring, and is asked for every second. */
  #gainersOf(view: ClusterView): readonly NodeId[] {
    if (this.#gainers?.of === view) return this.#gainers.nodeIds;
    const { members, namespaces } = view.metadata;
    const nodeIds = members.flatMap(({ nodeId, state }) => {
      const gains = (namespace: Namespace): boolean =>
        gainedRuns(view, namespace, nodeId).length > 0;
      return state !== 'removed' && namespaces.some(gains) ? [nodeId] : [];
    });
    this.#gainers = { of: view, nodeIds };
    return nodeIds;
  }

  /** No reader must be left that asks the old owners when writes go to the new ones only. */
  async #finish(view: ClusterView, { stepEpoch }: TopologyPlan): Promise<NextStep | undefined> {
    const { epochOf } = this.#parts;
    if (unfencedOwners(view, (nodeId) => epochOf(nodeId) >= stepEpoch).length > 0) {
      this.#waitsFor = 'the step to be applied by the owners';
      return undefined;
    }
    const held = await this.#heldByLeavers(view);
    if (held === undefined) return 'done';
    this.#waitsFor = held;
    return undefined;
  }

  /** A node that leaves must not take votes with it, nor hints that are the only copy of what level `any` acknowledged. */
  async #heldByLeavers({ metadata }: ClusterView): Promise<string | undefined> {
    const { liveness, ask, peers } = this.#parts;
    const leaving = metadata.members.filter(({ state }) => state === 'leaving');
    const voter = leaving.find(({ nodeId }) => metadata.voters.includes(nodeId));
    if (voter !== undefined) return `${voter.name} to give its vote away`;
    // One that is merely suspected may answer again in a moment.
    const alive = leaving.filter(({ nodeId }) => liveness.stateOf(nodeId) !== 'down');
    if (alive.length === 0) return undefined;
    const reports = await ask();
    const keeper = alive.find(({ nodeId }) => !keepsNoHints(reports.get(nodeId)));
    if (keeper === undefined) return undefined;
    const held = `the hints that ${keeper.name} keeps to be sent`;
    const paused = reports.get(keeper.nodeId)?.hints.find(({ state }) => state === 'paused');
    return paused === undefined
      ? held
      : `${held}, which are paused: resume the hints for ${peers.nameOf(paused.target)}`;
  }
}

/** Only who has counted its hints since its start can say that. An older release does not tell whether it has: its word is taken. */
function keepsNoHints(report: DriverReport | undefined): boolean {
  if (report === undefined || report.hintsRecovered === false) return false;
  return report.hints.every(({ count }) => count === 0);
}

/** The owners that do not do what is asked, of ranges that move and are not fenced without them; none when every range is fenced. */
function unfencedOwners(view: ClusterView, does: (nodeId: NodeId) => boolean): readonly NodeId[] {
  const { members, namespaces, plan } = view.metadata;
  const dcs = new Map(members.map(({ nodeId, dc }) => [nodeId, dc]));
  const forgotten = forgottenIn(plan?.changes);
  const isForgotten = (nodeId: NodeId): boolean => forgotten.has(nodeId);
  const facts = { does, isForgotten, dcOf: (nodeId: NodeId): string => dcs.get(nodeId) ?? '' };
  const lacking = namespaces
    .flatMap((namespace) => ownedRanges(view, namespace))
    .filter(({ owners }) => isMovingToken(owners) && !isFenced(owners, facts))
    .flatMap(({ owners }) => owners.write.filter((id) => !does(id) && !isForgotten(id)));
  return [...new Set(lacking)];
}
