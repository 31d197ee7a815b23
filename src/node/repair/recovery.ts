import { unfinishedByNode } from '../../core/backup/restore-state.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import type { RecoveryReport } from '../../core/repair/repair-views.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { slotOf, type Token } from '../../core/ring/token.js';
import { writeWithRetry } from '../../store/api/access.js';
import { LOSS_KEY } from '../../store/api/format.js';
import { lostForGoodText } from '../../wording/recovery-text.js';
import type { ContextParts, LivenessService, MetadataService } from '../services.js';
import { type RepairGroup, rangesOf } from './repair-groups.js';
import type { RepairStore } from './repair-store.js';
import type { RepairTimes } from './repair-times.js';

export interface RecoveryParts extends ContextParts<'ownId' | 'clock' | 'events'> {
  readonly store: Pick<RepairStore, 'writeSystem' | 'lossMs' | 'droppedFrames'>;
  readonly liveness: Pick<LivenessService, 'stateOf' | 'abstains'>;
  /** Supplies namespace names and ownership. */
  readonly metadata: Pick<MetadataService, 'current'>;
  readonly times: Pick<RepairTimes, 'oldest'>;
}

/**
 * Tracks this node's recovery from data loss, across restarts.
 *
 * Accepting a loss clears all repair times. During recovery, only a repair among all owners sets a
 * range's time, so any range with a time has been restored. A dropped frame names its slots.
 */
export class Recovery {
  readonly #parts: RecoveryParts;
  #lossMs: number | undefined;
  /** How many ranges are restored in every namespace, as last reported. */
  #back = 0;

  constructor(parts: RecoveryParts) {
    this.#parts = parts;
    this.#lossMs = parts.store.lossMs();
  }

  /** Whether no data was lost, or recovery has finished. */
  isOver(): boolean {
    return this.#sinceMs() === undefined;
  }

  /** Whether no more was lost than the last frame of the log. */
  lostOnlyFrames(): boolean {
    return this.#lossMs === undefined;
  }

  /** Whether the node recovers only because its data directory is a copy. */
  isCopy(): boolean {
    return this.lostOnlyFrames() && this.#parts.store.droppedFrames.isCopy;
  }

  /** Whether any of these slots lost data and has not been restored yet. */
  hasLost(namespace: number, runs: readonly SlotRun[]): boolean {
    if (this.#parts.store.droppedFrames.touches(namespace, runs)) return true;
    return this.#lossMs !== undefined && this.#parts.times.oldest(namespace, runs) === 0;
  }

  /** Whether this node may lack an acknowledged write or delete of a key. */
  hasLostKey(namespace: number, token: Token): boolean {
    if (this.isOver()) return false;
    const slot = slotOf(token);
    return this.hasLost(namespace, [{ from: slot, to: slot + 1 }]);
  }

  /**
   * Whether a request that needs only one replica must go to another owner. If none is alive, local
   * data is better than no response. An owner that runs from a copy or an image knows no better.
   */
  isReadElsewhere(namespace: number, token: Token): boolean {
    const { ownId, liveness, metadata } = this.#parts;
    if (!this.hasLostKey(namespace, token)) return false;
    const view = metadata.current();
    const found = view?.metadata.namespaces.find(({ id }) => id === namespace);
    if (view === undefined || found === undefined) return false;
    // Ignore nodes that are only gaining the slot, which may hold none of its data yet.
    const owners = view.ownersOf(found, token).read;
    return owners.some(
      (nodeId) =>
        nodeId !== ownId &&
        liveness.stateOf(nodeId) !== 'down' &&
        liveness.abstains?.(nodeId) !== true,
    );
  }

  /** Reports recovery progress for the given groups; undefined if no recovery is in progress. */
  report(groups: readonly RepairGroup[]): RecoveryReport | undefined {
    const sinceMs = this.#sinceMs();
    if (sinceMs === undefined) return undefined;
    const shared = groups.filter(isShared);
    const left = shared.filter((group) => !this.#isBack(group));
    const partners = new Set(left.flatMap(({ owners }) => owners));
    const ranges = rangesOf(shared);
    // Keep the count from falling: a new namespace has no repair times yet, but has lost nothing.
    this.#back = Math.min(ranges, Math.max(this.#back, ranges - rangesOf(left)));
    return {
      forMs: Math.max(0, this.#parts.clock.wallMs() - sinceMs),
      ranges,
      back: this.#back,
      awaited: [...partners].filter((nodeId) => this.#parts.liveness.stateOf(nodeId) === 'down'),
      ...this.#countUnshared(groups),
      ...(this.#lossMs === undefined && { droppedFrame: true, alone: 0, aloneIn: [] }),
      ...(this.#parts.store.droppedFrames.isCopy && { copied: true }),
    };
  }

  /**
   * Durably finishes recovery once every range with another owner is restored.
   * @throws KvError KV_STORE_FAILED, KV_NOT_READY, KV_OVERLOADED
   */
  async settle(groups: readonly RepairGroup[]): Promise<void> {
    const { ownId, store, clock, liveness, events } = this.#parts;
    // Until it votes again, a node that was rolled back may not know all the ranges that it owns.
    if (this.isOver() || liveness.abstains?.(ownId) === true) return;
    for (const { namespace, runs } of groups.filter((group) => !isShared(group)))
      store.droppedFrames.markCompared(namespace, runs);
    const shared = groups.filter(isShared);
    if (!shared.every((group) => this.#isBack(group))) return;
    const from = store.droppedFrames.isCopy
      ? 'its start from a copy'
      : 'the damaged end of its log';
    await store.droppedFrames.forget();
    if (this.#lossMs === undefined) {
      const message = `recovered from ${from}: all owners are in sync again`;
      const isRestoring = unfinishedByNode(this.#parts.metadata.current()?.metadata) !== undefined;
      if (shared.length > 0 && !isRestoring)
        events.emit({ kind: 'store', severity: 'info', message });
      return;
    }
    await writeWithRetry(store, () => [{ type: 'del', key: LOSS_KEY }], clock);
    this.#lossMs = undefined;
    const forGood = lostForGoodText(this.#countUnshared(groups));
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

  #sinceMs(): number | undefined {
    return this.#lossMs ?? this.#parts.store.droppedFrames.atMs;
  }

  #countUnshared(groups: readonly RepairGroup[]): Pick<RecoveryReport, 'alone' | 'aloneIn'> {
    const alone = groups.filter((group) => !isShared(group));
    const ids = new Set(alone.map(({ namespace }) => namespace));
    const namespaces = this.#parts.metadata.current()?.metadata.namespaces ?? [];
    const aloneIn = userNamespaces(namespaces)
      .filter(({ id }) => ids.has(id))
      .map(({ name }) => name);
    return { alone: rangesOf(alone), aloneIn };
  }

  #isBack({ namespace, runs }: RepairGroup): boolean {
    return !this.hasLost(namespace, runs);
  }
}

/** Only a range with another owner can be restored. */
function isShared({ owners }: RepairGroup): boolean {
  return owners.length > 1;
}
