import { badUsage, KvError } from '../../core/errors.js';
import type {
  ClusterMetadata,
  Member,
  MetadataChange,
  ChangeOf,
  NodeDescriptor,
  NodeId,
} from '../../core/metadata/cluster-metadata.js';
import { requireMember } from '../../core/metadata/member-changes.js';
import { descriptorOf } from '../../core/metadata/member-of.js';
import { membersOfHost } from '../../core/metadata/members-of-host.js';
import { namespaceNamed } from '../../core/metadata/namespaces.js';
import { followsCluster, sameCopies, wantedReplication } from '../../core/metadata/replication.js';
import { applyEntry } from '../../core/metadata/transformations.js';
import { aliasFor, holderOf, inPlaceStep, isInPlace } from '../../core/rebalance/in-place.js';
import { afterStaged } from '../../core/rebalance/later-changes.js';
import { duringPlanOf, departingIn } from '../../core/rebalance/plan-entries.js';
import { isUrgent, jobOf, type PlannedChange } from '../../core/rebalance/topology-plan.js';
import { stagedConflict } from '../../core/rebalance/staged-refusal.js';
import type {
  DcChange,
  HostChange,
  HostReplacement,
  Replacement,
  TopologyChange,
} from '../../core/rebalance/topology-views.js';
import { RING_SIZE, SLOT_SIZE } from '../../core/ring/token.js';
import { pairsOf } from './host-replacement.js';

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
  if (change.action === 'replace-host') {
    let after = state;
    return pairsOf(state, change, claimants).flatMap((pair) => {
      const entries = entriesOf(after, pair, claimants);
      after = entries.reduce(tryOut, after);
      return entries;
    });
  }
  if (change.action === 'replace')
    return change.isForgotten === true
      ? forgettingEntries(state, change, claimants)
      : replaceEntries(state, change, claimants);
  return nodeChangesOf(state, change).flatMap((one) => {
    const entry = entryOf(state, one);
    return [...withdrawnFor(state, entry), entry];
  });
}

