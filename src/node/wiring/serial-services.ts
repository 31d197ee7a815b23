import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { needsRaise } from '../../core/releases.js';
import type { PartitionAddress } from '../../core/serial/state-format.js';
import type { DataKey } from '../../core/version/data-key.js';
import type { Coordinator } from '../coordinator/coordinator.js';
import { waiterSampler, type HotHistory } from '../hot/hot-history.js';
import type { PeerMemory } from '../identity/peer-memory.js';
import { Acceptor } from '../serial/paxos/acceptor.js';
import { BallotGate } from '../serial/paxos/ballot-gate.js';
import { CommitLists } from '../serial/paxos/commit-lists.js';
import { CommitQueue } from '../serial/paxos/commit-queue.js';
import { ContendedPartitions } from '../serial/contended-partitions.js';
import { CutBarrier, type Cut } from '../serial/cut-barrier.js';
import { FailedOwners } from '../serial/failed-owners.js';
import { Handover } from '../serial/handover/handover.js';
import { Registers, type Register } from '../serial/paxos/registers.js';
import { RangeState, type RangeStateParts } from '../serial/handover/range-state.js';
import { ReceiptFilter } from '../serial/receipts/receipt-filter.js';
import { SERIAL_LIMITS } from '../serial/serial-limits.js';
import { countLockedKeys } from '../serial/transactions/locked-keys.js';
import { SerialCoordinator } from '../serial/serial-coordinator.js';
import { serialMetrics } from '../serial/serial-metrics.js';
import { SerialReplica, type SerialReplicaParts } from '../serial/serial-replica.js';
import { readRange } from '../serial/paxos/range-read.js';
import type { HandoverScope, StateHandover } from '../serial/handover/state-handover.js';
import { StateStore } from '../serial/paxos/state-store.js';
import {
  SnapshotReplica,
  type SnapshotReplicaParts,
} from '../serial/snapshots/snapshot-replica.js';
import type { RunStep } from '../serial/transactions/resolver.js';
import { Upkeep } from '../serial/upkeep.js';
import type { HintSink, NodeContext } from '../services.js';
import type { OpenedNode } from './open-node.js';

/** The node services that serial namespaces depend on. */
interface SerialParts {
  readonly coordinator: Coordinator;
  readonly recovery: SerialReplicaParts['recovery'] & SnapshotReplicaParts['recovery'];
  readonly peerMemory: PeerMemory;
  readonly hints: HintSink;
  readonly hot: { readonly history: HotHistory };
  readonly heal: (copy: DataKey) => void;
}

/** The coordinator and replica sides of serial namespaces. */
export interface SerialServices {
  readonly coordinator: SerialCoordinator;
  readonly replica: SerialReplica;
  readonly snapshots: SnapshotReplica;
  readonly handover: (scope: HandoverScope) => StateHandover;
  readonly barrier: (cut: Cut) => CutBarrier;
  /** Returns the partitions with an open proposal, a lock table or damaged state. @throws KvError */
  unsettled(): Promise<Iterable<Register>>;
  /** Counts the keys that stay locked because another range has no quorum. */
  readonly lockedKeys: () => number;
  start(): void;
  /** Fails operations in progress at shutdown. Abort the tasks first. */
  close(): void;
}

/** Builds the services of serial namespaces. They do nothing in a cluster that uses only `lww`. */
export function wireSerial(
  base: NodeContext,
  opened: OpenedNode,
  parts: SerialParts,
): SerialServices {
  const node = { ...base, log: base.log.child('serial') };
  const { hlc } = opened;
  const { settings } = opened.late;
  const { hints, heal } = parts;
  const { context } = parts.coordinator;
  const commits = new CommitQueue(node.clock);
  const commitLists = new CommitLists(context, SERIAL_LIMITS.commitListMs);
  const lateCommitLists = new CommitLists(context, SERIAL_LIMITS.lateCommitMs);
  const heldCommits = new CommitQueue(node.clock);
  const paxos = wirePaxosState(node, opened, { heal, heldCommits });
  const { registers, acceptor } = paxos;
  const barrier = (cut: Cut): CutBarrier => new CutBarrier({ ...node, ...paxos, coordinator }, cut);
  const step: RunStep = (task, one) => coordinator.step(task, one);
  const replicas = wireReplicas(node, opened, { ...parts, paxos, heldCommits, barrier, step });
  const lockedKeys = (): number => countLockedKeys(context, registers);
  const coordinator: SerialCoordinator = new SerialCoordinator({
    ...node,
    context,
    hlc,
    hints,
    commits,
    commitLists,
    lateCommitLists,
    stopping: node.tasks.signal,
    counters: serialMetrics(node.metrics, registers, lockedKeys),
    contended: new ContendedPartitions(node.clock),
    failedOwners: new FailedOwners(node.clock),
    noteSequence: sequenceRecorder(node, parts.peerMemory),
  });
  const sample = waiterSampler(node.tasks, parts.hot.history, () => coordinator.contention());
  registers.onLockTable = (register) => {
    coordinator.noteLockTable(register);
    sample();
  };
  const added = (): number => opened.store.added.counts.tombstones;
  const upkeep = new Upkeep({ ...node, ...paxos, added, hlc, settings, coordinator });
  return {
    ...replicas,
    coordinator,
    handover: (scope) => new Handover({ context, coordinator, clock: { hlc, settings } }, scope),
    barrier,
    unsettled: async () => {
      await acceptor.open();
      return registers.unfinished();
    },
    lockedKeys,
    start: () => {
      followMetadata(node, paxos, upkeep);
      replicas.snapshots.start();
    },
    close: () => {
      coordinator.close();
      for (const queue of [commits, commitLists, lateCommitLists, heldCommits]) queue.flush();
    },
  };
}

