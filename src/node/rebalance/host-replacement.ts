import { KvError } from '../../core/errors.js';
import type {
  ClusterMetadata,
  Member,
  NodeDescriptor,
} from '../../core/metadata/cluster-metadata.js';
import { membersOfHost } from '../../core/metadata/members-of-host.js';
import { departingIn } from '../../core/rebalance/plan-entries.js';
import { isUrgent, jobOf } from '../../core/rebalance/topology-plan.js';
import type { HostReplacement, Replacement } from '../../core/rebalance/topology-views.js';
import { sortedByName } from '../../stdx/compare-names.js';
import { countOf, namesText } from '../../stdx/wording.js';

/**
 * Pairs each node of a dead machine with one that waits on the new machine. Namesakes and staged
 * replacements stay together, so that a request can be repeated. The others pair in name order.
 * @throws KvError KV_USAGE for an unknown host, KV_PLAN_REFUSED
 */
export function pairsOf(
  state: ClusterMetadata,
  { host, by, isForgotten }: HostReplacement,
  claimants: readonly NodeDescriptor[],
): readonly Replacement[] {
  const present = sortedByName(
    state.members.filter((member) => member.state !== 'removed'),
    ({ name }) => name,
  );
  const dead = ownersOn(state, present, host);
  const joins = (state.staged ?? []).filter((one) => one.kind === 'join');
  const joinOf = ({ nodeId }: NodeDescriptor) => joins.find((one) => one.nodeId === nodeId);
  const isNamesake = (old: Member, { name, nodeId }: NodeDescriptor): boolean =>
    old.nodeId !== nodeId && (old.formerName ?? old.name) === name;
  const belongsTo = (old: Member, node: NodeDescriptor): boolean =>
    isNamesake(old, node) || joinOf(node)?.replaces === old.nodeId;
  const isFree = (node: NodeDescriptor): boolean =>
    joinOf(node) !== undefined && joinOf(node)?.replaces === undefined;
  const waiting = membersOfHost([...present, ...claimants], by).filter(
    (node) => isFree(node) || dead.some((old) => belongsTo(old, node)),
  );
  if (waiting.length !== dead.length)
    throw new KvError(
      'KV_PLAN_REFUSED',
      `host ${host} has ${listOf(dead, 'node')}, but host ${by} has ${listOf(waiting, 'waiting node')}: start one new node with --join for each, or replace the nodes one by one with --stage`,
      { hints: ['kv node list', 'kv help node replace'] },
    );
  const free = waiting.filter((node) => !dead.some((old) => belongsTo(old, node)));
  return dead.map((old) => {
    const fresh = waiting.find((node) => belongsTo(old, node)) ?? free.shift();
    // Only two new nodes of one name leave a node without a partner. Replacing in place reports that.
    const name = fresh?.name ?? old.name;
    const node = fresh && isNamesake(old, fresh) ? name : old.name;
    return { action: 'replace', node, by: name, isForgotten };
  });
}

/** Returns a machine's nodes that own ranges, unless the running plan already gives them up. */
function ownersOn(
  { plan }: ClusterMetadata,
  present: readonly Member[],
  host: string,
): readonly Member[] {
  const owners = membersOfHost(present, host).filter(({ state }) => state !== 'joining');
  const gone = departingIn(plan?.changes.filter(isUrgent) ?? []);
  const left = owners.filter(({ nodeId }) => !gone.has(nodeId));
  if (left.length > 0) return left;
  const [message, hint] =
    plan !== undefined && owners.length > 0
      ? [`plan ${jobOf(plan)} already takes out host ${host}`, `kv job watch ${jobOf(plan)}`]
      : [`no node on host ${host} owns ranges: give the dead machine as --host`, 'kv node list'];
  throw new KvError('KV_PLAN_REFUSED', message, { hints: [hint] });
}

function listOf(nodes: readonly NodeDescriptor[], noun: string): string {
  const names = nodes.length === 0 ? '' : ` (${namesText(nodes.map(({ name }) => name))})`;
  return `${countOf(nodes.length, noun)}${names}`;
}
