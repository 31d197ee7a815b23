import { KvError } from '../../core/errors.js';
import type {
  ChangeOf,
  ClusterMetadata,
  MetadataChange,
  NodeId,
  NodeDescriptor,
} from '../../core/metadata/cluster-metadata.js';
import { clusterViewOf, type ClusterView } from '../../core/metadata/cluster-view.js';
import { blockersOf } from '../../core/rebalance/plan-blockers.js';
import { beginPlan } from '../../core/rebalance/plan-entries.js';
import type { PlanProgress } from '../../core/rebalance/plan-views.js';
import type { TopologyPlan } from '../../core/rebalance/topology-plan.js';
import type {
  DcChange,
  DcDecisions,
  PlanCheck,
  PlanPreview,
  TopologyChange,
  TopologyChangeRequest,
  TopologyView,
} from '../../core/rebalance/topology-views.js';
import type { Requester } from '../../core/security/requester.js';
import type { NodeReport } from '../../core/views/node-views.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { inBackground, nextTurn } from '../../pacing/incremental.js';
import { allSteps, type Steps } from '../../stdx/steps.js';
import { joinedView } from '../joined-view.js';
import type { RecoveryRequest } from '../metadata/log-recovery.js';
import { claimantsIn } from '../metadata/name-claims.js';
import type { ContextParts, LivenessService } from '../services.js';
import { checkReplicasRemain } from './check-replicas-remain.js';
import { editsFor } from './dc-decisions.js';
import {
  abandonChecks,
  dcEntryOf,
  handOverCheck,
  membersIn,
  needsNewVoters,
} from './dc-requests.js';
import { forgetDuringPlan, isForgotten, refuseLossyCancel } from './forget-requests.js';
import {
  decisionChecks,
  effectsOf,
  effectView,
  levelChecks,
  oneDcChecks,
} from './namespace-effects.js';
import { checksOf } from './plan-checks.js';
import { previewOf, type PlanInputs } from './plan-preview.js';
import type { PlanTracker } from './plan-tracker.js';
import { plannedViews } from './planned-views.js';
import { afterLostVoters, refuseShutOut } from './recovery-requests.js';
import { entriesOf, namesIn, startEntryOf, tryOut, type LoggedChange } from './request-entries.js';
import {
  refuseOtherStaged,
  refuseOutage,
  refuseUnseen,
  refuseUnseenDiscard,
  refuseEarlyResume,
  textsOf,
} from './request-refusals.js';

export interface TopologyAdminParts extends ContextParts<
  'ownId' | 'clock' | 'background' | 'metadata' | 'peers'
> {
  readonly liveness: Pick<LivenessService, 'stateOf' | 'abstains'>;
  /** Collects the reports of all members that respond. */
  readonly fetch: () => Promise<ReadonlyMap<NodeId, NodeReport>>;
  readonly tracker?: Pick<PlanTracker, 'observe'>;
  /** Replaces the voters. The whole electorate must agree. */
  readonly recover: (request: RecoveryRequest, remainingMs: number) => Promise<unknown>;
  /** The name of this node. */
  readonly name: string;
}

/** A request that is carried out through ordinary log entries. */
interface LoggedRequest extends Pick<TopologyChangeRequest, 'commit'> {
  readonly change: LoggedChange;
  readonly claimants: readonly NodeDescriptor[];
}

/** What the checks of a plan need to know beyond the metadata. */
interface CheckInputs extends PlanInputs {
  readonly decisions?: DcDecisions | undefined;
  /** The data centre that the request retires or abandons, and the checks for that. */
  readonly removal?: { readonly dc: string; readonly checks: readonly PlanCheck[] } | undefined;
}

interface RequestContext {
  readonly request: TopologyChangeRequest;
  readonly inputs: CheckInputs;
  readonly leftMs: () => number;
  readonly by: Requester | undefined;
}

/** The checks that only one action needs. Each throws a KvError to refuse the request. */
interface ActionChecks {
  /** Runs before the trial. */
  readonly first?: () => Promise<void> | void;
  /** Runs when each entry is proposed, because the metadata may have changed since. */
  readonly again?: (view: ClusterView, entry: MetadataChange) => void;
}

