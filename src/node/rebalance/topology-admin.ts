import { KvError } from '../../core/errors.js';
import type {
  ClusterMetadata,
  MetadataChange,
  NodeId,
} from '../../core/metadata/cluster-metadata.js';
import { applyEntry } from '../../core/metadata/transformations.js';
import { blockersOf } from '../../core/topology/plan-blockers.js';
import type { TopologyPlan } from '../../core/topology/topology-plan.js';
import type { NodeReport } from '../../core/views/node-views.js';
import type {
  PlanCheck,
  PlanPreview,
  TopologyOrder,
  TopologyView,
} from '../../core/views/topology-views.js';
import type { Clock } from '../../env/clock.js';
import { clusterViewOf } from '../metadata/cluster-view.js';
import { refuseOlder, refuseUnreadable } from '../metadata/older-members.js';
import type { ClusterView, LivenessService, MetadataService, PeerDirectory } from '../services.js';
import { checkReplicasRemain } from './check-replicas-remain.js';
import { halfDone } from './half-done.js';
import { afterLostVoters } from './lost-voters.js';
import { entriesOf, type LoggedChange } from './order-entries.js';
import {
  refuseBesides,
  refuseOutage,
  refuseUnseen,
  refuseUnseenDiscard,
  refuseWithout,
  textsOf,
} from './order-refusals.js';
import { checksOf } from './plan-checks.js';
import { previewOf, type PlanKnowledge } from './plan-preview.js';
import { plannedViews } from './planned-views.js';
import { refuseVoterless } from './refuse-voterless.js';

export interface TopologyAdminParts {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly ownId: NodeId;
  readonly metadata: MetadataService;
  readonly liveness: Pick<LivenessService, 'stateOf'>;
  readonly peers: PeerDirectory;
  /** The reports of all members that answer. */
  readonly ask: () => Promise<ReadonlyMap<NodeId, NodeReport>>;
  /** Gives the log other voters; all of the electorate must agree. */
  readonly recover: (
    order: { readonly electorate: readonly NodeId[]; readonly voters: readonly NodeId[] },
    remainingMs: number,
  ) => Promise<unknown>;
  /** The name of this node. */
  readonly name: () => string;
}

/** An order that is carried out by entries of the log. */
interface LoggedOrder extends Pick<TopologyOrder, 'commit'> {
  readonly change: LoggedChange;
}

/** Orders about which nodes there are to be, and what they keep. */
const PLANS: ReadonlySet<TopologyOrder['change']['action']> = new Set([
  ...(['leave', 'remove', 'forget', 'replace', 'replicate', 'rebalance', 'commit'] as const),
]);

/** Entries that are tried out before they are proposed need an id; nobody sees it. */
const TRIED = '0000000000000000';

/** Shows how the ring is to change, or changes, and takes orders about it. */
export class TopologyAdmin {
  readonly #parts: TopologyAdminParts;

  constructor(parts: TopologyAdminParts) {
    this.#parts = parts;
  }

  /** @throws KvError KV_NOT_READY before the node is in a cluster */
  async view(): Promise<TopologyView> {
    return this.#viewOf(this.#current().metadata, await this.#knowledge());
  }

