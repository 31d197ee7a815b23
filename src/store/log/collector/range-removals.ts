import { namespaceOfData } from '../../../core/version/data-key.js';
import {
  UNOWNED_GROUP,
  type Discard,
  type GroupGarbage,
  type KeyBounds,
  type LogRemovals,
  type RemovedRanges,
  type Storage,
} from '../../../env/storage.js';
import type { CarriedKeys } from '../carried-keys.js';
import { DroppedNamespaces } from '../dropped-namespaces.js';
import type { FrameOperation } from '../frame.js';
import type { LogLimits } from '../log-limits.js';
import { KeyRanges } from '../rebuild/key-ranges.js';
import { isDataKey } from '../record-keys.js';
import type { RecordLog } from '../record-log.js';
import { RemovedGarbage } from './removed-garbage.js';
import type { Segment, SegmentTable } from '../segment-table.js';

interface RangeRemovalsParts {
  readonly index: Storage;
  readonly table: SegmentTable;
  readonly carried: Pick<CarriedKeys, 'numbersIn'>;
  readonly log: Pick<RecordLog, 'end' | 'sealEarly'>;
  readonly limits: LogLimits;
  /** Resolves when the write is durable. */
  readonly write: (operations: readonly FrameOperation[]) => Promise<void>;
  /** Called when there may be garbage to collect. */
  readonly onWork: () => void;
}

interface Announcement {
  readonly ranges: KeyRanges;
  readonly discard: Discard;
}

/** Ranges that have no live record in the segments below a number. */
interface EmptyRanges {
  readonly ranges: KeyRanges;
  readonly below: number;
}

/** Less garbage than this many of the smallest segments waits for the garbage of the writers. */
const MIN_SEGMENTS = 4;

/**
 * What the log knows of ranges that are removed as a whole (docs/internals/adr/0047-ranges-are-removed-in-bulk.md).
 *
 * 1. While a removal is announced, the collector discards its records instead of copying them.
 * 2. The frames that remove them count their bytes as the removal's garbage, which slows no writer.
 * 3. Once the ranges are empty, the collector needs no lookups to see that these records are dead.
 * 4. When no removal is under way, it collects that garbage at the clients' pace.
 */
export class RangeRemovals implements LogRemovals {
  readonly garbage: RemovedGarbage;
  readonly dropped: DroppedNamespaces;
  readonly #parts: RangeRemovalsParts;
  /** By namespace. */
  readonly #announced = new Map<number, Announcement>();
  /** The unowned ranges that were emptied since startup, by namespace. */
  readonly #emptied = new Map<number, EmptyRanges>();

  constructor(parts: RangeRemovalsParts) {
    this.#parts = parts;
    this.garbage = new RemovedGarbage(parts.table, parts.carried);
    this.dropped = new DroppedNamespaces(parts.carried);
  }

  announce({ namespace, ranges }: RemovedRanges, discard: Discard): () => void {
    const announcement = { ranges: new KeyRanges(ranges), discard };
    this.#announced.set(namespace, announcement);
    return () => {
      if (this.#announced.get(namespace) === announcement) this.#announced.delete(namespace);
      this.#parts.onWork();
    };
  }

  async finish({ group, namespace, ranges }: RemovedRanges): Promise<void> {
    const { log, table, limits, write } = this.#parts;
    if (!this.garbage.has(group) || !this.#isWorthCollecting()) return;
    if (this.garbage.isWorthRewriting(table.at(log.end.segment), limits.moveBytes)) {
      await log.sealEarly();
      await write([]);
    }
    // The index has every frame of the earlier segments, and records only move to later ones.
    const below = log.end.segment;
    for (const range of ranges) if (!(await this.#isEmpty(range))) return;
    if (group === UNOWNED_GROUP)
      this.#emptied.set(namespace, { ranges: new KeyRanges(ranges), below });
    else await write([this.dropped.mark(namespace, below)]);
  }

  collect(group: number): void {
    if (this.#isWorthCollecting()) this.garbage.startCollecting(group);
    else this.garbage.forget(group);
    this.#parts.onWork();
  }

  groups(): readonly GroupGarbage[] {
    return this.garbage.groups();
  }

  liveBytesBeside(group: number): number {
    return this.garbage.liveBytesBeside(group);
  }

  /** Returns the next segment to collect for a finished removal. */
  nextVictim(isEligible: (segment: Segment) => boolean): Segment | undefined {
    const active = this.#parts.log.end.segment;
    const victim =
      this.#announced.size > 0
        ? undefined
        : this.garbage.next((segment) => segment.number < active && isEligible(segment));
    if (!this.garbage.has(UNOWNED_GROUP)) this.#emptied.clear();
    return victim;
  }

  /** Returns the operations for the frame that drops a segment. */
  collected(victim: Segment): readonly FrameOperation[] {
    this.garbage.collected(victim.number);
    // The victim still counts: a frame that is torn may take the marks with it, but not the drop.
    return this.dropped.expire(this.#parts.table.all()[0]!.number);
  }

  /** Whether an announced removal covers the key. */
  isDoomed(key: Uint8Array): boolean {
    if (this.#announced.size === 0 || !isDataKey(key)) return false;
    return this.#announced.get(namespaceOfData(key))?.ranges.has(key) === true;
  }

  /** Asks the removals that cover these keys to remove them now. */
  async discard(keys: readonly Uint8Array[]): Promise<void> {
    for (const namespace of new Set(keys.map(namespaceOfData))) {
      const own = keys.filter((key) => namespaceOfData(key) === namespace);
      await this.#announced.get(namespace)?.discard(own);
    }
  }

  /** Whether a finished removal covers this key in this segment. */
  isRemoved(key: Uint8Array, segment: number): boolean {
    if (this.dropped.covers(key, segment)) return true;
    if (this.#emptied.size === 0 || !isDataKey(key)) return false;
    const emptied = this.#emptied.get(namespaceOfData(key));
    return emptied !== undefined && segment < emptied.below && emptied.ranges.has(key);
  }

  #isWorthCollecting(): boolean {
    const minBytes = MIN_SEGMENTS * this.#parts.limits.segmentBytes.min;
    return this.garbage.isCollecting || this.garbage.bytes >= minBytes;
  }

  async #isEmpty({ gte, lt }: KeyBounds): Promise<boolean> {
    for await (const { key } of this.#parts.index.iterate({ gte, lt, limit: 1 }))
      return key.length === 0;
    return true;
  }
}
