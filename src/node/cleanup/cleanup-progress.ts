import { DATA_KEY_HEADER } from '../../core/version/data-key.js';
import { RECORD_OVERHEAD } from '../../core/version/record-codec.js';
import type { GarbageOutlook, LogRemovals, RemovalGroup } from '../../env/storage.js';
import type { RemovalPhase, Store } from '../../store/api/access.js';
import type { Leftovers } from './find-unowned-ranges.js';

/** A cleanup and what it has done: that of one dropped namespace, or of all unowned ranges. */
export interface CleanupWork extends GarbageOutlook {
  readonly group: RemovalGroup;
  /** The name of the dropped namespace, if the node has seen it since startup. */
  readonly name: string | undefined;
  readonly phase: RemovalPhase;
  readonly removedRecords: number;
  /** An estimate. */
  readonly leftRecords: number;
  /** The part of `leftBytes` that the log already counts as garbage. */
  readonly garbageBytes: number;
}

interface CleanupProgressParts {
  readonly store: Pick<Store, 'counts' | 'engine' | 'recordBytes'>;
}

interface Started {
  name: string | undefined;
  phase: RemovalPhase;
  removedRecords: number;
}

/** What a search has found in a namespace, and how many records were removed since. */
interface Unowned {
  readonly records: number;
  readonly keys: number;
  removedRecords: number;
}

/** Counts what a node's cleanups have done and have yet to do. It decides nothing. */
export class CleanupProgress {
  readonly #parts: CleanupProgressParts;
  readonly #started = new Map<RemovalGroup, Started>();
  readonly #ended: CleanupWork[] = [];
  /** By namespace. */
  readonly #unowned = new Map<number, Unowned>();
  #searches = 0;

  constructor(parts: CleanupProgressParts) {
    this.#parts = parts;
  }

  /** How often the node has finished looking for unowned ranges. */
  get searches(): number {
    return this.#searches;
  }

  /** The cleanups that have not ended. */
  work(): readonly CleanupWork[] {
    this.#follow();
    return [...this.#started].map(([group, started]) => this.#workOf(group, started));
  }

  /** Returns the cleanups that have ended since the last call. */
  takeEnded(): readonly CleanupWork[] {
    this.#follow();
    return this.#ended.splice(0);
  }

  /** Returns the part of a namespace's stored keys that finished plans have left on this node. */
  unownedShare(namespace: number): number {
    const unowned = this.#unowned.get(namespace);
    const keys = this.#parts.store.counts.of(namespace)?.keys ?? 0;
    if (unowned === undefined || keys === 0) return 0;
    return Math.min(1, (unowned.keys * leftShareOf(unowned)) / keys);
  }

  /** The dropped namespaces that may still have records. */
  dropped(): readonly number[] {
    return [...this.#started].flatMap(([group, { phase }]) =>
      group === 'unowned' || phase === 'collecting' ? [] : group,
    );
  }

  /** The keys of dropped namespaces that are still to be removed. */
  droppedKeys(): number {
    return this.dropped().reduce((sum, namespace) => sum + this.#left(namespace).records, 0);
  }

  /** Replaces what is known of unowned ranges. */
  foundUnowned(found: readonly Leftovers[]): void {
    this.#searches += 1;
    this.#follow();
    this.#unowned.clear();
    for (const { namespace, records, keys } of found) {
      this.#unowned.set(namespace, { records, keys, removedRecords: 0 });
      this.#start('unowned').phase = 'waiting';
    }
  }

  /** Call it when a namespace has no unowned records left. */
  clearedUnowned(namespace: number): void {
    this.#unowned.delete(namespace);
  }

  foundDropped(namespace: number, name: string | undefined): void {
    this.#follow();
    this.#unowned.delete(namespace);
    const started = this.#start(namespace);
    started.name ??= name;
    started.phase = 'waiting';
  }

  /** A removal that has found neither records nor garbage is no cleanup. */
  entered(group: RemovalGroup, phase: RemovalPhase): void {
    this.#follow();
    const started = this.#started.get(group);
    if (started !== undefined) started.phase = phase;
  }

  removed(group: RemovalGroup, namespace: number, records: number): void {
    this.#start(group).removedRecords += records;
    const unowned = this.#unowned.get(namespace);
    if (unowned !== undefined) unowned.removedRecords += records;
  }

  #start(group: RemovalGroup): Started {
    const fresh = (): Started => ({ name: undefined, phase: 'waiting', removedRecords: 0 });
    return this.#started.getOrInsertComputed(group, fresh);
  }

  /** Garbage from before a restart begins a cleanup, and one ends when the log has none left to collect. */
  #follow(): void {
    const withGarbage = new Set(this.#log.groups().map(({ group }) => group));
    for (const group of withGarbage) this.#start(group);
    for (const [group, started] of this.#started) {
      // A plan may take back all unowned ranges before their turn.
      const isVoid = group === 'unowned' && started.phase === 'waiting' && this.#unowned.size === 0;
      if (withGarbage.has(group) || (started.phase !== 'collecting' && !isVoid)) continue;
      if (!isVoid) this.#ended.push(this.#workOf(group, started));
      this.#started.delete(group);
    }
  }

  get #log(): LogRemovals {
    return this.#parts.store.engine.logUpkeep().removals();
  }

  #workOf(group: RemovalGroup, started: Started): CleanupWork {
    const left = this.#left(group);
    const { freedBytes, leftBytes, stayingBytes, pinnedBytes } = this.#log.outlook(
      group,
      left.bytes,
    );
    return {
      group,
      leftRecords: Math.round(left.records),
      freedBytes,
      leftBytes: Math.round(leftBytes),
      stayingBytes: Math.round(stayingBytes),
      pinnedBytes: Math.round(pinnedBytes),
      garbageBytes: Math.max(0, Math.round(leftBytes - left.bytes)),
      ...started,
    };
  }

  /** Estimates the records that a cleanup has yet to remove, and their bytes in the log. */
  #left(group: RemovalGroup): { readonly records: number; readonly bytes: number } {
    const { store } = this.#parts;
    const logShare = store.engine.logFigures().neededBytes / Math.max(1, store.recordBytes());
    const left = { records: 0, bytes: 0 };
    for (const namespace of group === 'unowned' ? this.#unowned.keys() : [group]) {
      const unowned = this.#unowned.get(namespace);
      const { keys = 0, bytes = 0 } = store.counts.of(namespace) ?? {};
      const records = unowned === undefined ? keys : unowned.records * leftShareOf(unowned);
      const ownBytes = unowned === undefined ? bytes : bytes * this.unownedShare(namespace);
      left.records += records;
      left.bytes += logShare * (ownBytes + records * (DATA_KEY_HEADER + RECORD_OVERHEAD.plain));
    }
    return left;
  }
}

function leftShareOf({ records, removedRecords }: Unowned): number {
  return Math.max(0, 1 - removedRecords / Math.max(1, records));
}