/** Applies an entry locally, as a trial. Its placeholder id is never exposed. */
export function tryOut(state: ClusterMetadata, change: MetadataChange): ClusterMetadata {
  return applyEntry(state, { epoch: state.epoch + 1, id: '0000000000000000', change });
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
type SingleChange = Exclude<LoggedChange, HostChange | Replacement | HostReplacement>;

function nodeChangesOf(
  state: ClusterMetadata,
  change: SingleChange | HostChange,
): readonly SingleChange[] {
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
  if (!('host' in change) || 'by' in change) return [];
  if (change.action === 'maintain' || change.action === 'serve') return [];
  const ids = namesIn(state, change).map((node) => memberNamed(state, node).nodeId);
  const actionOf = ({ isDead, isForgotten = false }: Departure): string =>
    isForgotten ? 'forget' : isDead ? 'remove' : 'leave';
  return (state.staged ?? [])
    .filter((one) => one.kind === 'leave')
    .filter((one) => ids.includes(one.nodeId) && actionOf(one) === change.action);
}

/**
 * Withdraws the staged change that a node's new departure overrides. A leaving node may die and need
 * removal, a dead one may return and leave, and a removal or replacement may need `--forget`.
 */
function withdrawnFor(state: ClusterMetadata, entry: MetadataChange): readonly MetadataChange[] {
  if (entry.kind !== 'stage-leave') return [];
  const { nodeId, isDead, isForgotten = false } = entry;
  const staged = state.staged?.find((one) => departingIn([one]).has(nodeId));
  if (staged?.kind === 'join') return isForgotten || !isDead ? [joinBeside(state, staged)] : [];
  if (staged?.kind !== 'leave') return [];
  const differs = staged.isDead !== isDead || (isForgotten && staged.isForgotten !== true);
  return differs ? [{ kind: 'discard', nodeId }] : [];
}

/**
 * Restages a replacement as a plain join, so that the old member can depart by a change of its own.
 * Its tokens stay reserved until then, so the new node gets the nearest free ones, and thereby
 * almost the same ranges.
 */
function joinBeside(
  state: ClusterMetadata,
  { nodeId, tokens: wanted, replaces }: Extract<PlannedChange, { kind: 'join' }>,
): MetadataChange {
  const taken = new Set(
    [state, afterStaged(state)].flatMap(({ members }) => members.flatMap((one) => one.tokens)),
  );
  const tokens = wanted.map((token) => {
    let free = token;
    while (taken.has(free)) free = (free + SLOT_SIZE) % RING_SIZE;
    taken.add(free);
    return free;
  });
  return {
    kind: 'stage-join',
    member: descriptorOf(requireMember(state, nodeId)),
    tokens: tokens.sort((a, b) => a - b),
    replaces: undefined,
    // Before the first write, the log stages only the joins that carry an alias.
    ...(!state.opened && { alias: requireMember(state, replaces ?? nodeId).name }),
    ...duringPlanOf(state),
  };
}

/** Returns the member that is being replaced, even after it has passed its name to the new node. */
export function replacedMember(state: ClusterMetadata, change: Replacement): Member {
  return (
    (isInPlace(change) ? namesakeOf(state, change.by) : undefined) ??
    memberNamed(state, change.node)
  );
}

/** Returns the member that has given this name to its replacement in place. */
function namesakeOf({ members }: ClusterMetadata, name: string): Member | undefined {
  return members.find((one) => one.formerName === name && one.state !== 'removed');
}

/** Stages a replacement, and then forgets the old member. */
function forgettingEntries(
  state: ClusterMetadata,
  change: Replacement,
  claimants: readonly NodeDescriptor[],
): readonly MetadataChange[] {
  const { nodeId, name } = replacedMember(state, change);
  if (state.plan !== undefined)
    throw new KvError(
      'KV_PLAN_REFUSED',
      `plan ${jobOf(state.plan)} is running: cancel it first, or let it finish without ${name} by removing that with --forget`,
      { hints: [`kv job show ${jobOf(state.plan)}`, 'kv help node remove'] },
    );
  const discarded = discardedLeave(state, nodeId);
  const freed = discarded.reduce(tryOut, state);
  const replacing = replaceEntries(freed, change, claimants);
  const leave = { kind: 'stage-leave', nodeId, isDead: true, isForgotten: true } as const;
  return [
    ...discarded,
    ...replacing,
    ...withdrawnFor(replacing.reduce(tryOut, freed), leave),
    leave,
  ];
}

function discardedLeave(
  { staged = [] }: ClusterMetadata,
  nodeId: NodeId,
): readonly MetadataChange[] {
  const leaves = staged.some((one) => one.kind === 'leave' && one.nodeId === nodeId);
  return leaves ? [{ kind: 'discard', nodeId }] : [];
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
function replaceEntries(
  state: ClusterMetadata,
  { node, by }: Replacement,
  claimants: readonly NodeDescriptor[],
): readonly MetadataChange[] {
  if (node === by) return inPlaceEntries(state, node, claimants);
  const dead = memberNamed(state, node);
  const joiner = memberNamed(state, by);
  if (joiner.state !== 'joining')
    throw new KvError(
      'KV_PLAN_REFUSED',
      `${by} already owns ranges: start a new node with --join and use it as the replacement`,
    );
  const namesake = namesakeOf(state, by);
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
  return [takeOverEntry(state, dead, descriptorOf(joiner))];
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
      one.kind === 'join' &&
      one.nodeId === holder.nodeId &&
      (one.replaces ?? namesakeOf(state, name)) !== undefined;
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
  return [
    ...discardedLeave(state, holder.nodeId),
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
    throw stagedConflict(state, `a staged rebalance may move vnodes of ${node}`, {
      isInWay: ({ kind }) => kind === 'rebalance',
    });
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
  throw badUsage(`cluster ${clusterName} has no node named ${name}`, {
    hints: ['kv node list'],
  });
}
