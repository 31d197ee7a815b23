import { KvError } from '../../core/errors.js';
import type {
  ClusterMetadata,
  Member,
  MetadataChange,
  ChangeOf,
  NodeDescriptor,
} from '../../core/metadata/cluster-metadata.js';
import { descriptorOf } from '../../core/metadata/member-of.js';
import { membersOfHost } from '../../core/metadata/members-of-host.js';
import { namespaceNamed } from '../../core/metadata/namespaces.js';
import { followsCluster, sameCopies, wantedReplication } from '../../core/metadata/replication.js';
import { aliasFor, holderOf, inPlaceStep, isInPlace } from '../../core/rebalance/in-place.js';
import { duringPlanOf, departingIn } from '../../core/rebalance/plan-entries.js';
import { isUrgent, jobOf, type PlannedChange } from '../../core/rebalance/topology-plan.js';
import type { DcChange, HostChange, TopologyChange } from '../../core/rebalance/topology-views.js';

/** A topology change that is made through ordinary log entries. */
export type LoggedChange = Exclude<TopologyChange, { action: 'recover' } | DcChange>;

/**
 * Returns the log entries that implement a change.
 * @throws KvError KV_USAGE for an unknown node, KV_NAMESPACE_UNKNOWN, KV_PLAN_REFUSED
 */
export function entriesOf(
  state: ClusterMetadata,
  change: LoggedChange,
  claimants: readonly NodeDescriptor[] = [],
): readonly MetadataChange[] {
  if (change.action === 'replace' && isInPlace(change))
    return inPlaceEntries(state, change.node, claimants);
  return nodeChangesOf(state, change).flatMap((one) => {
    const entry = entryOf(state, one);
    return [...withdrawnFor(state, entry), entry];
  });
}

/** Returns the entry that starts the staged changes. Only urgent ones can start beside a plan. */
export function startEntryOf({ plan }: ClusterMetadata): MetadataChange {
  return plan === undefined ? { kind: 'begin-plan' } : { kind: 'interrupt-plan', plan: plan.id };
}

/** Returns the names of the nodes that a change is for. @throws KvError KV_USAGE */
export function namesIn(
  state: ClusterMetadata,
  change: { readonly node: string } | HostChange,
): readonly string[] {
  if ('node' in change) return [change.node];
  const present = state.members.filter((member) => member.state !== 'removed');
  const members = membersOfHost(present, change.host);
  // An operator may have begun with one node, before it was clear that the machine is lost.
  const dead = departingIn(
    change.action === 'remove' ? (state.plan?.changes.filter(isUrgent) ?? []) : [],
  );
  const left = members.filter(({ nodeId }) => !dead.has(nodeId));
  return (left.length === 0 ? members : left).map(({ name }) => name);
}

type Departure = Extract<PlannedChange, { kind: 'leave' }>;
type SingleChange = Exclude<LoggedChange, HostChange>;

function nodeChangesOf(state: ClusterMetadata, change: LoggedChange): readonly SingleChange[] {
  if (!('host' in change)) return [change];
  const staged = stagedFor(state, change).map(({ nodeId }) => nodeId);
  return namesIn(state, change)
    .filter((node) => !staged.includes(memberNamed(state, node).nodeId))
    .map((node) => ({ action: change.action, node }));
}

/**
 * Returns the departures that a change for a host has already staged. Each takes its own entry, so
 * a request can fail halfway, and repeating it must finish the work.
 */
export function stagedFor(state: ClusterMetadata, change: TopologyChange): readonly Departure[] {
  if (!('host' in change) || change.action === 'maintain' || change.action === 'serve') return [];
  const ids = namesIn(state, change).map((node) => memberNamed(state, node).nodeId);
  const actionOf = ({ isDead, isForgotten = false }: Departure): string =>
    isForgotten ? 'forget' : isDead ? 'remove' : 'leave';
  return (state.staged ?? [])
    .filter((one) => one.kind === 'leave')
    .filter((one) => ids.includes(one.nodeId) && actionOf(one) === change.action);
}

/**
 * Discards a node's staged departure if a stronger one replaces it. A leaving node may die and need
 * removal, and a removal may need `--forget`.
 */
function withdrawnFor(
  { staged = [] }: ClusterMetadata,
  entry: MetadataChange,
): readonly MetadataChange[] {
  if (entry.kind !== 'stage-leave') return [];
  const { nodeId, isDead, isForgotten = false } = entry;
  const isSofter = staged.some(
    (one) =>
      one.kind === 'leave' &&
      one.nodeId === nodeId &&
      ((isDead && !one.isDead) || (isForgotten && one.isForgotten !== true)),
  );
  return isSofter ? [{ kind: 'discard', nodeId }] : [];
}