/** Actions that change membership or data placement. */
const PLANS: ReadonlySet<TopologyChangeRequest['change']['action']> = new Set([
  ...(['leave', 'remove', 'forget', 'replace', 'replicate', 'rebalance', 'commit'] as const),
  ...(['set-racks', 'replace-host'] as const),
]);

/** Beside clients, a plan's progress may be this old, because each view costs a report of every node. */
const PROGRESS_MS = 2_000;

/** Shows staged and running ring changes, and handles admin requests for them. */
export class TopologyAdmin {
  readonly #parts: TopologyAdminParts;
  /** The last preview's view. A command previews the same plan several times. */
  #tried: ClusterView | undefined;
  #shown: { readonly view: TopologyView; readonly atMs: number } | undefined;

  constructor(parts: TopologyAdminParts) {
    this.#parts = parts;
  }

  /** @throws KvError KV_NOT_READY if the node has not joined a cluster */
  async view(): Promise<TopologyView> {
    const { clock, background } = this.#parts;
    const { epoch, plan } = this.#current().metadata;
    const shown = this.#shown;
    const nowMs = clock.monotonicMs();
    const isFresh = shown?.view.epoch === epoch && nowMs - shown.atMs < PROGRESS_MS;
    if (isFresh && plan !== undefined && background?.isYielding === true) return shown.view;
    const inputs = await this.#collectInputs();
    const view = await this.#viewOf(this.#current().metadata, inputs);
    this.#shown = { view, atMs: nowMs };
    return view;
  }

  /** Returns the progress of the running plan, given the reports of all members. */
  progress(reports: PlanInputs['reports']): PlanProgress | undefined {
    return this.#parts.tracker?.observe(reports);
  }

