import { badUsage, KvError } from '../../core/errors.js';
import type {
  ClusterMetadata,
  Member,
  MetadataChange,
  Namespace,
  NamespaceEdit,
} from '../../core/metadata/cluster-metadata.js';
import { namespaceNamed } from '../../core/metadata/namespaces.js';
import {
  countIn,
  effectiveReplication,
  ringMembers,
  wantedReplication,
  followsCluster,
} from '../../core/metadata/replication.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import { majority } from '../../core/metadata/voters.js';
import { afterCancellingAdd, isCancellable } from '../../core/rebalance/dc-entries.js';
import { forgottenIn } from '../../core/rebalance/forgotten.js';
import { dcsIn, type ReplicaCounts } from '../../core/rebalance/link-need.js';
import { departingIn, planRunningError } from '../../core/rebalance/plan-entries.js';
import { stateAfter } from '../../core/rebalance/planned-state.js';
import { stagedConflict } from '../../core/rebalance/staged-refusal.js';
import { jobOf, type PlannedChange } from '../../core/rebalance/topology-plan.js';
import type {
  DcChange,
  DcDecisions,
  PlanCheck,
  TopologyView,
} from '../../core/rebalance/topology-views.js';
import { shortened } from '../../stdx/nearest.js';
import { countOf, namesText } from '../../stdx/wording.js';
import { editsFor, homeOf } from './dc-decisions.js';
import { placedOf, warning } from './namespace-effects.js';
import { deadCheck } from './plan-checks.js';
import type { PlanInputs } from './plan-preview.js';

type RepeatStatus = NonNullable<TopologyView['repeats']>;
type Removal = Exclude<DcChange, { action: 'add-dc' }>;

/**
 * Returns the one entry that carries out a request, or how far an earlier, equal request has got.
 * @throws KvError KV_USAGE, KV_NAMESPACE_UNKNOWN, KV_PLAN_REFUSED
 */
export function dcEntryOf(
  state: ClusterMetadata,
  change: DcChange,
  decisions: DcDecisions | undefined,
): MetadataChange | RepeatStatus {
  return change.action === 'add-dc'
    ? addEntry(state, change.dc, decisions)
    : removalEntry(state, change);
}

function addEntry(
  state: ClusterMetadata,
  dc: string,
  decisions: DcDecisions | undefined,
): MetadataChange | RepeatStatus {
  const { plan, staged = [] } = state;
  const ids = new Set(membersIn(state, dc).map(({ nodeId }) => nodeId));
  if (ids.size === 0)
    throw badUsage(
      `no node is in data centre ${shortened(dc)}: start its nodes with --dc and --join first`,
      { hints: ['kv dc list', 'kv help dc add'] },
    );
  const isJoin = (one: PlannedChange): boolean => one.kind === 'join' && ids.has(one.nodeId);
  if (plan !== undefined) {
    const isOwn = plan.changes.some(
      (one) => isJoin(one) || (one.kind === 'replication' && countIn(one.replication, dc) > 0),
    );
    const planned = { ...state, staged: plan.changes };
    if ((isOwn || plan.changes.length === 0) && editsFor(planned, decisions, dc).length === 0)
      return 'running';
    throw planRunningError(plan);
  }
  const namespaces = editsFor(state, decisions, dc);
  if (namespaces.length === 0 && !staged.some(isJoin)) return 'done';
  const others = staged.filter((one) => !isJoin(one) && one.kind !== 'replication');
  if (others.length > 0)
    throw stagedConflict(state, 'other changes are staged', {
      isInWay: (one) => others.includes(one),
    });
  return namespaces.length === 0 ? { kind: 'begin-plan' } : { kind: 'alter-and-begin', namespaces };
}

function removalEntry(before: ClusterMetadata, change: Removal): MetadataChange | RepeatStatus {
  const { dc } = change;
  const isForgotten = change.action === 'abandon-dc';
  const own = membersIn(before, dc);
  const isNamed = (one: Namespace): boolean => namesDc(one, dc);
  const { plan } = before;
  const changes = plan?.changes ?? [];
  const going = isForgotten ? forgottenIn(changes) : departingIn(changes);
  if (own.length === 0 && !before.namespaces.some(isNamed)) {
    if (before.members.some((member) => member.dc === dc)) return 'done';
    throw unknownDc(before, dc);
  }
  const isGoing = own.every(({ nodeId }) => going.has(nodeId));
  if (isGoing && !stateAfter(before, changes).namespaces.some(isNamed)) return 'running';
  if (plan !== undefined && !isForgotten) throw planRunningError(plan);
  const namespaces = removalEdits(afterCancellingAdd(before, dc), change);
  return { kind: 'remove-dc', dc, isForgotten, namespaces };
}

