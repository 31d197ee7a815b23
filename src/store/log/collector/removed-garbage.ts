import type { GarbageOutlook, GroupGarbage, RemovalGroup } from '../../../env/storage.js';
import { namespaceOfKey, REMOVED_BYTES, removedBytesKey, sealU48 } from '../../system-keys.js';
import type { CarriedKeys } from '../carried-keys.js';
import type { FrameOperation } from '../frame.js';
import type { Segment, SegmentTable } from '../segment-table.js';
import type { CollectorState } from './next-work.js';

/** A segment is rewritten for a removal if that has freed this share of it. */
const MIN_SHARE = 0.1;

/** The id under which the total of unowned ranges is stored. No namespace has it. */
const UNOWNED_ID = 0;
/** How many groups that have ended are remembered. */
const ENDED_KEPT = 256;

const NONE: ReadonlyMap<number, number> = new Map();

interface Group {
  readonly bySegment: Map<number, number>;
  bytes: number;
  /** The part of `bySegment` that the entries of the removals take. */
  readonly entries: Map<number, number>;
  freedBytes: number;
  /** Collected, but still on disk for a backup. */
  pinnedBytes: number;
  isCollecting: boolean;
}

/**
 * Tells the garbage that removed ranges have left from the garbage of writers, by group and segment.
 * Nothing but the collector's pace and the progress of a cleanup depends on it, so the log stores
 * only each group's total.
 */
export class RemovedGarbage {
  /** A backup keeps the files of the segments below this number. */
  pinnedBelow = 0;
  /** The garbage of all groups. */
  readonly #bySegment = new Map<number, number>();
  readonly #table: SegmentTable;
  readonly #groups = new Map<RemovalGroup, Group>();
  readonly #ended = new Map<RemovalGroup, GarbageOutlook>();
  /** The groups whose stored total is out of date. */
  readonly #unsaved = new Set<RemovalGroup>();
  #bytes = 0;

  /** Assumes that the stored totals lie in the segments with the most garbage. */
  constructor(table: SegmentTable, carried: Pick<CarriedKeys, 'numbersIn'>) {
    this.#table = table;
    const stored = carried.numbersIn(REMOVED_BYTES);
    if (stored.length === 0) return;
    const segments = [...table.all()].sort((a, b) => a.liveBytes / a.bytes - b.liveBytes / b.bytes);
    for (const { key, number: totalBytes } of stored) {
      const id = namespaceOfKey(key) === UNOWNED_ID ? 'unowned' : namespaceOfKey(key);
      const group = this.#groupOf(id);
      for (const segment of segments) {
        const otherBytes = segment.bytes - segment.liveBytes - this.#bytesIn(segment);
        this.add(id, segment.number, Math.min(otherBytes, totalBytes - group.bytes));
      }
    }
  }

  get bytes(): number {
    return this.#bytes;
  }

  get isCollecting(): boolean {
    return this.#collecting().length > 0;
  }

  has(id: RemovalGroup): boolean {
    return this.#groups.has(id);
  }

