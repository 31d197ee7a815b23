import { KvError } from '../../core/errors.js';
import type {
  ClusterMetadata,
  MetadataChange,
  NodeId,
} from '../../core/metadata/cluster-metadata.js';
import { applyEntry } from '../../core/metadata/transformations.js';
import { majority, targetVoters } from '../../core/metadata/voters.js';
import { blockersOf } from '../../core/topology/plan-blockers.js';
import { beginPlan } from '../../core/topology/plan-entries.js';
import type { TopologyPlan } from '../../core/topology/topology-plan.js';
import type { NodeReport } from '../../core/views/node-views.js';
import type {
  PlanCheck,
  PlanPreview,
  TopologyChange,
  TopologyOrder,
  TopologyView,
} from '../../core/views/topology-views.js';
import type { Clock } from '../../env/clock.js';
import { clusterViewOf } from '../metadata/cluster-view.js';
import { refuseOlder, refuseUnreadable } from '../metadata/older-members.js';
import type { ClusterView, LivenessService, MetadataService, PeerDirectory } from '../services.js';
import { checkReplicasRemain } from './check-replicas-remain.js';
import { entriesOf, type LoggedChange } from './order-entries.js';
import {
  refuseBesides,
  refuseOutage,
  refuseUnseen,
  refuseUnseenDiscard,
  refuseWithout,
  textsOf,
} from './order-refusals.js';
import { checksOf, seersOf } from './plan-checks.js';
import { previewOf, type PlanKnowledge } from './plan-preview.js';
import { plannedViews } from './planned-views.js';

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

/**
 * The failure of an order of which these entries are in the log already. It says what has become of them, for the same order given again would be refused
 * beside what it has staged.
 */
function halfDone(
  failure: KvError,
  done: readonly MetadataChange[],
  change: TopologyChange,
): KvError {
  const { code, message, outcome, replicas } = failure;
  const isStaged = done.at(-1)?.kind !== 'discard';
  const mayRun = outcome === 'unknown' ? ', unless the plan has begun' : '';
  const what = isStaged ? `it stays staged${mayRun}` : 'what was staged of it is taken back';
  return new KvError(code, `${message}; ${what}`, {
    outcome: 'unknown',
    replicas,
    // The newcomer that is to replace a node would be no member any more if it were discarded: that order is carried on with.
    hints: [
      'kv cluster plan',
      ...(isStaged && change.action === 'replace' ? ['kv cluster commit'] : []),
    ],
    cause: failure,
  });
}

/**
 * Who is to decide, and to vote from then on, when a majority of the voters is lost for good.
 * @throws KvError KV_PLAN_REFUSED when it is not, when that cannot be told, or when as many nodes are missing as are there, unless that is meant
 */
function afterLostVoters(
  { metadata }: ClusterView,
  { stateOf, reports }: PlanKnowledge,
  isMinorityMeant: boolean,
): { readonly electorate: readonly NodeId[]; readonly voters: readonly NodeId[] } {
  const present = metadata.members.filter(({ state }) => state !== 'removed');
  const nameOf = (id: NodeId): string => present.find(({ nodeId }) => nodeId === id)?.name ?? id;
  const total = metadata.voters.length;
  const alive = metadata.voters.filter((id) => stateOf(id) !== 'down');
  if (alive.length >= majority(total))
    throw refused(
      `${alive.length} of ${total} voters are not down (${alive.map(nameOf).join(' ')}), and ${majority(total)} are enough: nothing is to be recovered`,
    );
  const unsure = present.filter(({ nodeId }) => stateOf(nodeId) === 'suspect');
  if (unsure.length > 0)
    throw refused(`${namesOf(unsure)} may be alive or not: wait until that is known`);
  const live = present.filter(({ nodeId }) => stateOf(nodeId) === 'up');
  const silent = live.filter(({ nodeId }) => !reports.has(nodeId));
  if (silent.length > 0) throw refused(`${namesOf(silent)} did not answer, and all have to agree`);
  for (const voter of metadata.voters.filter((id) => !alive.includes(id))) {
    const seers = seersOf(voter, reports);
    if (seers.length > 0)
      throw refused(`${nameOf(voter)} is alive, as ${seers.join(' ')} say: its vote counts`);
  }
  if (live.length * 2 <= present.length && !isMinorityMeant)
    throw new KvError(
      'KV_PLAN_REFUSED',
      `only ${live.length} of ${present.length} nodes are up: the others may be alive beyond a broken network, and go on by themselves`,
      { hints: ['kv status', '--minority'] },
    );
  return { electorate: live.map(({ nodeId }) => nodeId), voters: targetVoters(live) };
}

function namesOf(nodes: readonly { readonly name: string }[]): string {
  return nodes.map(({ name }) => name).join(' ');
}

function refused(message: string): KvError {
  return new KvError('KV_PLAN_REFUSED', message, { hints: ['kv status'] });
}

/**
 * Refuses what is staged, or a plan, during which no member may be given a vote: whoever leaves has to hand its own on, and whoever joins gets none
 * before the plan is done, so it would never end. As `checkReplicasRemain` it is asked before anything is proposed.
 * @throws KvError KV_PLAN_REFUSED
 */
function refuseVoterless(state: ClusterMetadata): void {
  const { members } = state.staged === undefined ? state : beginPlan(state);
  if (members.some((member) => member.state === 'normal')) return;
  throw new KvError(
    'KV_PLAN_REFUSED',
    'all members would leave at once, with nobody to hand their votes to: let the new nodes join first, then let the old ones leave',
    { hints: ['kv cluster plan'] },
  );
}