/** Takes the data centre out of every replication and home. */
function removalEdits(state: ClusterMetadata, change: Removal): readonly NamespaceEdit[] {
  const { dc, to } = change;
  const planned = stateAfter(state, state.plan?.changes ?? []);
  const after = { ...planned, members: planned.members.filter((member) => member.dc !== dc) };
  const remaining = dcsIn(effectiveReplication(after, { replication: undefined }));
  refuseTarget(state, change, remaining);
  const elsewhere = (namespace: Namespace): ReplicaCounts | undefined => {
    const wanted = Object.entries(wantedReplication(after, namespace));
    const left = wanted.filter(([name]) => remaining.includes(name));
    return left.length === 0 ? undefined : Object.fromEntries(left);
  };
  refuseUndecided(state, change, { remaining, isPlaced: (one) => elsewhere(one) !== undefined });
  return state.namespaces.flatMap((now, at): readonly NamespaceEdit[] => {
    const next = planned.namespaces[at]!;
    if (!namesDc(next, dc)) return [];
    // A namespace that the running plan moves to the lost data centre stays where it is.
    const replication = elsewhere(next) ??
      elsewhere(now) ?? { [to ?? remaining[0]!]: countIn(next.replication ?? {}, dc) };
    const copies = effectiveReplication(after, { replication });
    const isFit = (one: string | undefined): boolean => countIn(copies, one ?? dc) > 0;
    const home = next.home && ([next.home, now.home, to].find(isFit) ?? homeOf(copies));
    const derived = followsCluster(next) && { isDerived: true };
    return [{ id: now.id, replication, ...derived, ...(home === now.home ? {} : { home }) }];
  });
}

function refuseTarget(
  { plan }: ClusterMetadata,
  { dc, to }: Removal,
  remaining: readonly string[],
): void {
  if (remaining.length === 0)
    throw new KvError(
      'KV_PLAN_REFUSED',
      `no data centre would remain without ${dc}${plan === undefined ? '' : `: cancel plan ${jobOf(plan)} first`}`,
      { hints: ['kv dc list', ...(plan === undefined ? [] : ['kv help cluster recover'])] },
    );
  if (to !== undefined && !remaining.includes(to))
    throw badUsage(
      `--to must name a data centre that remains: ${remaining.join(' or ')}, not ${shortened(to)}`,
    );
}

/** Refuses to move or to empty a namespace that lives only in the data centre, unless asked to. */
function refuseUndecided(
  state: ClusterMetadata,
  { action, dc, to, lose = [] }: Removal,
  { remaining, isPlaced }: { remaining: readonly string[]; isPlaced: (one: Namespace) => boolean },
): void {
  const { plan } = state;
  const planned = stateAfter(state, plan?.changes ?? []);
  // In `read-new`, the next owners have all the data too.
  const holders = plan?.step === 'read-new' ? [state, planned] : [state];
  const only = state.namespaces.filter((_, at) =>
    holders.every((one) => dcsIn(placedOf(one, one.namespaces[at]!).copies).join() === dc),
  );
  const spared = lose.find((name) => !only.includes(namespaceNamed(state.namespaces, name)));
  if (spared !== undefined)
    throw badUsage(`${spared} has replicas outside ${dc}: leave it out of --lose`);
  const names = userNamespaces(only).map(({ name }) => name);
  const isRetired = action === 'retire-dc';
  const open = isRetired ? (to === undefined ? names : []) : names.filter((n) => !lose.includes(n));
  const there = `${namesText(open, { separator: ', ' })} ${open.length === 1 ? 'is' : 'are'} stored only in ${dc}`;
  if (open.length > 0)
    throw new KvError(
      'KV_PLAN_REFUSED',
      isRetired
        ? `${there}: choose the data centre that receives the data, or drop the namespace first`
        : `${there}: all keys there are lost, and the namespace continues empty if you accept that`,
      { hints: [isRetired ? `--to ${remaining[0]!}` : `--lose ${names.join(',')}`] },
    );
  const stranded = only.find((one) => !isPlaced(namespaceNamed(planned.namespaces, one.name)));
  if (stranded === undefined) return;
  if (to === undefined && remaining.length > 1)
    throw new KvError(
      'KV_PLAN_REFUSED',
      `choose the data centre in which ${stranded.name} continues`,
      {
        hints: remaining.map((one) => `--to ${one}`),
      },
    );
  // The new owners of a stranded namespace must first clear their ranges in `prepare`, and the
  // running plan cannot return to that step.
  if (plan !== undefined && !isCancellable(state, plan))
    throw new KvError(
      'KV_PLAN_REFUSED',
      `plan ${jobOf(plan)} is too far along to give ${stranded.name} new replicas: drop the namespace first`,
      { hints: ['kv help namespace drop', 'kv help cluster recover'] },
    );
}

