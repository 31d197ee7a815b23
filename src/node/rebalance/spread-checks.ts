import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { ringMembers } from '../../core/metadata/replication.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import { crowdingOf, crowdingText, type Crowding } from '../../core/rebalance/crowding.js';
import type { MovedPiece } from '../../core/rebalance/move-between.js';
import { stateAfter } from '../../core/rebalance/planned-state.js';
import type { PlanCheck } from '../../core/rebalance/topology-views.js';
import { centresOf, racksOf, splitHost } from '../../core/views/locations.js';
import type { Steps } from '../../stdx/steps.js';
import { countOf } from '../../stdx/wording.js';
import { warning } from './namespace-effects.js';
import { countRanges, type CheckedPlan, type Move } from './plan-preview.js';

const CROWDED = { code: 'KV_REPLICAS_CROWDED' };

/** Warns of a plan that spreads replicas worse over racks or hosts. None of this blocks it. */
export function* spreadChecks(
  plan: CheckedPlan,
  moves: readonly Move[],
): Steps<readonly PlanCheck[]> {
  const crowded = crowdedRacks(plan);
  return [
    ...(yield* hostChecks(plan, moves)),
    ...crowded.map((one) => ({
      ...warning(`${crowdingText(one, 'will have')}: correct the racks, or add one`),
      ...CROWDED,
    })),
    ...[...replacementWarnings(plan), ...rackWarnings(plan, crowded)].map(warning),
  ];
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

function replacementWarnings({ view: { metadata }, changes }: CheckedPlan): readonly string[] {
  return changes.flatMap((change) => {
    if (change.kind !== 'join' || change.replaces === undefined) return [];
    const fresh = memberOf(metadata, change.nodeId);
    const old = memberOf(metadata, change.replaces);
    if (fresh === undefined || old?.dc !== fresh.dc || old.rack === fresh.rack) return [];
    return `${fresh.name} is in rack ${fresh.rack}, but ${old.name} is in rack ${old.rack}: unless you mean that, first restart ${fresh.name} with --rack ${old.rack}`;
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
 * Warns if a plan puts more replicas of a range on one machine than it had there before. Placement
 * does that when there are fewer machines than replicas, or one is in several racks.
 */
function* hostChecks(
  { view, changes }: CheckedPlan,
  moves: readonly Move[],
): Steps<readonly PlanCheck[]> {
  const { members } = view.metadata;
  const hosts = new Map(members.map(({ nodeId, dc, host }) => [nodeId, `${dc}/${host}`]));
  const shared = (owners: readonly NodeId[]): number =>
    owners.length - new Set(owners.map((nodeId) => hosts.get(nodeId))).size;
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
  return [{ ...warning(message), ...CROWDED }];
}
