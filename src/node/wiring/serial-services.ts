import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import type { PartitionAddress } from '../../core/serial/state-format.js';
import { DEFAULT_SETTINGS, type ClusterSettings } from '../../core/settings.js';
import type { DataKey } from '../../core/version/data-key.js';

import type { PeerMemory } from '../identity/peer-memory.js';
import type { OperationContext } from '../routing/operation-context.js';
import { Acceptor } from '../serial/acceptor.js';
import { BallotGate } from '../serial/ballot-gate.js';
import { CommitQueue } from '../serial/commit-queue.js';
import { ContendedPartitions } from '../serial/contended-partitions.js';
import { Handover } from '../serial/handover.js';
import { Lanes, type Lane } from '../serial/lanes.js';
import { RangeState } from '../serial/range-state.js';
import { ReceiptFilter } from '../serial/receipt-filter.js';
import { SerialCoordinator } from '../serial/serial-coordinator.js';
import { serialMetrics } from '../serial/serial-metrics.js';
import { SerialReplica, type SerialReplicaParts } from '../serial/serial-replica.js';
import { readRange } from '../serial/snapshot.js';
import type { HandoverScope, StateHandover } from '../serial/state-handover.js';
import { StateStore } from '../serial/state-store.js';
import { Upkeep } from '../serial/upkeep.js';
import type { HintSink, PeerDirectory } from '../services.js';
import type { NodeResources } from './node-resources.js';

/** The node services that serial namespaces depend on. */
export interface SerialParts extends Pick<SerialReplicaParts, 'recovery' | 'execute'> {
  readonly context: OperationContext;
  readonly peers: PeerDirectory;
  readonly peerMemory: PeerMemory;
  readonly hints: HintSink;
  readonly heal: (copy: DataKey) => void;
}

/** The coordinator and replica sides of serial namespaces. */
export interface SerialServices {
  readonly coordinator: SerialCoordinator;
  readonly replica: SerialReplica;
  readonly handover: (scope: HandoverScope) => StateHandover;
  /** Returns the partitions with an open proposal or damaged state. @throws KvError */
  unsettled(): Promise<Iterable<Lane>>;
  start(): void;
  /** Fails operations in progress at shutdown. Abort the tasks first. */
  close(): void;
}

/** A cluster below this metadata format has never had a serial namespace. */
const MODES_FORMAT = 5;

/** Builds the services of serial namespaces. They do nothing in a cluster that uses only `lww`. */
export function wireSerial(resources: NodeResources, parts: SerialParts): SerialServices {
  const { env, store } = resources;
  const { context } = parts;
  const { metadata } = context;
  const settings = (): ClusterSettings => metadata.current()?.metadata.settings ?? DEFAULT_SETTINGS;
  const lanes = new Lanes();
  const shared = {
    ...env,
    ...resources,
    ...parts,
    isOwned: (address: PartitionAddress) => isOwned(context, address),
    metadata,
    settings,
    lanes,
    stopping: resources.tasks.signal,
    log: env.log.child('serial'),
    commits: new CommitQueue(env.clock),
    filter: new ReceiptFilter(),
    state: new StateStore(store, parts.heal),
    gate: new BallotGate({ ...resources, settings }),
  };
  const acceptor = new Acceptor({
    ...shared,
    readRange: (address, range) => readRange(shared, address, range),
  });
  const replica = new SerialReplica({
    ...shared,
    acceptor,
    ranges: new RangeState({ ...shared, acceptor }),
  });
  const coordinator = new SerialCoordinator({
    ...shared,
    counters: serialMetrics(env.metrics, lanes),
    contended: new ContendedPartitions(env.clock),
    noteSequence: sequenceRecorder(parts),
  });
  const upkeep = new Upkeep({ ...shared, acceptor, coordinator });
  const follow = (view: ClusterView | undefined): void => {
    if (view === undefined || view.metadata.minFormat < MODES_FORMAT) return;
    lanes.keepOnly(shared.isOwned);
    upkeep.start();
  };
  return {
    coordinator,
    replica,
    handover: (scope) => new Handover({ context, coordinator }, scope),
    unsettled: async () => {
      await acceptor.open();
      return lanes.unsettled.keys();
    },
    start: () => {
      follow(metadata.current());
      metadata.subscribe(follow);
    },
    close: () => {
      coordinator.close();
      shared.commits.flush();
    },
  };
}

/** Gossip reports a sequence only every second, which would hide a rollback of the last votes. */
function sequenceRecorder({
  context,
  peers,
  peerMemory,
}: SerialParts): (nodeId: NodeId, sequence: number) => void {
  const last = new Map<NodeId, number>();
  return (nodeId, sequence) => {
    if (nodeId === context.router.ownId || last.get(nodeId) === sequence) return;
    last.set(nodeId, sequence);
    const hello = peers.linkTo(nodeId)?.remote();
    if (hello?.nodeId === nodeId)
      peerMemory.observe({ nodeId, boot: hello.boot, nonce: hello.nonce, sequence, direct: false });
  };
}

function isOwned({ metadata, router }: OperationContext, address: PartitionAddress): boolean {
  const view = metadata.current();
  const namespace = view?.metadata.namespaces.find(({ id }) => id === address.namespace);
  return (
    namespace?.mode === 'serial' &&
    view?.ownersOf(namespace, address.token).write.includes(router.ownId) === true
  );
}
