import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { storedBytes } from '../../core/ring/bytes-of-ring.js';
import { distanceBetween } from '../../core/ring/token.js';
import type { TombstoneUsage } from '../../core/views/usage-views.js';
import type { KeyCounts, Store } from '../../store/api/access.js';
import type { CleanupProgress } from '../cleanup/cleanup-progress.js';
import { scaled, tombstoneUsage } from '../reports/usage-view.js';
import type { ContextParts } from '../services.js';

interface OwnedDataParts extends ContextParts<'metadata' | 'ownId'> {
  readonly store: Pick<Store, 'counts' | 'tombstones' | 'recordBytes'>;
  readonly progress: Pick<CleanupProgress, 'dropped' | 'unownedShare' | 'searches'>;
}

/** What a node stores, without the unowned ranges and dropped namespaces that it has yet to remove. */
export class OwnedData {
  readonly #parts: OwnedDataParts;
  /** The last view of the plan that has ended, and the searches for unowned ranges until then. */
  #ended: { readonly view: ClusterView; readonly searches: number } | undefined;

  constructor(parts: OwnedDataParts) {
    this.#parts = parts;
    let before = parts.metadata.current();
    parts.metadata.subscribe((view) => {
      const plan = before?.metadata.plan;
      if (before && plan?.step === 'read-new' && view.metadata.plan?.id !== plan.id)
        this.#ended = { view: before, searches: parts.progress.searches };
      before = view;
    });
  }

  of(namespace: number): ReturnType<KeyCounts['of']> {
    const tally = this.#parts.store.counts.of(namespace);
    const share = 1 - this.#unownedShare(namespace);
    return (
      tally && { keys: Math.round(tally.keys * share), bytes: Math.round(tally.bytes * share) }
    );
  }

  tombstonesOf(namespace: number): TombstoneUsage | undefined {
    const tally = this.#parts.store.tombstones.of(namespace);
    return tally && scaled(tombstoneUsage(tally), 1 - this.#unownedShare(namespace));
  }

  loadBytes(): number {
    const { store, progress, metadata } = this.#parts;
    const bytesOf = (namespace: number): number =>
      storedBytes(store.counts.of(namespace) ?? { keys: 0, bytes: 0 });
    let bytes = store.recordBytes();
    for (const { id } of metadata.current()?.metadata.namespaces ?? [])
      bytes -= this.#unownedShare(id) * bytesOf(id);
    for (const namespace of progress.dropped()) bytes -= bytesOf(namespace);
    return Math.max(0, Math.round(bytes));
  }

  /** Between a plan's end and the search for what it left behind, the ring stands in. */
  #unownedShare(id: number): number {
    const { progress } = this.#parts;
    const found = progress.unownedShare(id);
    if (this.#ended?.searches !== progress.searches) this.#ended = undefined;
    const view = this.#ended?.view;
    const namespace = view?.metadata.namespaces.find((one) => one.id === id);
    if (view?.planned === undefined || namespace === undefined) return found;
    const held = this.#tokensIn(view, namespace);
    const kept = held === 0 ? 1 : Math.min(1, this.#tokensIn(view.planned, namespace) / held);
    return 1 - (1 - found) * kept;
  }

  #tokensIn(view: Pick<ClusterView, 'placementOf'>, namespace: Namespace): number {
    const ranges = view.placementOf(namespace).rangesOf(this.#parts.ownId);
    return ranges.reduce((sum, { start, end }) => sum + distanceBetween(start, end), 0);
  }
}
