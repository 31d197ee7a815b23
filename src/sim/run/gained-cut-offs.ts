import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { SlotMap, type ValuedRun } from '../../core/repair/slot-map.js';
import { slotOf } from '../../core/ring/token.js';
import { decodeDataKey } from '../../core/version/data-key.js';
import { byteText } from '../../stdx/byte-text.js';
import type { SimMachine } from '../sim-machine.js';
import { watermarkOnDisk } from './watermark-on-disk.js';

/** Finds new owners that serve a purged key without having received its watermark. */
export class GainedCutOffs {
  readonly #purged = new Map<string, Uint8Array>();
  /** By machine and namespace. A corrupt record may reset a watermark that did arrive. */
  readonly #highest = new Map<string, SlotMap>();
  #epoch = 0;

  notePurged(dataKey: Uint8Array): void {
    this.#purged.set(byteText(dataKey), dataKey);
  }

  noteWritten(machine: string, namespace: number, runs: readonly ValuedRun[]): void {
    const highest = this.#highestOf(machine, namespace);
    for (const run of runs) highest.raise(run, run.value);
  }

  /** Returns such an owner and its key, when reads first go to the new owners. */
  findMissing(
    view: ClusterView,
    machines: readonly SimMachine[],
  ): { readonly name: string; readonly dataKey: Uint8Array } | undefined {
    const { epoch, plan, namespaces } = view.metadata;
    if (plan?.step !== 'read-new' || plan.stepEpoch !== epoch || epoch <= this.#epoch)
      return undefined;
    this.#epoch = epoch;
    const machinesOf = (nodeIds: readonly NodeId[]): readonly SimMachine[] => {
      const members = nodeIds.flatMap((nodeId) => memberOf(view.metadata, nodeId) ?? []);
      return machines.filter(({ name }) =>
        members.some((one) => one.name === name && one.isForgotten !== true),
      );
    };
    for (const dataKey of this.#purged.values()) {
      const { namespace: id, token } = decodeDataKey(dataKey);
      const namespace = namespaces.find((one) => one.id === id);
      if (namespace === undefined) continue;
      const { old, next } = view.ownersOf(namespace, token);
      const held = machinesOf(old).map(({ disk }) => watermarkOnDisk(disk, dataKey));
      const lacking = machinesOf(next.filter((nodeId) => !old.includes(nodeId))).find(
        ({ name }) =>
          held.length > 0 && this.#highestOf(name, id).at(slotOf(token)) < Math.min(...held),
      );
      if (lacking !== undefined) return { name: lacking.name, dataKey };
    }
    return undefined;
  }

  #highestOf(machine: string, namespace: number): SlotMap {
    return this.#highest.getOrInsertComputed(`${machine} ${namespace}`, () => new SlotMap());
  }
}
