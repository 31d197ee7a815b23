import { LIMITS } from '../limits.js';
import type { ClusterMetadata, Member, NodeId } from '../metadata/cluster-metadata.js';
import { jobOf } from './topology-plan.js';
import type { TopologyChange } from './topology-views.js';

/** Returns the member with this name. Removed members do not count, as their names are free. */
export function holderOf(
  { members }: Pick<ClusterMetadata, 'members'>,
  name: string,
): Member | undefined {
  return members.find((member) => member.name === name && member.state !== 'removed');
}

/** Chooses the name under which a member is shown while a new node takes its own: `n2.old`. */
export function aliasFor(state: ClusterMetadata, { name }: Member): string {
  for (let count = 1; ; count++) {
    const suffix = count === 1 ? '.old' : `.old${count}`;
    const alias = name.slice(0, LIMITS.nodeNameLength - suffix.length) + suffix;
    if (holderOf(state, alias) === undefined) return alias;
  }
}

/** Frees the name of a member for its replacement. */
export function withAlias(state: ClusterMetadata, nodeId: NodeId, alias: string): ClusterMetadata {
  const members = state.members.map((member) =>
    member.nodeId === nodeId ? { ...member, name: alias, formerName: member.name } : member,
  );
  return { ...state, members };
}

/** Gives members their names back if their replacements were discarded, cancelled or forgotten. */
export function restoreNames(state: ClusterMetadata): ClusterMetadata {
  const isDue = ({ formerName, state: is }: Member): boolean =>
    formerName !== undefined && is !== 'removed' && holderOf(state, formerName) === undefined;
  if (!state.members.some(isDue)) return state;
  const members = state.members.map((member) => {
    const { formerName = member.name, ...rest } = member;
    return isDue(member) ? { ...rest, name: formerName } : member;
  });
  return { ...state, members };
}

/**
 * Returns advice for the operator when a member has lost its data, and a new node wants its name.
 */
export function inPlaceStep({ plan, staged }: ClusterMetadata, member: Member): string {
  const { name, nodeId, state } = member;
  if (staged?.some((one) => one.kind === 'join' && one.nodeId === nodeId) === true)
    return `discard the staged join of ${name}`;
  const own = [plan, plan?.interrupted].find((one) =>
    one?.changes.some((change) => change.kind === 'join' && change.nodeId === nodeId),
  );
  const preview = `kv node replace ${name} --with ${name} --dry-run`;
  if (state !== 'joining' || own === undefined)
    return `replace it in place; \`${preview}\` shows the plan`;
  return plan?.isFinal === true ? `remove ${name} with --forget` : `cancel job ${jobOf(own)}`;
}

/** Whether a request replaces a member with a new node of the same name. */
export function isInPlace(change: TopologyChange): boolean {
  return change.action === 'replace' && change.node === change.by;
}