  /**
   * Stages, discards, begins, pauses or cancels, and gives what has come of it.
   * @throws KvError KV_PLAN_REFUSED, KV_USAGE for a node that nobody has, KV_NAMESPACE_UNKNOWN, KV_EPOCH_CHANGED, KV_NO_VOTER_MAJORITY
   */
  async change(order: TopologyOrder, remainingMs: number): Promise<TopologyView> {
    const { clock } = this.#parts;
    const endMs = clock.monotonicMs() + remainingMs;
    // Asking all nodes takes a part of it: whoever gave the order is told what became of it before he stops to listen.
    const leftMs = (): number => Math.max(1, endMs - clock.monotonicMs());
    const knowledge = await this.#knowledge();
    const before = this.#current().metadata;
    const { change: wanted, commit } = order;
    if (wanted.action === 'recover') {
      const after = afterLostVoters(this.#current(), knowledge, wanted.isMinorityMeant);
      await refuseOlder(this.#parts, after.electorate, ({ wireMax }) => wireMax >= 2);
      if (!order.dryRun) await this.#parts.recover(after, leftMs());
      return this.#viewOf(this.#current().metadata, knowledge);
    }
    const logged: LoggedOrder = { change: wanted, commit };
    if (order.commit) refuseBesides(before, order.change);
    if (order.change.action === 'resume') refuseWithout(before, knowledge);
    if (order.change.action === 'maintain' && order.checks !== 'skip')
      refuseOutage(this.#current(), order.change.node, knowledge);
    const begins = order.commit || order.change.action === 'commit';
    const tried = this.#entriesOf(before, logged)
      .filter((change) => !isDone(before, change))
      .reduce(tryOut, before);
    if (PLANS.has(wanted.action)) refuseDeadEnd(tried);
    // Else a dry run would promise what is refused.
    await refuseUnreadable(this.#parts, before, tried.minFormat);
    if (begins) this.#check(tried, before, { order, knowledge });
    if (order.dryRun) return this.#viewOf(tried, knowledge);
    const { metadata } = this.#parts;
    const { expected = textsOf(tried, tried.plan?.changes) } = order;
    const decide = (state: ClusterMetadata, change: MetadataChange): MetadataChange | undefined => {
      if (change.kind === 'begin-plan') {
        refuseUnseen(state, expected);
        // A namespace may have been made, or a node have been staged, since it was tried.
        refuseDeadEnd(tryOut(state, change));
      }
      if (wanted.action === 'discard') refuseUnseenDiscard(state, change, order.expected);
      return isDone(state, change) ? undefined : change;
    };
    const entries = this.#entriesOf(before, logged);
    for (const [at, change] of entries.entries())
      try {
        await metadata.change((view) => decide(view.metadata, change), leftMs());
      } catch (error) {
        if (at === 0 || !(error instanceof KvError)) throw error;
        throw halfDone(error, entries.slice(0, at), wanted);
      }
    return this.#viewOf(this.#current().metadata, knowledge);
  }

  #check(
    after: ClusterMetadata,
    before: ClusterMetadata,
    { order, knowledge }: { readonly order: TopologyOrder; readonly knowledge: PlanKnowledge },
  ): void {
    const { checks } = this.#previewOf(after, before.plan?.id, knowledge) ?? { checks: [] };
    const blockers = blockersOf(checks, order.checks);
    if (blockers.length === 0 || order.dryRun) return;
    throw new KvError(
      'KV_PLAN_REFUSED',
      `the plan was not begun: ${blockers.map(({ message }) => message).join('; ')}`,
      { hints: ['kv cluster plan', 'kv status'] },
    );
  }

  #entriesOf(state: ClusterMetadata, { change, commit }: LoggedOrder): readonly MetadataChange[] {
    const entries = entriesOf(state, change);
    return commit && change.action !== 'commit' ? [...entries, { kind: 'begin-plan' }] : entries;
  }

  async #knowledge(): Promise<PlanKnowledge> {
    const { liveness, ask } = this.#parts;
    return { reports: await ask(), stateOf: (nodeId) => liveness.stateOf(nodeId) };
  }

  #viewOf(state: ClusterMetadata, knowledge: PlanKnowledge): TopologyView {
    const { reports, stateOf } = knowledge;
    return {
      viewedFrom: this.#parts.name(),
      cluster: state.clusterName,
      epoch: state.epoch,
      ...plannedViews(state, { stateOf, reportOf: (nodeId) => reports.get(nodeId) }),
      preview: this.#previewOf(state, undefined, knowledge),
      ended: state.ended ?? [],
    };
  }

  /** Of the plan that runs, or of what is staged as if it began now. */
  #previewOf(
    state: ClusterMetadata,
    running: number | undefined,
    knowledge: PlanKnowledge,
  ): PlanPreview | undefined {
    const { plan, staged } = state;
    const changes = plan?.changes ?? staged;
    if (changes === undefined) return undefined;
    const view = this.#viewWith(state, changes);
    const figures = previewOf(view, knowledge);
    const judged = { view, changes, running };
    // A plan that runs was judged when it began.
    const checks: readonly PlanCheck[] =
      plan === undefined || plan.id > this.#current().metadata.epoch
        ? checksOf(judged, knowledge)
        : [];
    return { ...figures, checks };
  }

  /** As if the changes had begun, unless they have: then it is the view that everything goes by, and costs nothing. */
  #viewWith(state: ClusterMetadata, changes: TopologyPlan['changes']): ClusterView {
    const current = this.#current();
    if (state.plan !== undefined && state === current.metadata) return current;
    const plan = { id: 0, step: 'prepare', stepEpoch: 0, changes, paused: false } as const;
    return clusterViewOf({ ...state, plan: state.plan ?? plan });
  }

  #current(): ClusterView {
    const view = this.#parts.metadata.current();
    if (view !== undefined) return view;
    throw new KvError('KV_NOT_READY', 'the node has not entered its cluster yet');
  }
}

function tryOut(state: ClusterMetadata, change: MetadataChange): ClusterMetadata {
  return applyEntry(state, { epoch: state.epoch + 1, id: TRIED, change });
}

/** A plan that would lose data, or never end. @throws KvError KV_PLAN_REFUSED */
function refuseDeadEnd(state: ClusterMetadata): void {
  checkReplicasRemain(state);
  refuseVoterless(state);
}

/** A pause, or a maintenance, or its end, that somebody has asked for already, by a lost answer or beside us, is not made again. */
function isDone({ plan, maintenance = [] }: ClusterMetadata, change: MetadataChange): boolean {
  if (change.kind === 'maintain') return maintenance.includes(change.nodeId) === change.on;
  return (
    change.kind === 'pause-plan' &&
    plan?.id === change.plan &&
    plan.paused === change.paused &&
    plan.pausedFor === undefined
  );
}
