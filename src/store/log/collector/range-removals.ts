import { namespaceOfData } from '../../../core/version/data-key.js';
import type {
  Discard,
  GarbageOutlook,
  GroupGarbage,
  LogRemovals,
  RemovalGroup,
  RemovedRanges,
  Storage,
} from '../../../env/storage.js';
import { copyBytes } from '../../../stdx/bytes.js';
import { isEmpty } from '../../is-empty.js';
import type { CarriedKeys } from '../carried-keys.js';
import { DroppedNamespaces } from '../dropped-namespaces.js';
import type { FrameOperation } from '../frame.js';
import type { LogLimits } from '../log-limits.js';
import { KeyRanges } from '../rebuild/key-ranges.js';
import { isDataKey } from '../record-keys.js';
import type { RecordLog } from '../record-log.js';
import type { Segment, SegmentTable } from '../segment-table.js';
import { scanOnlyStep, type Pass } from './evacuation.js';
import { RemovedGarbage } from './removed-garbage.js';
import { pagesOf, type SegmentScan } from './segment-pages.js';

interface RangeRemovalsParts {
  readonly index: Storage;
  readonly table: SegmentTable;
  readonly carried: Pick<CarriedKeys, 'numbersIn'>;
  readonly log: Pick<RecordLog, 'end' | 'sealEarly'>;
  readonly limits: LogLimits;
  /** Resolves when the write is durable. */
  readonly write: (operations: readonly FrameOperation[]) => Promise<void>;
  /** Whether the disk is so full that any garbage is worth collecting. */
  readonly isShort: () => boolean;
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
 * What the log knows of ranges that are removed as a whole. `src/store/clear/removal.ts` drives it,
 * and describes the phases.
 */
export class RangeRemovals implements LogRemovals {
  readonly garbage: RemovedGarbage;
  readonly dropped: DroppedNamespaces;
  readonly #parts: RangeRemovalsParts;
  /** By namespace. */
  readonly #announced = new Map<number, Announcement>();
  /** The unowned ranges that were emptied since startup, by namespace. */
  readonly #emptied = new Map<number, EmptyRanges>();
  /** The segment that was active at the last announcement, and those up to it that have had their discards. */
  #doomed = { last: 0, discarded: new Set<number>() };

  constructor(parts: RangeRemovalsParts) {
    this.#parts = parts;
    this.garbage = new RemovedGarbage(parts.table, parts.carried);
    this.dropped = new DroppedNamespaces(parts.carried);
  }

  get isUnderWay(): boolean {
    return this.#announced.size > 0;
  }

  announce({ namespace, ranges }: RemovedRanges, discard: Discard): () => void {
    const announcement = { ranges: new KeyRanges(ranges), discard };
    this.#announced.set(namespace, announcement);
    this.#doomed = { last: this.#parts.log.end.segment, discarded: new Set() };
    this.#parts.onWork();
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
    for (const range of ranges) if (!(await isEmpty(this.#parts.index, range))) return;
    if (group === 'unowned') this.#emptied.set(namespace, { ranges: new KeyRanges(ranges), below });
    else await write([this.dropped.mark(namespace, below)]);
  }

  collect(group: RemovalGroup): void {
    if (this.#isWorthCollecting()) this.garbage.startCollecting(group);
    else this.end(group);
    this.#parts.onWork();
  }

  groups(): readonly GroupGarbage[] {
    return this.garbage.groups();
  }

  outlook(group: RemovalGroup, unremovedBytes: number): GarbageOutlook {
    const outlook = this.garbage.outlook(group, unremovedBytes);
    if (this.#isWorthCollecting(unremovedBytes)) return outlook;
    return { ...outlook, leftBytes: 0, stayingBytes: outlook.stayingBytes + outlook.leftBytes };
  }

  /** Ends a cleanup. What is left of it becomes garbage of the writers. */
  end(group: RemovalGroup): void {
    this.garbage.forget(group);
    if (group === 'unowned') this.#emptied.clear();
  }

  /** Returns the operations for the frame that drops a segment. */
  collected(victim: Segment): readonly FrameOperation[] {
    this.garbage.collected(victim.number);
    // The victim still counts: a frame that is torn may take the marks with it, but not the drop.
    return this.dropped.expire(this.#parts.table.all()[0]!.number);
  }

  /** Whether the segment may hold records that an announced removal has yet to reach. */
  holdsDoomed({ number }: Segment): boolean {
    return this.isUnderWay && number <= this.#doomed.last && !this.#doomed.discarded.has(number);
  }

  /** Has the store remove those records of a segment now, while there is room for their entries. */
  async *discard(scan: SegmentScan, hasRoom: () => boolean): Pass<void> {
    const { discarded } = this.#doomed;
    for await (const { records, bytes } of pagesOf(scan, (key) => this.#isDoomed(key))) {
      const keys = records.map(({ key }) => copyBytes(key));
      for (const namespace of new Set(keys.map(namespaceOfData))) {
        const own = keys.filter((key) => namespaceOfData(key) === namespace);
        await this.#announced.get(namespace)?.discard(own);
      }
      yield scanOnlyStep(bytes);
      if (!hasRoom()) return;
    }
    discarded.add(scan.victim.number);
  }

  /** Whether a removal has dealt with this key in this segment. The live count checks that. */
  isRemoved(key: Uint8Array, segment: number): boolean {
    if (this.dropped.covers(key, segment)) return true;
    if (this.#isDoomed(key) && this.#doomed.discarded.has(segment)) return true;
    if (this.#emptied.size === 0 || !isDataKey(key)) return false;
    const emptied = this.#emptied.get(namespaceOfData(key));
    return emptied !== undefined && segment < emptied.below && emptied.ranges.has(key);
  }

  #isDoomed(key: Uint8Array): boolean {
    if (!this.isUnderWay || !isDataKey(key)) return false;
    return this.#announced.get(namespaceOfData(key))?.ranges.has(key) === true;
  }

  #isWorthCollecting(moreBytes = 0): boolean {
    const { limits, isShort } = this.#parts;
    const minBytes = isShort() ? 0 : MIN_SEGMENTS * limits.segmentBytes.min;
    return this.garbage.isCollecting || this.garbage.bytes + moreBytes >= minBytes;
  }
}
