import { LIMITS } from '../../core/limits.js';
import type { DataKey } from '../../core/version/data-key.js';
import { ByteBudget } from '../admission/byte-budget.js';
import { keyAfter, type Store } from '../../store/api/access.js';
import { RestoreService } from '../backup/restore-service.js';
import { Coordinator } from '../coordinator/coordinator.js';
import { HintService } from '../hints/hint-service.js';
import { HotKeys } from '../hot/hot-keys.js';
import type { PeerMemory } from '../identity/peer-memory.js';
import { LatencyMonitor } from '../latency/latency-monitor.js';
import type { Recovery } from '../repair/recovery.js';
import { Replica } from '../replica/replica-service.js';
import { WriteForwarder } from '../replica/write-forwarder.js';
import type { NodeContext } from '../services.js';
import type { OpenedNode } from './open-node.js';
import { wireSerial, type SerialServices } from './serial-services.js';

/** The services that handle reads and writes, as replica and as coordinator. */
export interface DataServices {
  /** Limits the bytes of the requests in flight, of clients and peers together. */
  readonly budget: ByteBudget;
  readonly replica: Replica;
  readonly writeForwarder: WriteForwarder;
  readonly coordinator: Coordinator;
  readonly hot: HotKeys;
  readonly latency: LatencyMonitor;
  readonly hints: HintService;
  readonly serial: SerialServices;
  readonly restore: RestoreService;
  /** Replaces a corrupt local record with the one held by a quorum of the other owners. */
  readonly heal: (copy: DataKey) => void;
}

interface DataParts {
  readonly recovery: Recovery;
  readonly peerMemory: PeerMemory;
}

/** Creates the replica, the coordinator and the hint service, without starting them. */
export function wireData(node: NodeContext, opened: OpenedNode, parts: DataParts): DataServices {
  const { store, hlc, expiry, late } = opened;
  const { recovery, peerMemory } = parts;
  const budget = budgetOf(node);
  const replica = new Replica({
    ...node,
    store,
    hlc,
    expiry,
    serial: (request, deadlineMs, done) =>
      late.services.data.serial.replica.handle(request, deadlineMs, done),
    nowMs: () => (hlc.isCompared() ? hlc.versionMs() : undefined),
    isReadElsewhere: (namespace, token) => recovery.isReadElsewhere(namespace, token),
    isCopy: () => recovery.isCopy(),
    hasLostKey: (namespace, token) => recovery.hasLostKey(namespace, token),
  });
  const hot = new HotKeys(node);
  const coordinator = new Coordinator({
    ...node,
    hlc,
    expiry,
    replica,
    sketch: hot.history.sketch,
    hints: { keep: (missed, done) => late.services.data.hints.keep(missed, done) },
    serial: () => late.services.data.serial.coordinator,
    storedHead: (dataKey) => storedHead(store, dataKey),
    budget: budget.child(LIMITS.clientQueueBytes),
  });
  const hints = new HintService({
    ...node,
    log: node.log.child('hints'),
    store,
    hlc,
    boot: opened.directory.boot.boot,
    hintBytes: opened.options.hintBytes,
    isHintSpaceSet: opened.options.isHintSpaceSet,
    isDiskFull: (use, bytes) => opened.reserve.refuse(use, bytes) !== undefined,
    isLeaving: () => isLeaving(node),
    fanouts: () => coordinator.context.fanouts,
    reportCorrupt: (copy) => coordinator.reportCorrupt(copy),
  });
  const heal = healerOf(node, coordinator);
  const serial = wireSerial(node, opened, { coordinator, hints, heal, recovery, peerMemory, hot });
  const restore = new RestoreService({
    ...node,
    hlc,
    coordinator,
    hints,
    handover: serial.handover,
    lateUntilMs: new Map(),
    partnerOf: (nodeId, namespace) => late.services.repair.repairs.partnerOf(nodeId, namespace),
  });
  const writeForwarder = new WriteForwarder(node);
  const latency = new LatencyMonitor({ ...node, readiness: opened.readiness });
  return {
    latency,
    budget,
    replica,
    writeForwarder,
    coordinator,
    hot,
    restore,
    hints,
    serial,
    heal,
  };
}

async function storedHead(store: Store, gte: Uint8Array): Promise<Uint8Array | undefined> {
  for await (const { head } of store.scanHeads({ gte, lt: keyAfter(gte), limit: 1 }))
    return head.bytes;
  return undefined;
}

function healerOf(
  { metadata, ownId }: NodeContext,
  coordinator: Coordinator,
): DataServices['heal'] {
  return ({ namespace: id, key }) => {
    const namespace = metadata.current()?.metadata.namespaces.find((one) => one.id === id);
    if (namespace !== undefined)
      coordinator.reportCorrupt({ namespace: namespace.name, key, nodeId: ownId });
  };
}

/** Whether the node is in the last step of leaving, when reads already go to the new owners. */
function isLeaving({ metadata, ownId }: NodeContext): boolean {
  const state = metadata.current()?.metadata;
  const own = state?.members.find(({ nodeId }) => nodeId === ownId);
  return own?.state === 'leaving' && state?.plan?.step === 'read-new';
}

/** Creates the node's byte budget for in-flight requests and registers its metric. */
function budgetOf({ metrics }: NodeContext): ByteBudget {
  const budget = new ByteBudget(LIMITS.nodeQueueBytes);
  metrics.gaugeFrom(
    { name: 'kv_node_queue_bytes', help: 'Bytes of admitted requests still in flight.' },
    () => budget.usedBytes,
  );
  return budget;
}
