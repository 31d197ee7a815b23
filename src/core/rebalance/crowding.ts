import { countOf, namesText } from '../../stdx/wording.js';
import type { ClusterMetadata, Member } from '../metadata/cluster-metadata.js';
import { countIn, effectiveReplication, ringMembers } from '../metadata/replication.js';
import { userNamespaces } from '../metadata/restart-lease.js';
import { centresOf, DEFAULT_RACK } from '../views/locations.js';

/** A data centre that has fewer racks or hosts than some namespaces have replicas there. */
export interface Crowding {
  readonly dc: string;
  readonly kind: 'rack' | 'host';
  readonly places: number;
  /** By namespace, the replicas of each key that have no rack or host of their own. */
  readonly excess: ReadonlyMap<string, number>;
}

/**
 * Finds where replicas share a rack or host. Placement uses every one before it repeats any, so the
 * counts decide. A data centre that never had several, going by `past`, does not try to spread.
 */
export function crowdingOf(
  state: ClusterMetadata,
  kind: Crowding['kind'],
  past: readonly Member[] = state.members,
): readonly Crowding[] {
  const copies = userNamespaces(state.namespaces).map(
    (namespace) => [namespace.name, effectiveReplication(state, namespace)] as const,
  );
  return centresOf(ringMembers(state)).flatMap(({ name: dc, nodes }) => {
    const places = new Set(nodes.map((node) => node[kind]));
    const hadOthers = past.some(
      (one) => one.dc === dc && one.state !== 'joining' && !places.has(one[kind]),
    );
    const isUnnamed = kind === 'rack' && places.has(DEFAULT_RACK);
    if (places.size === 1 && (isUnnamed || !hadOthers)) return [];
    const excess = copies
      .map(([name, counts]) => [name, countIn(counts, dc) - places.size] as const)
      .filter(([, count]) => count > 0);
    return excess.length === 0 ? [] : [{ dc, kind, places: places.size, excess: new Map(excess) }];
  });
}

/** `dc1 has 2 racks, so replicas of default share a rack and fail together` */
export function crowdingText({ dc, kind, places, excess }: Crowding, verb: string): string {
  const names = namesText([...excess.keys()]);
  return `${dc} ${verb} ${countOf(places, kind)}, so replicas of ${names} share a ${kind} and fail together`;
}
