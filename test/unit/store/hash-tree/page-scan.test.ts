import { describe, expect, it } from 'vitest';
import {
  emptyLeaves,
  NO_RECORDS,
  xorAt,
  type LeafHashes,
} from '../../../../src/core/hash-tree/leaf-hashes.js';
import { leafOf, PAGE_LEAVES } from '../../../../src/core/hash-tree/leaf.js';
import type { Hash64 } from '../../../../src/stdx/hash64.js';
import { itemHash, unreadableHash } from '../../../../src/store/hash-tree/item-hash.js';
import { PageScan } from '../../../../src/store/hash-tree/page-scan.js';
import {
  FirstPageWatch,
  PageWatch,
  type LeafChange,
} from '../../../../src/store/hash-tree/page-watch.js';
import { pageIdOfData } from '../../../../src/store/hash-tree/tree-keys.js';
import { copyOf, coordinates, dataKeyOf } from '../../../support/store/store-harness.js';

const KEY = dataKeyOf('a');
const ID = pageIdOfData(KEY);
const PLACE = leafOf(coordinates('a').token) % PAGE_LEAVES;
const OLD = copyOf({ key: 'a', ms: 1 });
const NEW = copyOf({ key: 'a', ms: 2 });

function scanOf(value: Uint8Array): PageScan {
  const scan = new PageScan(new PageWatch(ID));
  scan.add({ key: KEY, head: { bytes: value, length: value.length } });
  return scan;
}

function leavesOf(record: typeof OLD): LeafHashes {
  const leaves = emptyLeaves(PAGE_LEAVES);
  xorAt(leaves, PLACE, itemHash(KEY, record));
  return leaves;
}

/** Without a hash, the change replaces a corrupt record. */
function changeOf(id: number, hash: Hash64 | undefined): LeafChange {
  const isUnreadable = hash === undefined;
  return { dataKey: KEY, id, place: PLACE, hash: hash ?? NO_RECORDS, records: 0, isUnreadable };
}

function change(scan: PageScan): void {
  scan.watch.observe(changeOf(ID, itemHash(KEY, OLD)));
  scan.watch.observe(changeOf(ID, itemHash(KEY, NEW)));
}

describe('a page that is computed while it changes', () => {
  it('combines the scanned records with later changes', () => {
    const scan = scanOf(OLD.encoded);
    expect(scan.result()).toEqual(leavesOf(OLD));
    change(scan);
    expect(scan.result()).toEqual(leavesOf(NEW));
  });

  it('ignores changes to other pages', () => {
    const scan = scanOf(OLD.encoded);
    scan.watch.observe(changeOf(ID + 1, itemHash(KEY, NEW)));
    scan.watch.observe(changeOf(ID + 1, undefined));
    expect(scan.result()).toEqual(leavesOf(OLD));
  });

  it('hashes an unreadable record differently from an absent one, and has no result if its leaf changes', () => {
    const corrupt = OLD.encoded.slice();
    corrupt[3]! ^= 1;
    const scan = scanOf(corrupt);
    expect(scan.isUnreadable(PLACE)).toBe(true);
    const leaves = emptyLeaves(PAGE_LEAVES);
    xorAt(leaves, PLACE, unreadableHash(corrupt));
    expect(scan.result()).toEqual(leaves);
    expect(leaves).not.toEqual(emptyLeaves(PAGE_LEAVES));
    change(scan);
    expect(scan.result()).toBeUndefined();
  });

  it('has no result if a corrupt record was replaced, because the scan may have read it intact', () => {
    const scan = scanOf(OLD.encoded);
    scan.watch.observe(changeOf(ID, undefined));
    scan.watch.observe(changeOf(ID, itemHash(KEY, NEW)));
    expect(scan.result()).toBeUndefined();
  });
});

it('the first page that changes while others are skipped is not skipped', () => {
  const watch = new FirstPageWatch(10);
  watch.observe(changeOf(9, NO_RECORDS));
  expect(watch.first).toBe(Infinity);
  watch.observe(changeOf(30, NO_RECORDS));
  watch.observe(changeOf(12, NO_RECORDS));
  watch.observe(changeOf(20, NO_RECORDS));
  expect(watch.first).toBe(12);
});
