import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { lostForGoodText } from '../../core/repair/recovery-text.js';
import type { RecoveryReport } from '../../core/repair/repair-views.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { slotOf, type Token } from '../../core/ring/token.js';
import type { Clock } from '../../env/clock.js';
import type { EventSink, LivenessService, MetadataService } from '../services.js';
import { writeWithRetry, type BackgroundStore } from '../store/background-store.js';
import { LOSS_KEY } from '../store/system-keys.js';
import type { RepairGroup } from './repair-groups.js';
import type { RepairTimes } from './repair-times.js';

export interface RecoveryParts {
  readonly ownId: NodeId;
  readonly store: Pick<BackgroundStore, 'writeSystem'> & {
    /**
     * Unix time in milliseconds at which data loss was accepted, if recovery was still incomplete
     * at startup.
     */
    lossMs(): number | undefined;
  };
  readonly clock: Clock;
  readonly liveness: Pick<LivenessService, 'stateOf'>;
  /** Supplies namespace names and ownership. */
  readonly metadata: Pick<MetadataService, 'current'>;
  readonly times: Pick<RepairTimes, 'oldest'>;
  readonly events: EventSink;
}

/**
 * Tracks this node's recovery from data loss, across restarts.
 *
 * Accepting a loss clears all repair times. During recovery, only a repair among all owners sets a
 * range's time, so any range with a time has been restored.
 */
export class Recovery {
  readonly #parts: RecoveryParts;
  #lossMs: number | undefined;

  constructor(parts: RecoveryParts) {
    this.#parts = parts;
    this.#lossMs = parts.store.lossMs();
  }

  /** Whether no data was lost, or recovery has finished. */
  isOver(): boolean {
    return this.#lossMs === undefined;
  }

  /** Whether any of these slots lost data and has not been restored yet. */
  hasLost(namespace: number, runs: readonly SlotRun[]): boolean {
    return this.#lossMs !== undefined && this.#parts.times.oldest(namespace, runs) === 0;
  }

  /**
   * Whether a key must be read from its other owners because its slot has not been restored.
   *
   * This node may lack acknowledged writes, and a lost tombstone may have exposed a deleted value.
   * If no other owner is alive, only a single-replica read can succeed, and local data is better
   * than no response.
   */
  isReadElsewhere(namespace: number, token: Token): boolean {
    const { ownId, liveness, metadata } = this.#parts;
    const slot = slotOf(token);
    if (!this.hasLost(namespace, [{ from: slot, to: slot + 1 }])) return false;
    const view = metadata.current();
    const found = view?.metadata.namespaces.find(({ id }) => id === namespace);
    if (view === undefined || found === undefined) return false;
    // Ignore nodes that are only gaining the slot, which may hold none of its data yet.
    const owners = view.ownersOf(found, token).read;
    return owners.some((nodeId) => nodeId !== ownId && liveness.stateOf(nodeId) !== 'down');
  }

  /** Reports recovery progress for the given groups; undefined if no recovery is in progress. */
  report(groups: readonly RepairGroup[]): RecoveryReport | undefined {
    if (this.#lossMs === undefined) return undefined;
    const shared = groups.filter(isShared);
    return {
      forMs: Math.max(0, this.#parts.clock.wallMs() - this.#lossMs),
      ranges: rangesOf(shared),
      back: rangesOf(shared.filter((group) => this.#isBack(group))),
      ...this.#alone(groups),
    };
  }

  /**
   * Durably finishes recovery once every range with another owner is restored.
   * @throws KvError KV_STORE_FAILED, KV_NOT_READY, KV_OVERLOADED
   */
  async settle(groups: readonly RepairGroup[]): Promise<void> {
    const { store, clock, events } = this.#parts;
    const shared = groups.filter(isShared);
    if (this.isOver() || !shared.every((group) => this.#isBack(group))) return;
    await writeWithRetry(store, () => [{ type: 'del', key: LOSS_KEY }], clock);
    this.#lossMs = undefined;
    const forGood = lostForGoodText(this.#alone(groups));
    const message =
      shared.length === 0
        ? 'the data this node lost cannot be recovered: no other node has a replica'
        : `recovered from data loss: ${rangesOf(shared)} of ${rangesOf(shared)} ranges are back in sync on all owners`;
    events.emit({
      kind: 'store',
      severity: forGood === '' ? 'info' : 'warn',
      message: forGood === '' ? message : `${message}; ${forGood}`,
    });
  }

  #alone(groups: readonly RepairGroup[]): Pick<RecoveryReport, 'alone' | 'aloneIn'> {
    const alone = groups.filter((group) => !isShared(group));
    const ids = new Set(alone.map(({ namespace }) => namespace));
    const namespaces = this.#parts.metadata.current()?.metadata.namespaces ?? [];
    const aloneIn = namespaces.filter(({ id }) => ids.has(id)).map(({ name }) => name);
    return { alone: rangesOf(alone), aloneIn };
  }

  #isBack({ namespace, runs }: RepairGroup): boolean {
    return this.#parts.times.oldest(namespace, runs) > 0;
  }
}

/** Only a range with another owner can be restored. */
function isShared({ owners }: RepairGroup): boolean {
  return owners.length > 1;
}

function rangesOf(groups: readonly RepairGroup[]): number {
  return groups.reduce((sum, { ranges }) => sum + ranges, 0);
}
