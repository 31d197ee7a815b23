import type { ClusterMetadata, MetadataChange } from '../core/metadata/cluster-metadata.js';
import { EMPTY_LOG, logFromSnapshot } from '../core/metadata/metadata-log.js';
import { applyEntry } from '../core/metadata/transformations.js';
import { targetVoters } from '../core/metadata/voters.js';
import { FRESH_ACCEPTOR } from '../core/paxos/acceptor.js';
import { SLOT_COUNT, SLOT_SIZE } from '../core/ring/token.js';
import type { Place } from '../core/ring/topology.js';
import type { Random } from '../env/random.js';
import type { RecordDisk } from '../env/storage.js';
import { countBoot } from '../node/identity/boot-counter.js';
import { writeIdentity } from '../node/identity/identity-file.js';
import { changesBetween } from '../node/metadata/metadata-store.js';
import { META_FOLDER } from '../node/wiring/open-directory.js';
import { assert } from '../stdx/assert.js';
import { checkFormat, STORE_OPTIONS } from '../store/api/format.js';
import { recoverShard } from '../store/api/open.js';
import type { SimMachine } from './sim-machine.js';

/** The parts of a simulated cluster that has no nodes yet. */
interface EmptyCluster {
  readonly random: Random;
  readonly settings: ClusterMetadata['settings'];
  readonly locationOf: (name: string) => Place;
  machine(name: string): SimMachine;
}

export interface FormedCluster {
  readonly names: readonly string[];
  readonly vnodes: number;
  readonly release: string;
  readonly recordsOf: (machine: SimMachine) => RecordDisk;
}

/**
 * Prepares each machine's disk as if its node had joined and stopped. Real joins take quadratic
 * time, because every node applies each of them.
 */
export async function formCluster(cluster: EmptyCluster, formed: FormedCluster): Promise<void> {
  const state = stateOf(cluster, formed);
  const batch = changesBetween(
    { log: EMPTY_LOG, acceptor: FRESH_ACCEPTOR },
    { log: logFromSnapshot(state), acceptor: FRESH_ACCEPTOR },
  );
  for (const { name, nodeId } of state.members) {
    const machine = cluster.machine(name);
    const { disk } = machine;
    await checkFormat(disk);
    await countBoot(disk, cluster.random);
    const meta = await disk.openStorage(META_FOLDER, STORE_OPTIONS);
    await meta.write(batch, { sync: true });
    await meta.close();
    const shard = await formed.recordsOf(machine).open(STORE_OPTIONS);
    await recoverShard(shard, cluster.random);
    await shard.close();
    await writeIdentity(disk, { clusterId: state.clusterId, nodeId, name });
  }
}

function stateOf(
  cluster: EmptyCluster,
  { names, vnodes, release }: FormedCluster,
): ClusterMetadata {
  const { random, settings } = cluster;
  const newId = (): string => random.bytes(8).toHex();
  const taken = new Set<number>();
  const draw = (): number => {
    const slot = random.nextU32() % SLOT_COUNT;
    if (taken.has(slot)) return draw();
    taken.add(slot);
    return slot * SLOT_SIZE;
  };
  let state: ClusterMetadata | undefined;
  for (const name of names) {
    const { addresses } = cluster.machine(name);
    const member = { nodeId: newId(), name, ...cluster.locationOf(name), addresses, release };
    const tokens = Array.from({ length: vnodes }, draw).sort((a, b) => a - b);
    const change: MetadataChange =
      state === undefined
        ? { kind: 'init', clusterId: newId(), clusterName: 'sim', settings, member, tokens }
        : { kind: 'join', member, tokens };
    state = applyEntry(state, { epoch: (state?.epoch ?? 0) + 1, id: newId(), change });
  }
  assert(state !== undefined, 'a cluster has a node');
  return { ...state, voters: targetVoters(state.members) };
}