interface ReplicaParts extends SerialParts, Pick<SerialServices, 'barrier'> {
  readonly paxos: RangeStateParts;
  readonly heldCommits: CommitQueue;
  readonly step: RunStep;
}

/** Builds what serves the requests of coordinators. */
function wireReplicas(
  node: NodeContext,
  { store, hlc, readiness }: OpenedNode,
  { paxos, coordinator, recovery, heal, barrier, heldCommits, step }: ReplicaParts,
): Pick<SerialServices, 'replica' | 'snapshots'> {
  const shared = { ...node, ...paxos, recovery };
  const { context } = coordinator;
  const snapshots = new SnapshotReplica({ ...shared, context, store, heal, barrier });
  const ranges = new RangeState(shared);
  const execute = coordinator.executeForwarded.bind(coordinator);
  const own = { readiness, hlc, ranges, snapshots, heldCommits, execute, step };
  return { snapshots, replica: new SerialReplica({ ...shared, ...own }) };
}

/** Starts the upkeep once the node may store Paxos state, and drops the registers of moved ranges. */
function followMetadata(
  { metadata }: NodeContext,
  { registers, isOwned }: RangeStateParts,
  upkeep: Upkeep,
): void {
  const follow = (view: ClusterView | undefined): void => {
    if (view === undefined || needsRaise(view.metadata.settings)) return;
    registers.keepOnly(isOwned);
    upkeep.start();
  };
  follow(metadata.current());
  metadata.subscribe(follow);
}

/** Builds the acceptor, and the stored state of the partitions that it guards. */
function wirePaxosState(
  node: NodeContext,
  { store, hlc, reserve, late }: OpenedNode,
  { heal, heldCommits }: Pick<SerialParts, 'heal'> & { readonly heldCommits: CommitQueue },
): RangeStateParts {
  const registers = new Registers();
  const filter = new ReceiptFilter();
  const state = new StateStore(store, heal);
  const gate = new BallotGate({ hlc, store, settings: late.settings });
  const isOwned = (address: PartitionAddress): boolean => ownsPartition(node, address);
  const acceptor = new Acceptor({
    ...node,
    hlc,
    store,
    reserve,
    state,
    registers,
    gate,
    filter,
    heldCommits,
    settings: late.settings,
    isOwned,
    readRange: (address, range) => readRange({ store, heal }, address, range),
  });
  return { state, registers, gate, filter, acceptor, isOwned };
}

/**
 * Records the store sequence that a peer sends when it accepts a serial proposal. Gossip carries it
 * only every second, so a rollback that loses just the latest votes would go unnoticed.
 */
function sequenceRecorder(
  { ownId, peers }: NodeContext,
  peerMemory: PeerMemory,
): (nodeId: NodeId, sequence: number) => void {
  const last = new Map<NodeId, number>();
  return (nodeId, sequence) => {
    if (nodeId === ownId || last.get(nodeId) === sequence) return;
    last.set(nodeId, sequence);
    const hello = peers.linkTo(nodeId)?.remote();
    if (hello?.nodeId === nodeId)
      peerMemory.observe({ nodeId, boot: hello.boot, nonce: hello.nonce, sequence, direct: false });
  };
}

function ownsPartition({ metadata, ownId }: NodeContext, address: PartitionAddress): boolean {
  const view = metadata.current();
  const namespace = view?.metadata.namespaces.find(({ id }) => id === address.namespace);
  return (
    namespace?.mode === 'serial' &&
    view?.ownersOf(namespace, address.token).write.includes(ownId) === true
  );
}
