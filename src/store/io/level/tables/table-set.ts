import { compareBytes } from '../../../../stdx/bytes.js';
import type { FoundEntry } from '../cursor.js';
import type { BloomKey } from './bloom-filter.js';
import { compareKeys } from './check-table.js';
import type { Table } from './table.js';

/** Tables that do not overlap, in key order: a whole level, or one table of level 0. */
export interface Run {
  readonly level: number;
  readonly tables: readonly Table[];
}

/** The tables of a LevelDB at one moment, which LevelDB calls a version. */
export class TableSet {
  /** From the shallowest level to the deepest. */
  readonly runs: readonly Run[];
  /** The size of the largest table below the two top levels. */
  readonly largestBytes: number;

  /** `levels` lists the tables of each level. Sorting is cheap if they are nearly in order. */
  constructor(levels: readonly Table[][]) {
    const [overlapping = [], ...deeper] = levels;
    const runs: Run[] = overlapping.map((table) => ({ level: 0, tables: [table] }));
    for (const [above, tables] of deeper.entries()) {
      tables.sort((a, b) => compareKeys(a.listed.start, b.listed.start));
      if (tables.length > 0) runs.push({ level: above + 1, tables });
    }
    this.runs = runs;
    const lower = levels.slice(2).flat();
    this.largestBytes = lower.reduce((max, { listed }) => Math.max(max, listed.bytes), 0);
  }

  /**
   * Returns the newest entry of a key. It returns a promise only if it must wait for the disk.
   * @throws StoreDamage, KvError KV_STORE_FAILED
   */
  find(bloomKey: BloomKey): ReturnType<Table['find']> {
    return this.#findFrom(0, bloomKey, undefined);
  }

  #findFrom(
    first: number,
    bloomKey: BloomKey,
    newest: FoundEntry | undefined,
  ): ReturnType<Table['find']> {
    for (let next = first; next < this.runs.length; next++) {
      const { level, tables } = this.runs[next]!;
      // A deeper level has only older entries. After a salvage, level 0 has no such order.
      if (newest !== undefined && level > 0) break;
      const table = tables[firstReaching(tables, bloomKey.key)];
      if (table === undefined || compareBytes(bloomKey.key, table.listed.firstKey) < 0) continue;
      const found = table.find(bloomKey);
      if (found instanceof Promise)
        return found.then((later) => this.#findFrom(next + 1, bloomKey, newer(newest, later)));
      newest = newer(newest, found);
    }
    return newest;
  }
}

/** Returns the position of the first table whose last key is at or after `key`. */
export function firstReaching(tables: readonly Table[], key: Uint8Array): number {
  let low = 0;
  let high = tables.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareBytes(tables[middle]!.listed.lastKey, key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

function newer(a: FoundEntry | undefined, b: FoundEntry | undefined): FoundEntry | undefined {
  return a === undefined || (b !== undefined && b.sequence > a.sequence) ? b : a;
}