function entryOf(state: ClusterMetadata, change: SingleChange): MetadataChange {
  switch (change.action) {
    case 'leave':
    case 'remove':
    case 'forget': {
      const { nodeId } = memberNamed(state, change.node);
      const leave = { kind: 'stage-leave', nodeId, isDead: change.action !== 'leave' } as const;
      if (change.action === 'remove') return { ...leave, ...duringPlanOf(state) };
      return change.action === 'forget' ? { ...leave, isForgotten: true } : leave;
    }
    case 'replace':
      return replaceEntry(state, change);
    case 'replicate': {
      const now = namespaceNamed(state.namespaces, change.namespace);
      const movesHomeOnly =
        change.home !== undefined && sameCopies(wantedReplication(state, now), change.replication);
      return {
        kind: 'stage-replication',
        namespace: now.id,
        replication: change.replication,
        home: change.home,
        ...(movesHomeOnly && followsCluster(now) && { isDerived: true }),
      };
    }
    case 'rebalance': {
      const moves = change.moves.map(({ token, to }) => {
        return { token, to: memberNamed(state, to).nodeId };
      });
      return { kind: 'stage-rebalance', moves };
    }
    case 'set-racks': {
      const racks = Object.entries(change.racks).map(([node, rack]) => {
        return { nodeId: memberNamed(state, node).nodeId, rack };
      });
      return { kind: 'stage-racks', racks };
    }
    case 'discard': {
      const { node } = change;
      const nodeId = node === undefined ? undefined : memberNamed(state, node).nodeId;
      return { kind: 'discard', nodeId };
    }
    case 'commit':
      return startEntryOf(state);
    case 'maintain':
    case 'serve': {
      const { nodeId } = memberNamed(state, change.node);
      return { kind: 'maintain', nodeId, on: change.action === 'maintain' };
    }
    case 'heal':
      return { kind: 'set-healing', afterMs: change.afterMs };
    case 'limit':
      return { kind: 'limit-streams', bytesPerSecond: change.bytesPerSecond };
    case 'pause':
    case 'resume':
      return { kind: 'pause-plan', plan: change.plan, paused: change.action === 'pause' };
    case 'cancel':
      return { kind: 'step-plan', plan: change.plan, to: 'cancelled' };
  }
}

/** Restages a joining node with the dead node's tokens in place of its own. */
function replaceEntry(
  state: ClusterMetadata,
  { node, by }: Extract<TopologyChange, { action: 'replace' }>,
): MetadataChange {
  const dead = memberNamed(state, node);
  const joiner = memberNamed(state, by);
  if (joiner.state !== 'joining')
    throw new KvError(
      'KV_PLAN_REFUSED',
      `${by} already owns ranges: start a new node with --join and use it as the replacement`,
    );
  const namesake = state.members.find((one) => one.formerName === by && one.state !== 'removed');
  if (namesake !== undefined && namesake !== dead)
    throw new KvError('KV_PLAN_REFUSED', `${by} replaces ${namesake.name}: use another new node`);
  const busy = [state.plan, state.plan?.interrupted].find((plan) =>
    plan?.changes.some((one) => one.kind === 'join' && one.nodeId === joiner.nodeId),
  );
  if (busy !== undefined)
    throw new KvError(
      'KV_PLAN_REFUSED',
      `${by} is already joining in plan ${jobOf(busy)}: remove ${node} instead, or start another new node`,
      { hints: [`kv node remove ${node} --dry-run`] },
    );
  return takeOverEntry(state, dead, descriptorOf(joiner));
}

/** Stages the new node that waits for a member's name, unless an earlier request has. */
function inPlaceEntries(
  state: ClusterMetadata,
  name: string,
  claimants: readonly NodeDescriptor[],
): readonly MetadataChange[] {
  const holder = memberNamed(state, name);
  const [claimant, rival] = claimants.filter((one) => one.name === name);
  const refused = (message: string, hint: string): KvError =>
    new KvError('KV_PLAN_REFUSED', message, { hints: [hint] });
  if (claimant === undefined) {
    const isOwn = (one: PlannedChange): boolean =>
      one.kind === 'join' && one.nodeId === holder.nodeId && one.replaces !== undefined;
    if (state.staged?.some(isOwn) === true) return [];
    if (state.plan?.changes.some(isOwn) === true)
      throw refused(`${name} is already being replaced`, `kv job watch ${jobOf(state.plan)}`);
    throw refused(
      `no new node is waiting to replace ${name}: if its data is lost, start ${name} with an empty data directory and --join, then repeat this command`,
      `kv node show ${name}`,
    );
  }
  if (rival !== undefined)
    throw refused(`two new nodes are named ${name}: stop one, and try again`, 'kv status');
  if (holder.state === 'joining')
    throw refused(
      `the previous ${name} had not finished joining: first ${inPlaceStep(state, holder)}`,
      'kv cluster plan',
    );
  const { nodeId } = holder;
  const leaves = state.staged?.some((one) => one.kind === 'leave' && one.nodeId === nodeId);
  return [
    ...(leaves === true ? [{ kind: 'discard', nodeId } as const] : []),
    { ...takeOverEntry(state, holder, claimant), alias: aliasFor(state, holder) },
  ];
}

function takeOverEntry(
  state: ClusterMetadata,
  dead: Member,
  member: NodeDescriptor,
): ChangeOf<'stage-join'> {
  const node = dead.name;
  // The replacement would get all of the dead node's vnodes, including any that the rebalance
  // assigns to another member.
  if (state.staged?.some(({ kind }) => kind === 'rebalance') === true)
    throw new KvError(
      'KV_PLAN_REFUSED',
      `a staged rebalance may move vnodes of ${node}: discard it and replace ${node} first`,
      { hints: ['kv cluster plan'] },
    );
  return {
    kind: 'stage-join',
    member,
    tokens: dead.tokens,
    replaces: dead.nodeId,
    ...duringPlanOf(state),
  };
}

/** Finds a member by name, ignoring removed members. @throws KvError KV_USAGE */
export function memberNamed({ members, clusterName }: ClusterMetadata, name: string): Member {
  const found = holderOf({ members }, name);
  if (found !== undefined) return found;
  throw new KvError('KV_USAGE', `cluster ${clusterName} has no node named ${name}`, {
    hints: ['kv node list'],
  });
}