/** Whether the voters outside a data centre are too few to decide anything. */
export function needsNewVoters(state: ClusterMetadata, dc: string): boolean {
  const total = state.voters.length;
  return total - votersIn(state, dc) < majority(total);
}

/** Tells the operator that a retirement copies data, even if no node gains a range. */
export function handOverCheck(dc: string): PlanCheck {
  const message = `writes and hints that only ${dc} has are handed over before it leaves`;
  return { name: 'copies', passed: true, message };
}

/** Checks that a data centre is down, and that this side may continue without it. */
export function abandonChecks(
  state: ClusterMetadata,
  dc: string,
  inputs: PlanInputs,
): readonly PlanCheck[] {
  const own = membersIn(state, dc);
  if (own.length === 0) return [];
  const alive = own.filter((member) => !deadCheck(member, inputs).passed).map(({ name }) => name);
  if (alive.length > 0) {
    const message = `${dc} is not lost, because ${namesText(alive)} ${alive.length === 1 ? 'is' : 'are'} alive: retire it, or stop its nodes first`;
    return [{ name: 'dead', passed: false, message }];
  }
  return [
    { name: 'dead', passed: true, message: `no node of ${dc} responds` },
    warning(
      `a partition looks the same as a loss: if ${dc} still runs, it keeps accepting writes, and all of them are lost; confirm by other means that it is off`,
    ),
    ...voterChecks(state, dc, inputs),
  ];
}

function voterChecks(
  state: ClusterMetadata,
  dc: string,
  { stateOf }: PlanInputs,
): readonly PlanCheck[] {
  const { voters } = state;
  const others = state.members.filter((one) => one.dc !== dc && one.state !== 'removed');
  const down = others.filter(({ nodeId }) => stateOf(nodeId) === 'down');
  const isRecovery = needsNewVoters(state, dc);
  const isShort = isRecovery
    ? 2 * down.length >= others.length
    : voters.filter((id) => stateOf(id) !== 'down').length < majority(voters.length);
  if (isShort) {
    const names = namesText(down.map(({ name }) => name));
    const message = `too few nodes outside ${dc} are up to decide: start ${names}, or recover the voters first`;
    return [{ name: 'dead', passed: false, message }];
  }
  if (!isRecovery) return [];
  const held = `${dc} held ${votersIn(state, dc)} of ${countOf(voters.length, 'voter')}`;
  return [warning(`${held}: new ones are chosen, and metadata changes that only it knew are lost`)];
}

function votersIn(state: ClusterMetadata, dc: string): number {
  return membersIn(state, dc).filter(({ nodeId }) => state.voters.includes(nodeId)).length;
}

export function membersIn({ members }: ClusterMetadata, dc: string): readonly Member[] {
  return members.filter((member) => member.dc === dc && member.state !== 'removed');
}

function namesDc({ replication = {}, home }: Namespace, dc: string): boolean {
  return home === dc || countIn(replication, dc) > 0;
}

function unknownDc(state: ClusterMetadata, dc: string): KvError {
  const dcs = [...new Set(ringMembers(state).map((member) => member.dc))].sort();
  return badUsage(
    `cluster ${state.clusterName} has no data centre named ${shortened(dc)}: it has ${dcs.join(', ')}`,
    { hints: ['kv dc list'] },
  );
}
