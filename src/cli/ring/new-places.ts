import { badUsage } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { ringMembers } from '../../core/metadata/replication.js';
import type { RingLayout } from '../../core/ring/ring-layout.js';
import type { Place } from '../../core/ring/topology.js';
import { DEFAULT_RACK } from '../../core/views/locations.js';

/** The requested placement of hypothetical nodes. */
export interface RequestedPlaces {
  readonly count: number;
  /** May be undefined if there is only one data centre. */
  readonly dc: string | undefined;
  /** Assigned round-robin. If empty, each node goes to the rack with the fewest nodes. */
  readonly racks: readonly string[];
}

/**
 * Places new nodes and gives them unused names. If all members share a host, so do the new nodes;
 * otherwise each gets its own.
 * @throws KvError KV_USAGE if the data centre is unknown or ambiguous
 */
export function newPlaces(
  layout: Pick<RingLayout, 'members'>,
  leaving: readonly NodeId[],
  { count, dc: wanted, racks }: RequestedPlaces,
): readonly (Place & { readonly name: string })[] {
  const dc = dataCentre(layout, wanted);
  const [host, ...otherHosts] = new Set(ringMembers(layout).map((member) => member.host));
  const shared = otherHosts.length === 0 ? host : undefined;
  const isTaken = (name: string): boolean => layout.members.some((one) => one.name === name);
  const nodesIn = new Map<string, number>();
  for (const member of ringMembers(layout)) {
    if (member.dc !== dc) continue;
    // A rack remains a candidate even if all its nodes leave.
    const one = leaving.includes(member.nodeId) ? 0 : 1;
    nodesIn.set(member.rack, (nodesIn.get(member.rack) ?? 0) + one);
  }
  const places: (Place & { readonly name: string })[] = [];
  for (let number = 1; places.length < count; number++) {
    const name = `new${number}`;
    if (isTaken(name)) continue;
    const rack = racks[places.length % Math.max(1, racks.length)] ?? emptiest(nodesIn);
    nodesIn.set(rack, (nodesIn.get(rack) ?? 0) + 1);
    places.push({ name, host: shared ?? name, rack, dc });
  }
  return places;
}

function dataCentre(layout: Pick<RingLayout, 'members'>, wanted: string | undefined): string {
  const there = [
    ...new Set(layout.members.flatMap(({ dc, state }) => (state === 'removed' ? [] : dc))),
  ].sort();
  const [first] = there;
  if (wanted === undefined && there.length === 1 && first !== undefined) return first;
  if (wanted !== undefined && there.includes(wanted)) return wanted;
  const refused = wanted === undefined ? 'a data centre is required' : `${wanted} has no nodes`;
  throw badUsage(`--dc: ${refused}: choose from ${there.join(', ')}`);
}

/** Returns the rack with the fewest nodes, breaking ties by name. */
function emptiest(nodesIn: ReadonlyMap<string, number>): string {
  const racks = [...nodesIn].sort(([a, x], [b, y]) => x - y || (a < b ? -1 : 1));
  return racks[0]?.[0] ?? DEFAULT_RACK;
}
