import type { ClusterMetadata, NodeId } from '../../core/metadata/cluster-metadata.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { ringMembers, shortCentres } from '../../core/metadata/replication.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import { crowdingOf, crowdingText, type Crowding } from '../../core/rebalance/crowding.js';
import type { MovedPiece } from '../../core/rebalance/move-between.js';
import { stateAfter } from '../../core/rebalance/planned-state.js';
import type { PlanCheck } from '../../core/rebalance/topology-views.js';
import { centresOf, DEFAULT_RACK, racksOf, splitHost } from '../../core/views/locations.js';
import type { Steps } from '../../stdx/steps.js';
import { countOf } from '../../stdx/wording.js';
import { obstacle, warning } from './namespace-effects.js';
import { countRanges, type CheckedPlan, type Move } from './plan-preview.js';

const CROWDED = { code: 'KV_REPLICAS_CROWDED' };

/**
 * Blocks a plan after which a key's replicas span fewer racks or hosts, and one whose new node seems
 * to lack `--rack`. Replicas that are added where others already are only get a warning.
 */
export function* spreadChecks(
  plan: CheckedPlan,
  moves: readonly Move[],
): Steps<readonly PlanCheck[]> {
  const crowded = crowdedRacks(plan);
  return [
    ...(yield* hostChecks(plan, moves)),
    ...crowded.map((one) => {
      const check = one.places < racksIn(plan.view.metadata, one.dc).size ? obstacle : warning;
      const message = `${crowdingText(one, 'will have')}: correct the racks, or add one`;
      return { ...check(message), ...CROWDED };
    }),
    ...newNodeChecks(plan),
    ...rackWarnings(plan, crowded).map(warning),
  ];
}

function racksIn(state: ClusterMetadata, dc: string): ReadonlySet<string> {
  return new Set(ringMembers(state).flatMap((one) => (one.dc === dc ? one.rack : [])));
}

/** Returns where more replicas will share a rack than do now. */
function crowdedRacks({ view: { metadata }, changes }: CheckedPlan): readonly Crowding[] {
  const before = crowdingOf(metadata, 'rack');
  return crowdingOf(stateAfter(metadata, changes), 'rack', metadata.members).flatMap((one) => {
    const now = before.find(({ dc }) => dc === one.dc)?.excess;
    const worse = [...one.excess].filter(([name, count]) => count > (now?.get(name) ?? 0));
    return worse.length === 0 ? [] : [{ ...one, excess: new Map(worse) }];
  });
}

/** A node without `--rack` is in the default rack by name, and may really be beside any replica. */
function newNodeChecks({ view: { metadata }, changes }: CheckedPlan): readonly PlanCheck[] {
  return changes.flatMap((change) => {
    const fresh = change.kind === 'join' ? memberOf(metadata, change.nodeId) : undefined;
    if (change.kind !== 'join' || fresh === undefined) return [];
    const { name, rack, dc } = fresh;
    const old = memberOf(metadata, change.replaces ?? '');
    if (old !== undefined) {
      if (old.dc !== dc || old.rack === rack) return [];
      return (rack === DEFAULT_RACK ? obstacle : warning)(
        `${name} is in rack ${rack}, but ${old.name} is in rack ${old.rack}: unless you mean that, first restart ${name} with --rack ${old.rack}`,
      );
    }
    const racks = racksIn(metadata, dc);
    if (rack !== DEFAULT_RACK || racks.size === 0 || racks.has(rack)) return [];
    // A missing replica is worse than one in a doubtful rack.
    return (shortCentres(metadata).has(dc) ? warning : obstacle)(
      `${name} is in the default rack ${rack}, unlike the other nodes of ${dc}: unless you mean that, first restart it with its --rack`,
    );
  });
}

/** Warns of new racks that protect less, or load their nodes more, than an operator would expect. */
function rackWarnings(
  { view: { metadata }, changes }: CheckedPlan,
  crowded: readonly Crowding[],
): readonly string[] {
  const moved = new Set(changes.flatMap((one) => (one.kind === 'rack' ? [one.nodeId] : [])));
  if (moved.size === 0) return [];
  const members = ringMembers(stateAfter(metadata, changes));
  return centresOf(members).flatMap(({ name: dc, nodes }) => {
    if (!nodes.some(({ nodeId }) => moved.has(nodeId))) return [];
    const racks = racksOf(nodes).toSorted((a, b) => a.nodes.length - b.nodes.length);
    const small = racks[0]!;
    const large = racks[racks.length - 1]!;
    const split = splitHost(nodes);
    return [
      racks.length < 3 &&
        !crowded.some((one) => one.dc === dc) &&
        `${dc} will have ${countOf(racks.length, 'rack')}: it takes 3 to keep every quorum when a rack fails`,
      large.nodes.length >= 1.5 * small.nodes.length &&
        `rack ${small.name} will have ${countOf(small.nodes.length, 'node')} and rack ${large.name} ${large.nodes.length}: a node in a smaller rack can hold more data`,
      split !== undefined &&
        `host ${split} will be in several racks, so it can hold several replicas of a key: give all its nodes one rack`,
    ].filter((text) => text !== false);
  });
}

/**
 * Objects if a plan puts more replicas of a range on one machine than it had there before. Placement
 * does that when there are fewer machines than replicas, or one is in several racks.
 */
function* hostChecks(
  { view, changes }: CheckedPlan,
  moves: readonly Move[],
): Steps<readonly PlanCheck[]> {
  const { members } = view.metadata;
  const hosts = new Map(members.map(({ nodeId, dc, host }) => [nodeId, `${dc}/${host}`]));
  const spread = (owners: readonly NodeId[]): number =>
    new Set(owners.map((nodeId) => hosts.get(nodeId))).size;
  const shared = (owners: readonly NodeId[]): number => owners.length - spread(owners);
  if (new Set(hosts.values()).size === 1) {
    // Only new nodes suggest that the cluster will survive more than before.
    if (!changes.some(({ kind }) => kind === 'join')) return [];
    const message = `all nodes are on host ${members[0]?.host}, so all replicas fail together: add a host, or correct --host`;
    return [warning(message)];
  }
  const isCrowded = (one: MovedPiece): boolean => shared(one.next) > shared(one.old);
  const crowded: Move[] = [];
  for (const move of moves) if ((yield* countRanges([move], isCrowded)) > 0) crowded.push(move);
  if (crowded.length === 0) return [];
  const names = crowded
    .flatMap(({ namespaces }) => userNamespaces(namespaces).map(({ name }) => name))
    .join(' ');
  const message = `${yield* countRanges(crowded, isCrowded)} ranges of ${names} will have several replicas on one host, which then fail together: add a host`;
  const isNarrower = (one: MovedPiece): boolean =>
    isCrowded(one) && spread(one.next) < spread(one.old);
  const check = (yield* countRanges(crowded, isNarrower)) > 0 ? obstacle : warning;
  return [{ ...check(message), ...CROWDED }];
}
