import { describe, expect, it, vi } from 'vitest';
import { leafOf } from '../../../../../src/core/hash-tree/leaf.js';
import { StoreDamage } from '../../../../../src/env/store-damage.js';
import { pageIdOf } from '../../../../../src/node/store/hash-tree/tree-keys.js';
import { MemoryStorage } from '../../../../../src/sim/memory-storage.js';
import { equalBytes } from '../../../../../src/stdx/bytes.js';
import { coordinates, dataKeyOf, StoreUnderTest } from '../../../../support/store/store-harness.js';
import { TreeUnderTest } from '../../../../support/store/tree-harness.js';

const KEYS = Array.from({ length: 10 }, (_, i) => `k${i}`);
const TOKENS = KEYS.map((key) => coordinates(key).token);
/** The unreadable key. No other key shares its page. */
const DAMAGED = 'k3';
const OTHERS = TOKENS.filter((token) => token !== coordinates(DAMAGED).token);

let under: TreeUnderTest;

/** Makes every scan fail at the damaged key. */
function damage(): void {
  const read: MemoryStorage['iterate'] = Reflect.get(MemoryStorage.prototype, 'iterate');
  vi.spyOn(MemoryStorage.prototype, 'iterate').mockImplementation(async function* (
    this: MemoryStorage,
    range,
  ) {
    for await (const entry of read.call(this, range)) {
      if (equalBytes(entry.key, dataKeyOf(DAMAGED))) throw new StoreDamage('a bad block');
      yield entry;
    }
  });
}

async function expectOthersKnown(): Promise<void> {
  // Empty pages just before the damage fail in the same way, and each adds a backoff.
  await under.scheduler.advance(3_600_000);
  expect((await under.held(1, OTHERS))?.size).toBe(OTHERS.length);
  expect(await under.leafOf(coordinates(DAMAGED).token)).toBeUndefined();
}

async function expectAllKnownOnceHealed(): Promise<void> {
  vi.restoreAllMocks();
  await under.complete();
  expect(await under.held(1, TOKENS)).toEqual(under.naive());
}

describe('a page whose records cannot be read', () => {
  it('does not block recomputing other pages', async () => {
    under = await TreeUnderTest.open();
    for (const key of KEYS) await under.apply({ key, ms: 1 });
    damage();
    const lost = [coordinates(DAMAGED).token, ...OTHERS].map(leafOf);
    under.hashTree.recompute(lost.map((leaf) => pageIdOf(1, leaf)));
    await expectOthersKnown();
    await expectAllKnownOnceHealed();
  });

  it('does not block building other pages, even after a crash', async () => {
    const before = await StoreUnderTest.open();
    for (const key of KEYS) await before.apply({ key, ms: 1 });
    damage();
    under = await TreeUnderTest.openOn(before);
    await expectOthersKnown();
    await under.crash();
    await expectOthersKnown();
    await expectAllKnownOnceHealed();
  });
});
