import { LIMITS } from '../../core/limits.js';
import type { DataKey } from '../../core/version/data-key.js';
import type { ByteBudget } from '../admission/byte-budget.js';
import { RestoreService } from '../backup/restore-service.js';
import { Coordinator } from '../coordinator/coordinator.js';
import { HintService, type HintServiceParts } from '../hints/hint-service.js';
import { HotKeys } from '../hot/hot-keys.js';
import type { Recovery } from '../repair/recovery.js';
import { Replica } from '../replica/replica-service.js';
import { WriteForwarder } from '../replica/write-forwarder.js';
import type { HintSink } from '../services.js';
import type { NodeResources } from './node-resources.js';
import { wireSerial, type SerialParts, type SerialServices } from './serial-services.js';

type DataParts = Omit<
  ConstructorParameters<typeof Coordinator>[0],
  'replica' | 'hints' | 'budget'
> &
  Omit<ConstructorParameters<typeof Replica>[0], 'nowMs' | 'isReadElsewhere' | 'hasLostKey'> &
  Omit<HintServiceParts, keyof ReturnType<typeof hintPartsOf>> & {
    /** Tracks the data that this node has lost. Available before the first read. */
    readonly recovery: () => Pick<Recovery, 'isReadElsewhere' | 'hasLostKey'>;
    readonly peerMemory: SerialParts['peerMemory'];
  };

/** The services that handle reads and writes, as replica and as coordinator. */
export interface DataServices {
  readonly replica: Replica;
  readonly writeForwarder: WriteForwarder;
  readonly coordinator: Coordinator;
  readonly hot: HotKeys;
  readonly hints: HintService;
  readonly serial: SerialServices;
  readonly restore: RestoreService;
  /** Replaces a corrupt local record with the one held by a quorum of the other owners. */
  readonly heal: (copy: DataKey) => void;
}

/** Creates the replica, the coordinator and the hint service, without starting them. */
export function wireData(
  resources: NodeResources,
  parts: DataParts,
  budget: ByteBudget,
): DataServices {
  const { hlc } = resources;
  const nowMs = (): number | undefined => (hlc.isCompared() ? hlc.versionMs() : undefined);
  const isReadElsewhere = (namespace: number, token: number): boolean =>
    parts.recovery().isReadElsewhere(namespace, token);
  const replica = new Replica({
    ...parts,
    serial: (request, deadlineMs, done) => {
      serial.replica.handle(request, deadlineMs, done);
    },
    nowMs,
    isReadElsewhere,
    hasLostKey: (namespace, token) => parts.recovery().hasLostKey(namespace, token),
  });
  const hot = new HotKeys(parts);
  const coordinator: Coordinator = new Coordinator({
    ...parts,
    sketch: hot.history.sketch,
    replica,
    hints: lazyHintSink(() => hints),
    serial: () => serial.coordinator,
    budget: budget.child(LIMITS.clientQueueBytes),
  });
  const hinting = hintPartsOf(resources, () => coordinator);
  const hints: HintService = new HintService({
    ...parts,
    ...hinting,
    isLeaving: () => isLeaving(parts),
  });
  const heal = healerOf(parts, coordinator);
  const { peers, peerMemory, recovery } = parts;
  const serial: SerialServices = wireSerial(resources, {
    peers,
    peerMemory,
    recovery,
    hints,
    heal,
    context: coordinator.context,
    execute: coordinator.executeForwarded.bind(coordinator),
  });
  const restore = new RestoreService({ ...parts, coordinator });
  const writeForwarder = new WriteForwarder(parts);
  return { replica, writeForwarder, coordinator, hot, restore, hints, serial, heal };
}

/** Binds the hint service lazily, because it and the coordinator depend on each other. */
function lazyHintSink(hints: () => HintService): HintSink {
  return {
    keep: (missed, done) => {
      hints().keep(missed, done);
    },
  };
}

/** Whether the node is in the last step of leaving, when reads already go to the new owners. */
function isLeaving({ metadata, ownId }: Pick<DataParts, 'metadata' | 'ownId'>): boolean {
  const state = metadata.current()?.metadata;
  const own = state?.members.find(({ nodeId }) => nodeId === ownId);
  return own?.state === 'leaving' && state?.plan?.step === 'read-new';
}

/**
 * Returns the hint service's dependencies, including the coordinator that delivers hints to
 * replicas.
 */
function hintPartsOf(
  { env, directory, disk, hintBytes }: NodeResources,
  coordinator: () => Coordinator,
): Pick<
  HintServiceParts,
  'log' | 'boot' | 'hintBytes' | 'isDiskFull' | 'fanouts' | 'reportCorrupt'
> {
  return {
    hintBytes,
    isDiskFull: (use, bytes) => disk.refuse(use, bytes) !== undefined,
    log: env.log.child('hints'),
    boot: directory.boot.boot,
    fanouts: () => coordinator().context.fanouts,
    reportCorrupt: (copy) => {
      coordinator().reportCorrupt(copy);
    },
  };
}

function healerOf(
  { metadata, ownId: nodeId }: Pick<DataParts, 'metadata' | 'ownId'>,
  coordinator: Coordinator,
): (copy: DataKey) => void {
  return ({ namespace: id, key }) => {
    const namespace = metadata.current()?.metadata.namespaces.find((one) => one.id === id);
    if (namespace !== undefined)
      coordinator.reportCorrupt({ namespace: namespace.name, key, nodeId });
  };
}
