import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { isFenced } from '../../core/topology/fencing.js';
import { forgottenIn } from '../../core/topology/forgotten.js';
import { ownedRanges } from '../../core/topology/owner-ranges.js';
import { isMovingToken } from '../../core/topology/owners.js';
import type { ClusterView } from '../services.js';

/** The owners that do not do what is asked, of ranges that move and are not fenced without them; none when every range is fenced. */
export function unfencedOwners(
  view: ClusterView,
  does: (nodeId: NodeId) => boolean,
): readonly NodeId[] {
  const { members, namespaces, plan } = view.metadata;
  const dcs = new Map(members.map(({ nodeId, dc }) => [nodeId, dc]));
  const forgotten = forgottenIn(plan?.changes);
  const isForgotten = (nodeId: NodeId): boolean => forgotten.has(nodeId);
  const facts = { does, isForgotten, dcOf: (nodeId: NodeId): string => dcs.get(nodeId) ?? '' };
  const lacking = namespaces
    .flatMap((namespace) => ownedRanges(view, namespace))
    .filter(({ owners }) => isMovingToken(owners) && !isFenced(owners, facts))
    .flatMap(({ owners }) => owners.write.filter((id) => !does(id) && !isForgotten(id)));
  return [...new Set(lacking)];
}
