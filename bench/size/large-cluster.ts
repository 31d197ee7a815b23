import type {
  ClusterMetadata,
  Member,
  MetadataChange,
  NodeDescriptor,
} from '../../src/core/metadata/cluster-metadata.js';
import { DEFAULT_NAMESPACE } from '../../src/core/metadata/namespaces.js';
import { applyEntry } from '../../src/core/metadata/transformations.js';
import { SLOT_COUNT, SLOT_SIZE } from '../../src/core/ring/token.js';
import { addressesOf, idOf, metadataOf } from '../../src/sim/gossip/gossip-members.js';
import { SeededRandom } from '../../src/sim/seeded-random.js';

export const VNODES = 128;
const NAMESPACES = 10;
const NODES_PER_HOST = 4;
const RACKS = 3;

/** Describes node number `node`. Four nodes share a host, and hosts alternate between racks. */
export function descriptorOf(node: number): NodeDescriptor {
  const host = Math.floor(node / NODES_PER_HOST);
  return {
    nodeId: idOf(node),
    name: `n${node}`,
    host: `host${host}`,
    rack: `rack${host % RACKS}`,
    dc: 'dc1',
    addresses: addressesOf(node),
    release: '1.0.0',
  };
}

/** The metadata of an open cluster with ten namespaces and random tokens. */
export function largeCluster(members: number, vnodes = VNODES): ClusterMetadata {
  const random = new SeededRandom(members);
  const taken = new Uint8Array(SLOT_COUNT);
  const draw = (): number => {
    let slot = random.nextU32() % SLOT_COUNT;
    while (taken[slot] === 1) slot = (slot + 1) % SLOT_COUNT;
    taken[slot] = 1;
    return slot * SLOT_SIZE;
  };
  const memberOf = (node: number): Member => ({
    ...descriptorOf(node),
    state: 'normal',
    tokens: Array.from({ length: vnodes }, draw).sort((a, b) => a - b),
    joinedEpoch: node + 1,
  });
  return {
    ...metadataOf(members),
    epoch: members + NAMESPACES,
    minFormat: 3,
    members: Array.from({ length: members }, (_, node) => memberOf(node)),
    namespaces: Array.from({ length: NAMESPACES }, (_, i) =>
      i === 0 ? DEFAULT_NAMESPACE : { ...DEFAULT_NAMESPACE, id: i + 1, name: `space${i}` },
    ),
  };
}

/** Returns the state after these changes. */
export function applied(state: ClusterMetadata, ...changes: MetadataChange[]): ClusterMetadata {
  return changes.reduce(
    (before, change) =>
      applyEntry(before, { epoch: before.epoch + 1, id: idOf(before.epoch + 1), change }),
    state,
  );
}