  /**
   * Stages, discards, starts, pauses or cancels a change, and returns the resulting view.
   * @throws KvError KV_PLAN_REFUSED, KV_USAGE for an unknown node, KV_NAMESPACE_UNKNOWN,
   * KV_EPOCH_CHANGED, KV_NO_VOTER_MAJORITY
   */
  async change(
    request: TopologyChangeRequest,
    remainingMs: number,
    by?: Requester,
  ): Promise<TopologyView> {
    const { clock } = this.#parts;
    const endMs = clock.monotonicMs() + remainingMs;
    // Collecting reports uses part of the timeout. Track the remainder so that the caller gets a
    // result before its deadline.
    const leftMs = (): number => Math.max(1, endMs - clock.monotonicMs());
    const { change: wanted, commit, decisions } = request;
    const inputs = { ...(await this.#collectInputs()), decisions };
    if (inputs.reports.size > VIEW_LIMITS.rowsAtOnce) await nextTurn(clock);
    const context = { request, inputs, leftMs, by };
    const before = this.#current().metadata;
    if ('dc' in wanted) return await this.#changeDc(wanted, context);
    if (wanted.action === 'recover') {
      await this.#recover(wanted.isMinorityMeant, context);
      return await this.#viewOf(this.#current().metadata, inputs);
    }
    if (wanted.action === 'forget' && before.plan !== undefined) {
      const entry = forgetDuringPlan(
        before,
        { plan: before.plan, nodes: namesIn(before, wanted), commit },
        inputs,
      );
      return await this.#forget(entry, context);
    }
    return await this.#changeLogged(
      { change: wanted, commit, claimants: inputs.claimants },
      context,
    );
  }

  /** Tries a request on the current metadata, and then appends its entries. */
  async #changeLogged(logged: LoggedRequest, context: RequestContext): Promise<TopologyView> {
    const { request, inputs } = context;
    const { change: wanted, commit } = logged;
    const before = this.#current().metadata;
    if (commit) refuseOtherStaged(before, wanted, inputs);
    const checks = this.#checksFor(wanted, context);
    if (checks.first !== undefined) await checks.first();
    const tried = this.#entriesOf(before, logged)
      .filter((change) => !isDone(before, change))
      .reduce(
        (state, change) => tryOut(state, withDecisions(state, change, request.decisions)),
        before,
      );
    if (PLANS.has(wanted.action)) refuseDeadEnd(tried);
    if (commit || wanted.action === 'commit')
      refuseBlocked(
        await inBackground(this.#parts, this.#previewOf(tried, inputs, before)),
        request,
      );
    if (request.dryRun) return await this.#viewOf(tried, inputs);
    const { expected = textsOf(tried, tried.plan?.changes) } = request;
    const decide = (view: ClusterView, change: MetadataChange): MetadataChange | undefined => {
      const state = view.metadata;
      checks.again?.(view, change);
      if (!isStart(change)) return isDone(state, change) ? undefined : change;
      // The plan that was to be interrupted may have ended since the trial.
      const start = change.kind === 'begin-plan' ? change : startEntryOf(state);
      const entry = withDecisions(state, start, request.decisions);
      return checkedStart(state, entry, { ...request, expected });
    };
    await this.#append(this.#entriesOf(before, logged), decide, context);
    return await this.#viewOf(this.#current().metadata, inputs);
  }

  #checksFor(wanted: LoggedChange, { request, inputs }: RequestContext): ActionChecks {
    const current = this.#current();
    const before = current.metadata;
    if (wanted.action === 'resume') return { first: () => refuseEarlyResume(before, inputs) };
    if (wanted.action === 'cancel')
      return {
        first: () => refuseLossyCancel(before),
        again: ({ metadata }) => refuseLossyCancel(metadata),
      };
    if (wanted.action === 'discard')
      return {
        again: ({ metadata }, entry) => refuseUnseenDiscard(metadata, entry, request.expected),
      };
    if (wanted.action !== 'maintain' || request.checks === 'skip') return {};
    const out = namesIn(before, wanted);
    const checkOutage = (view: ClusterView): Steps<void> =>
      refuseOutage(view, out, { ...inputs, wallMs: this.#parts.clock.wallMs() });
    return {
      first: () => inBackground(this.#parts, checkOutage(current)),
      again: (view) => {
        if (view.metadata.epoch !== before.epoch) allSteps(checkOutage(view));
      },
    };
  }

  async #append(
    entries: readonly MetadataChange[],
    decide: (view: ClusterView, change: MetadataChange) => MetadataChange | undefined,
    { request, leftMs, by }: RequestContext,
  ): Promise<void> {
    for (const [at, change] of entries.entries())
      try {
        await this.#parts.metadata.change((view) => decide(view, change), leftMs(), by);
      } catch (error) {
        if (at === 0 || !(error instanceof KvError)) throw error;
        throw halfDoneError(error, entries.slice(0, at), request.change);
      }
  }

  async #recover(isMinorityMeant: boolean, context: RequestContext): Promise<void> {
    const { request, inputs, leftMs, by } = context;
    refuseShutOut(this.#current().metadata.voters, this.#parts);
    const abstains = (id: NodeId): boolean => this.#parts.liveness.abstains?.(id) === true;
    const after = afterLostVoters(this.#current(), { abstains, ...inputs }, isMinorityMeant);
    if (!request.dryRun) await this.#parts.recover({ by, ...after }, leftMs());
  }

  /**
   * Adds, retires or abandons a data centre with one entry, after a recovery if the voters are lost
   * with it. A request that fails in between can be repeated.
   */
  async #changeDc(change: DcChange, context: RequestContext): Promise<TopologyView> {
    const { request, leftMs, by } = context;
    const { action, dc } = change;
    const before = this.#current().metadata;
    const entry = dcEntryOf(before, change, request.decisions);
    if (typeof entry === 'string')
      return { ...(await this.#viewOf(before, context.inputs)), repeats: entry };
    const isLost = action === 'abandon-dc';
    const lost = isLost ? membersIn(before, dc).map(({ nodeId }) => nodeId) : [];
    refuseShutOut(lost, this.#parts);
    const own = isLost ? abandonChecks(before, dc, context.inputs) : [handOverCheck(dc)];
    const removal = action === 'add-dc' ? undefined : { dc, checks: own };
    const inputs = { ...context.inputs, removal };
    const tried = tryOut(before, entry);
    refuseDeadEnd(tried);
    const shown = await this.#viewOf(tried, inputs);
    refuseBlocked(shown.preview, request);
    if (isLost && needsNewVoters(before, dc) && blockersOf(own, 'skip').length === 0)
      await this.#recover(true, context);
    if (request.dryRun) return shown;
    const { expected = textsOf(tried, tried.plan?.changes) } = request;
    const decide = ({ metadata }: ClusterView): MetadataChange | undefined => {
      const now = dcEntryOf(metadata, change, request.decisions);
      return typeof now === 'string'
        ? undefined
        : checkedStart(metadata, now, { ...request, expected });
    };
    const { metadata } = await this.#parts.metadata.change(decide, leftMs(), by);
    return await this.#viewOf(metadata, context.inputs);
  }

  async #forget(
    entry: ChangeOf<'forget'>,
    { request: { dryRun }, inputs, leftMs, by }: RequestContext,
  ): Promise<TopologyView> {
    const before = this.#current().metadata;
    if (dryRun) return await this.#viewOf(tryOut(before, entry), inputs);
    const decide = ({ metadata }: ClusterView): MetadataChange | undefined =>
      isForgotten(metadata, entry) ? undefined : entry;
    const { metadata } = await this.#parts.metadata.change(decide, leftMs(), by);
    return await this.#viewOf(metadata, inputs);
  }

  #entriesOf(
    state: ClusterMetadata,
    { change, commit, claimants }: LoggedRequest,
  ): readonly MetadataChange[] {
    const entries = entriesOf(state, change, claimants);
    return commit && change.action !== 'commit' ? [...entries, startEntryOf(state)] : entries;
  }

  async #collectInputs(): Promise<Required<PlanInputs>> {
    const { liveness, fetch } = this.#parts;
    const reports = await fetch();
    const claimants = claimantsIn(this.#current().metadata, reports.values());
    const waiting = new Set(claimants.map(({ nodeId }) => nodeId));
    return { reports, claimants, stateOf: (id) => (waiting.has(id) ? 'up' : liveness.stateOf(id)) };
  }

  async #viewOf(state: ClusterMetadata, inputs: CheckInputs): Promise<TopologyView> {
    const preview = await inBackground(this.#parts, this.#previewOf(state, inputs));
    const { reports, stateOf } = inputs;
    const isRunning = state.plan?.id === this.#current().metadata.plan?.id;
    const progress = isRunning ? this.progress(reports) : undefined;
    return {
      viewedFrom: this.#parts.name,
      cluster: state.clusterName,
      epoch: state.epoch,
      ...plannedViews(state, { stateOf, progress, reportOf: (nodeId) => reports.get(nodeId) }),
      preview,
      ended: state.ended ?? [],
    };
  }

  /** Previews the running plan, or the staged changes as if they started now. */
  *#previewOf(
    state: ClusterMetadata,
    inputs: CheckInputs,
    before = this.#current().metadata,
  ): Steps<PlanPreview | undefined> {
    const { plan, staged } = state;
    const changes = plan?.changes ?? staged;
    if (changes === undefined) return undefined;
    const view = this.#viewWith(state, changes);
    const { epoch, plan: running } = before;
    const started = { before, begun: state, changes };
    yield;
    const effects = effectsOf(started);
    yield;
    const figures = { ...(yield* previewOf(view, inputs)), namespaces: effects.map(effectView) };
    const { removal, decisions } = inputs;
    // A running plan was already checked when it started.
    const isNew = plan === undefined || (plan.step === 'prepare' && plan.stepEpoch > epoch);
    if (!isNew && removal === undefined) return { ...figures, checks: [] };
    const checks = [
      ...(yield* checksOf({ view, changes, running: running?.id, removedDc: removal?.dc }, inputs)),
      ...(removal?.checks ?? decisionChecks(effects, state, decisions)),
      ...oneDcChecks(effects, started),
      ...levelChecks(effects),
    ];
    return { ...figures, checks };
  }

  /**
   * Returns a view in which the changes have started. If they really have, it reuses the current
   * view.
   */
  #viewWith(state: ClusterMetadata, changes: TopologyPlan['changes']): ClusterView {
    const current = this.#current();
    if (state.plan !== undefined && state === current.metadata) return current;
    const plan = { id: 0, step: 'prepare', stepEpoch: 0, changes, paused: false } as const;
    this.#tried = clusterViewOf({ ...state, plan: state.plan ?? plan }, current, this.#tried);
    return this.#tried;
  }

  #current(): ClusterView {
    return joinedView(this.#parts.metadata);
  }
}

/** @throws KvError KV_PLAN_REFUSED if a check blocks a request that is not a dry run */
function refuseBlocked(
  preview: Pick<PlanPreview, 'checks'> | undefined,
  { checks, dryRun }: TopologyChangeRequest,
): void {
  const blockers = blockersOf(preview?.checks ?? [], checks);
  if (blockers.length === 0 || dryRun) return;
  throw new KvError(
    'KV_PLAN_REFUSED',
    `the plan was not started: ${blockers.map(({ message }) => message).join('; ')}`,
    { hints: ['kv cluster plan', 'kv status'] },
  );
}

function isStart({ kind }: MetadataChange): boolean {
  return kind === 'begin-plan' || kind === 'interrupt-plan';
}

/** Adds the edits that the decisions need to an entry that starts a plan. */
function withDecisions(
  state: ClusterMetadata,
  entry: MetadataChange,
  decisions: DcDecisions | undefined,
): MetadataChange {
  const namespaces = isStart(entry) && state.staged !== undefined ? editsFor(state, decisions) : [];
  return namespaces.length === 0 ? entry : { kind: 'alter-and-begin', namespaces };
}

/** Returns the entry that starts a plan, unless the plan differs from the one that was checked. */
function checkedStart(
  state: ClusterMetadata,
  entry: MetadataChange,
  request: TopologyChangeRequest & { readonly expected: readonly string[] },
): MetadataChange {
  const after = tryOut(state, entry);
  const changes = after.plan?.changes ?? [];
  refuseUnseen(state, request.expected, changes);
  // A namespace may have been created or a node staged since the trial.
  refuseDeadEnd(after);
  if (entry.kind === 'remove-dc') return entry;
  const effects = effectsOf({ before: state, begun: after, changes });
  refuseBlocked({ checks: decisionChecks(effects, state, request.decisions) }, request);
  return entry;
}

/** Refuses a plan that would lose data or never finish. @throws KvError KV_PLAN_REFUSED */
function refuseDeadEnd(state: ClusterMetadata): void {
  checkReplicasRemain(state);
  refuseVoterless(state);
}

/**
 * Whether a pause, resume, healing or maintenance change is already in effect, for example after
 * a lost reply or a concurrent request.
 */
function isDone(state: ClusterMetadata, change: MetadataChange): boolean {
  const { plan, healing, maintenance = [] } = state;
  if (change.kind === 'set-healing') return (healing ?? change.afterMs) === undefined;
  if (change.kind === 'maintain') return maintenance.includes(change.nodeId) === change.on;
  return (
    change.kind === 'pause-plan' &&
    plan?.id === change.plan &&
    plan.paused === change.paused &&
    plan.pausedFor === undefined
  );
}

/**
 * Builds the error for a request that failed after committing some of its entries. The message
 * describes their effect, because a plain retry would conflict with the change that is already
 * staged.
 */
function halfDoneError(
  failure: KvError,
  done: readonly MetadataChange[],
  change: TopologyChange,
): KvError {
  const { code, message, outcome, replicas } = failure;
  if (change.action === 'maintain' || change.action === 'serve') {
    const text = `${message}; only some of the nodes have changed, so repeat the command`;
    return new KvError(code, text, { outcome: 'unknown', replicas, cause: failure });
  }
  const isStaged = done.at(-1)?.kind !== 'discard';
  const mayRun = outcome === 'unknown' ? ', unless the plan has started' : '';
  const what = isStaged
    ? `the change is still staged${mayRun}`
    : 'the previously staged change was discarded';
  return new KvError(code, `${message}; ${what}`, {
    outcome: 'unknown',
    replicas,
    // Suggest committing a staged replacement, because discarding it would also remove the new node
    // from the cluster.
    hints: [
      'kv cluster plan',
      ...(isStaged && change.action === 'replace' ? ['kv cluster commit'] : []),
    ],
    cause: failure,
  });
}

/**
 * Refuses staged changes or a plan that leaves no member eligible to vote. Leaving nodes must hand
 * over their votes, and joining nodes cannot vote until the plan finishes, so such a plan would
 * never finish. Like `checkReplicasRemain`, it runs before proposing.
 * @throws KvError KV_PLAN_REFUSED
 */
function refuseVoterless(state: ClusterMetadata): void {
  const { members } =
    state.staged === undefined || state.plan !== undefined ? state : beginPlan(state);
  if (members.some((member) => member.state === 'normal')) return;
  throw new KvError(
    'KV_PLAN_REFUSED',
    'all members would leave in one plan, with no node to take over their votes: add the new nodes first, then retire the old ones',
    { hints: ['kv cluster plan'] },
  );
}
