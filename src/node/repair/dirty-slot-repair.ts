import { KvError } from '../../core/errors.js';
import type { ClusterMetadata, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { MonotonicTime } from '../../core/repair/repair-messages.js';
import { SLOT_COUNT, SLOT_SIZE } from '../../core/ring/token.js';
import { slotNumber, type MarkedSlot } from '../hints/dirty-slots.js';
import type { ContextParts } from '../services.js';
import type { GroupRepairs } from './group-repair.js';
import { callPartner, type RepairPartner } from './repair-partner.js';

/** This node's dirty slots. */
interface MarkedSlots {
  readonly count: number;
  /** Returns dirty slots in order, starting at `number`. */
  from(number: number, limit: number): readonly MarkedSlot[];
  watch(slots: readonly MarkedSlot[]): void;
  clear(slots: readonly MarkedSlot[]): Promise<number>;
}

export interface DirtySlotRepairParts extends ContextParts<
  'ownId' | 'clock' | 'log' | 'metadata' | 'events' | 'tasks'
> {
  readonly repairs: GroupRepairs;
  readonly marks: () => MarkedSlots;
}

/** An outstanding repair request to one owner. `since` is measured on that owner's clock. */
interface PendingRepair {
  readonly owner: NodeId;
  readonly slots: readonly MarkedSlot[];
  readonly since: MonotonicTime;
  /** Monotonic time at which to move on to other slots. */
  readonly untilMs: number;
}

/**
 * Requests repairs for this node's dirty slots and clears them afterwards.
 *
 * This node may not own a slot, so it asks an owner to repair the slot's group. It then polls until
 * that owner completes a repair among all owners that started after the first request, and
 * therefore after the slot became dirty. Only the owner's clock is used. If the owner restarts, the
 * request starts over.
 *
 * A slot dirtied again in the meantime stays dirty. Dirty slots are persisted, so requests resume
 * after this node restarts. Slots of dropped namespaces are cleared without repair.
 */
export class DirtySlotRepair {
  readonly #parts: DirtySlotRepairParts;
  #pending: PendingRepair | undefined;
  /** The slot number at which the next search starts. */
  #turn = 0;
  #hasReported = false;
  #pollMs: number = REPAIR_LIMITS.markCheckMs;

  constructor(parts: DirtySlotRepairParts) {
    this.#parts = parts;
  }

  start(): void {
    this.#parts.tasks.repeat('dirty slots', {
      firstMs: REPAIR_LIMITS.markCheckMs,
      restMs: () => this.#restMs(),
      turn: () => this.#check(),
    });
  }

  #restMs(): number {
    const { markCheckMs, markPollMs } = REPAIR_LIMITS;
    const restMs = Math.min(this.#pollMs, this.#pending ? markPollMs.max : markCheckMs);
    this.#pollMs = 2 * restMs;
    return restMs;
  }

  async #check(): Promise<void> {
    // Only one set of slots can be watched, so do not replace that of an outstanding request.
    if (this.#pending === undefined) await this.#forgetDropped();
    const { count } = this.#parts.marks();
    if (count > 0 && !this.#hasReported)
      this.#emitEvent('warn', `${slots(count)} marked for repair: hints were dropped`);
    this.#hasReported = count > 0;
    try {
      if (count === 0) this.#pending = undefined;
      else if (this.#pending === undefined) this.#pending = await this.#requestRepair();
      else this.#pending = await this.#pollRepair(this.#pending);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      this.#pending = undefined;
      this.#parts.log.debug('could not request a repair from an owner', { error });
    }
  }

  /** Clears the dirty slots of dropped namespaces. A failed write is retried on the next poll. */
  async #forgetDropped(): Promise<void> {
    const { marks, metadata, tasks } = this.#parts;
    let from = 0;
    while (!tasks.isStopping()) {
      const page = marks().from(from, REPAIR_LIMITS.marksAtOnce);
      const [first] = page;
      if (first === undefined) return;
      if (isDropped(metadata.current()?.metadata, first.namespace)) {
        const gone = page.filter(({ namespace }) => namespace === first.namespace);
        marks().watch(gone);
        if ((await marks().clear(gone)) === 0) return;
      } else from = (first.namespace + 1) * SLOT_COUNT;
    }
  }

  /** Requests a repair of the next dirty slots whose owners are all up. */
  async #requestRepair(): Promise<PendingRepair | undefined> {
    const view = this.#parts.metadata.current();
    if (view === undefined) return undefined;
    const { owner, slots: some } = this.#pickNextSlots(view);
    const partner = owner === undefined ? undefined : this.#partnerOf(owner, some);
    if (owner === undefined || partner === undefined) return undefined;
    // Watch before sending: the repair may miss slots dirtied from now on.
    this.#parts.marks().watch(some);
    const runs = some.map(runOf);
    const request = { kind: 'mend', runs, since: undefined } as const;
    const { boot, nowMs } = await callPartner(partner, request, 'mended');
    this.#pollMs = REPAIR_LIMITS.markPollMs.min;
    const untilMs = this.#parts.clock.monotonicMs() + REPAIR_LIMITS.markWaitMs;
    return { owner, slots: some, since: { boot, nowMs }, untilMs };
  }

  async #pollRepair(pending: PendingRepair): Promise<PendingRepair | undefined> {
    const { owner, since, slots: some, untilMs } = pending;
    const partner = this.#partnerOf(owner, some);
    if (partner === undefined || this.#parts.clock.monotonicMs() > untilMs) return undefined;
    const runs = some.map(runOf);
    const { boot, beganMs } = await callPartner(partner, { kind: 'mend', runs, since }, 'mended');
    if (boot !== since.boot) return undefined;
    const isDone = (i: number): boolean => (beganMs[i] ?? -1) > since.nowMs;
    const done = some.filter((_, i) => isDone(i));
    const left = some.filter((_, i) => !isDone(i));
    if (done.length > 0) this.#pollMs = REPAIR_LIMITS.markPollMs.min;
    const cleared = await this.#parts.marks().clear(done);
    const { count } = this.#parts.marks();
    if (cleared > 0)
      this.#emitEvent('info', `${slots(cleared)} repaired; ${count} still marked for repair`);
    return left.length === 0 ? undefined : { ...pending, slots: left };
  }

  #partnerOf(owner: NodeId, [first]: readonly MarkedSlot[]): RepairPartner | undefined {
    return first && this.#parts.repairs.partnerOf(owner, first.namespace);
  }

  /**
   * Picks the next dirty slots that share a namespace and an owner. Skips slots that cannot be
   * repaired now.
   */
  #pickNextSlots(view: ClusterView): {
    readonly owner: NodeId | undefined;
    readonly slots: readonly MarkedSlot[];
  } {
    const page = this.#parts.marks().from(this.#turn, REPAIR_LIMITS.marksAtOnce);
    const found = page.map((slot) => ({ slot, owner: this.#ownerOf(view, slot) }));
    const first = found.findIndex(({ owner }) => owner !== undefined);
    if (first < 0) {
      const last = page.at(-1);
      const isEnd = last === undefined || page.length < REPAIR_LIMITS.marksAtOnce;
      this.#turn = isEnd ? 0 : slotNumber(last) + 1;
      return { owner: undefined, slots: [] };
    }
    const { owner, slot } = found[first]!;
    this.#turn = slotNumber(slot) + 1;
    const same = found.filter(
      (one) => one.owner === owner && one.slot.namespace === slot.namespace,
    );
    return { owner, slots: same.map((one) => one.slot) };
  }

  /**
   * Picks the owner to repair a slot, preferring this node. Returns undefined unless all owners are
   * up.
   */
  #ownerOf(view: ClusterView, { namespace, slot }: MarkedSlot): NodeId | undefined {
    const { ownId, repairs } = this.#parts;
    const found = view.metadata.namespaces.find(({ id }) => id === namespace);
    if (found === undefined) return undefined;
    const owners = view.ownersOf(found, slot * SLOT_SIZE).write;
    if (!owners.every((nodeId) => repairs.isAlive(nodeId))) return undefined;
    return owners.includes(ownId) ? ownId : owners[0];
  }

  #emitEvent(severity: 'info' | 'warn', message: string): void {
    this.#parts.events.emit({ kind: 'repair', severity, message });
  }
}

/**
 * A namespace id is the epoch that created it, so an id above the local epoch is unknown rather
 * than dropped.
 */
function isDropped(metadata: ClusterMetadata | undefined, namespace: number): boolean {
  if (metadata === undefined || namespace > metadata.epoch) return false;
  return metadata.namespaces.every(({ id }) => id !== namespace);
}

function runOf({ slot }: MarkedSlot): { readonly from: number; readonly to: number } {
  return { from: slot, to: slot + 1 };
}

function slots(count: number): string {
  return count === 1 ? '1 slot' : `${count} slots`;
}
