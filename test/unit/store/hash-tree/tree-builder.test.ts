import { describe, expect, it } from 'vitest';
import { leafOf } from '../../../../src/core/hash-tree/leaf.js';
import { pageIdOf } from '../../../../src/store/hash-tree/tree-keys.js';
import { BadBlockDisk } from '../../../support/store/bad-block-disk.js';
import { coordinates, dataKeyOf, StoreUnderTest } from '../../../support/store/store-harness.js';
import { TreeUnderTest } from '../../../support/store/tree-harness.js';

const KEYS = Array.from({ length: 10 }, (_, i) => `k${i}`);
const TOKENS = KEYS.map((key) => coordinates(key).token);
/** The unreadable key. No other key shares its page. */
const DAMAGED = 'k3';
const OTHERS = TOKENS.filter((token) => token !== coordinates(DAMAGED).token);

let under: TreeUnderTest;
let disk: BadBlockDisk;

/** Opens a store whose disk can fail scans, and writes all keys. */
async function filled<T extends StoreUnderTest>(store: T): Promise<T> {
  store.disk = disk = new BadBlockDisk();
  await store.reopen();
  await store.ruleOutRebuild();
  for (const key of KEYS) await store.apply({ key, ms: 1 });
  return store;
}

async function expectOthersKnown(): Promise<void> {
  // Empty pages just before the damage fail in the same way, and each adds a backoff.
  await under.scheduler.advance(3_600_000);
  expect((await under.held(1, OTHERS))?.size).toBe(OTHERS.length);
  expect(await under.leafOf(coordinates(DAMAGED).token)).toBeUndefined();
}

async function expectAllKnownOnceHealed(): Promise<void> {
  disk.badKey = undefined;
  await under.complete();
  expect(await under.held(1, TOKENS)).toEqual(under.naive());
}

describe('a page whose records cannot be read', () => {
  it('does not block recomputing other pages', async () => {
    under = await filled(new TreeUnderTest());
    disk.badKey = dataKeyOf(DAMAGED);
    const lost = [coordinates(DAMAGED).token, ...OTHERS].map(leafOf);
    under.hashTree.recompute(lost.map((leaf) => pageIdOf(1, leaf)));
    await expectOthersKnown();
    await expectAllKnownOnceHealed();
  });

  it('does not block building other pages, even after a crash', async () => {
    const before = await filled(new StoreUnderTest());
    disk.badKey = dataKeyOf(DAMAGED);
    under = await TreeUnderTest.openOn(before);
    await expectOthersKnown();
    await under.crash();
    await expectOthersKnown();
    await expectAllKnownOnceHealed();
  });
});
