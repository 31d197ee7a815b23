import { LIMITS } from '../core/limits.js';
import type { DataKey } from '../core/version/data-key.js';
import type { ByteBudget } from './admission/byte-budget.js';
import { Coordinator } from './coordinator/coordinator.js';
import { HintService, type HintServiceParts } from './hints/hint-service.js';
import type { NodeFoundation } from './node-foundation.js';
import type { Recovery } from './repair/recovery.js';
import { Replica } from './replica/replica-service.js';
import type { HintKeeper } from './services.js';

type DataParts = Omit<
  ConstructorParameters<typeof Coordinator>[0],
  'replica' | 'hints' | 'budget'
> &
  Omit<ConstructorParameters<typeof Replica>[0], 'nowMs' | 'isReadElsewhere'> &
  Omit<HintServiceParts, keyof ReturnType<typeof hintPartsOf>> & {
    /** Knows what this node has lost; it is there before anything is read. */
    readonly recovery: () => Pick<Recovery, 'isReadElsewhere'>;
  };

/** What serves operations on data, as a replica and as a coordinator. */
export interface DataServices {
  readonly replica: Replica;
  readonly coordinator: Coordinator;
  readonly hints: HintService;
  /** Has a copy of this node that cannot be read replaced by what a quorum of the other owners holds. */
  readonly heal: (copy: DataKey) => void;
}

/** Makes the replica, the coordinator and the hints between them; nothing of it runs yet. */
export function wireData(
  foundation: NodeFoundation,
  parts: DataParts,
  budget: ByteBudget,
): DataServices {
  const { hlc } = foundation;
  const nowMs = (): number | undefined => (hlc.isCompared() ? hlc.ownMs() : undefined);
  const isReadElsewhere = (namespace: number, token: number): boolean =>
    parts.recovery().isReadElsewhere(namespace, token);
  const replica = new Replica({ ...parts, nowMs, isReadElsewhere });
  const coordinator: Coordinator = new Coordinator({
    ...parts,
    replica,
    hints: keeperOf(() => hints),
    budget: budget.child(LIMITS.clientQueueBytes),
  });
  const hinting = hintPartsOf(foundation, () => coordinator);
  const hints: HintService = new HintService({
    ...parts,
    ...hinting,
    isLeaving: () => isLeaving(parts),
  });
  return { replica, coordinator, hints, heal: healerOf(parts, coordinator) };
}

/** The coordinator keeps hints, and hints are sent through the coordinator: one of the two is there first. */
function keeperOf(hints: () => HintService): HintKeeper {
  return {
    keep: (missed, done) => {
      hints().keep(missed, done);
    },
  };
}

/** Whether the node goes as soon as nothing holds it any more: reads and writes do without it already. */
function isLeaving({ metadata, ownId }: Pick<DataParts, 'metadata' | 'ownId'>): boolean {
  const state = metadata.current()?.metadata;
  const own = state?.members.find(({ nodeId }) => nodeId === ownId);
  return own?.state === 'leaving' && state?.plan?.step === 'read-new';
}

/** What hints need of this node, and of the coordinator, which they reach replicas by. */
function hintPartsOf(
  { env, directory, disk }: NodeFoundation,
  coordinator: () => Coordinator,
): Pick<HintServiceParts, 'log' | 'boot' | 'isDiskFull' | 'send' | 'reportCorrupt'> {
  return {
    isDiskFull: () => disk.refuse() !== undefined,
    log: env.log.child('hints'),
    boot: directory.boot.boot,
    send: (to, envelope, done) => {
      coordinator().send(to, envelope, done);
    },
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