  groups(): readonly GroupGarbage[] {
    return [...this.#groups].map(([group, { bytes, isCollecting }]) => ({
      group,
      bytes,
      isCollecting,
    }));
  }

  /**
   * Says how much of a group lies in segments that are worth rewriting. Records not yet removed are
   * assumed to lie where the removed ones did. If none was removed, they are spread evenly.
   */
  outlook(id: RemovalGroup, unremovedBytes: number): GarbageOutlook {
    const group = this.#groups.get(id);
    const ended = group === undefined && unremovedBytes === 0 ? this.#ended.get(id) : undefined;
    if (ended !== undefined) return ended;
    const { bySegment = NONE, entries = NONE, bytes = 0 } = group ?? {};
    const recordBytes = entries.values().reduce((left, one) => left - one, bytes);
    let { pinnedBytes = 0 } = group ?? {};
    let leftBytes = 0;
    let stayingBytes = 0;
    for (const [number, own] of bySegment) {
      const share = recordBytes > 0 ? (own - (entries.get(number) ?? 0)) / recordBytes : 0;
      const moreBytes = share * unremovedBytes;
      const segment = this.#table.get(number);
      if (segment === undefined) continue;
      if (number < this.pinnedBelow) pinnedBytes += own + moreBytes;
      else if (this.#bytesIn(segment) + moreBytes < segment.bytes * MIN_SHARE)
        stayingBytes += own + moreBytes;
      else leftBytes += own + moreBytes;
    }
    const unplacedBytes = recordBytes > 0 ? 0 : unremovedBytes;
    if (this.#bytes + unplacedBytes < this.#table.totals.bytes * MIN_SHARE)
      stayingBytes += unplacedBytes;
    else leftBytes += unplacedBytes;
    return { freedBytes: group?.freedBytes ?? 0, leftBytes, stayingBytes, pinnedBytes };
  }

  /** Counts the entry that a removal has added to a segment. */
  addEntry(id: RemovalGroup, segment: number, bytes: number): void {
    const { entries } = this.#groupOf(id);
    entries.set(segment, (entries.get(segment) ?? 0) + bytes);
    this.add(id, segment, bytes);
  }

  add(id: RemovalGroup, segment: number, bytes: number): void {
    if (bytes <= 0) return;
    const group = this.#groupOf(id);
    group.bySegment.set(segment, (group.bySegment.get(segment) ?? 0) + bytes);
    this.#bySegment.set(segment, (this.#bySegment.get(segment) ?? 0) + bytes);
    group.bytes += bytes;
    this.#bytes += bytes;
    this.#unsaved.add(id);
  }

  /** Lets `nextCleanup` return the group. */
  startCollecting(id: RemovalGroup): void {
    const group = this.#groups.get(id);
    if (group !== undefined) group.isCollecting = true;
  }

  /** Counts what is left of a group as garbage of the writers. */
  forget(id: RemovalGroup): void {
    const group = this.#groups.get(id);
    if (group === undefined) return;
    const { freedBytes, leftBytes, stayingBytes, pinnedBytes } = this.outlook(id, 0);
    for (const [segment, bytes] of group.bySegment)
      this.#bySegment.set(segment, (this.#bySegment.get(segment) ?? 0) - bytes);
    this.#bytes -= group.bytes;
    this.#groups.delete(id);
    this.#unsaved.add(id);
    this.#ended.set(id, {
      freedBytes,
      pinnedBytes,
      leftBytes: 0,
      stayingBytes: stayingBytes + leftBytes,
    });
    const [oldest] = this.#ended.keys();
    if (oldest !== undefined && this.#ended.size > ENDED_KEPT) this.#ended.delete(oldest);
  }

  /** Returns the group to collect next. Small groups go first. */
  nextCleanup(): CollectorState['cleanup'] {
    const [first] = this.#collecting().sort((a, b) => a[1].bytes - b[1].bytes);
    if (first === undefined) return undefined;
    const [group, { bySegment }] = first;
    return { group, wants: (one) => bySegment.has(one.number) && this.isWorthRewriting(one) };
  }

  isWorthRewriting(segment: Segment, minBytes = 0): boolean {
    return this.#bytesIn(segment) >= Math.max(minBytes, segment.bytes * MIN_SHARE);
  }

  /** Call it when a segment has been dropped. */
  collected(segment: number): void {
    this.#bySegment.delete(segment);
    for (const [id, group] of this.#groups) {
      const bytes = group.bySegment.get(segment);
      if (bytes === undefined) continue;
      group.bySegment.delete(segment);
      group.entries.delete(segment);
      group.bytes -= bytes;
      group[segment < this.pinnedBelow ? 'pinnedBytes' : 'freedBytes'] += bytes;
      this.#bytes -= bytes;
      this.#unsaved.add(id);
    }
  }

  /** Adds the totals that have changed to a frame. */
  save(operations: FrameOperation[]): void {
    if (this.#unsaved.size === 0) return;
    for (const id of this.#unsaved) {
      const key = removedBytesKey(id === 'unowned' ? UNOWNED_ID : id);
      const group = this.#groups.get(id);
      if (group === undefined) operations.push({ kind: 'remove-raw', key });
      else operations.push({ kind: 'put-raw', key, value: sealU48(key, group.bytes) });
    }
    this.#unsaved.clear();
  }

  #groupOf(id: RemovalGroup): Group {
    let group = this.#groups.get(id);
    if (group === undefined) {
      group = {
        bySegment: new Map(),
        entries: new Map(),
        bytes: 0,
        freedBytes: 0,
        pinnedBytes: 0,
        isCollecting: false,
      };
      this.#groups.set(id, group);
      this.#ended.delete(id);
    }
    return group;
  }

  #collecting(): [RemovalGroup, Group][] {
    return [...this.#groups].filter(([, { isCollecting }]) => isCollecting);
  }

  #bytesIn({ number }: Segment): number {
    return this.#bySegment.get(number) ?? 0;
  }
}
