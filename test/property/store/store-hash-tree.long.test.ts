import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { leafOf } from '../../../src/core/hash-tree/leaf.js';
import { decodeRecord } from '../../../src/core/version/record-codec.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { Prng } from '../../../src/stdx/prng.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import type { TreeVerdict } from '../../../src/store/hash-tree/tree-verifier.js';
import {
  coordinates,
  dataKeyOf,
  mutation,
  StoreUnderTest,
  turn,
} from '../../support/store/store-harness.js';
import { TreeUnderTest } from '../../support/store/tree-harness.js';

const KEYS = Array.from({ length: 12 }, (_, i) => `k${i}`);
const TOKENS = KEYS.map((name) => coordinates(name).token);
const PAGE_BYTES = 4096;

/**
 * Runs a store and its hash tree under random changes, corruption, reordered disk operations and
 * crashes.
 */
class Run {
  readonly #prng: Prng;
  readonly #under: TreeUnderTest;
  readonly verdicts: TreeVerdict[] = [];
  checks = 0;

  constructor(seed: number, under: TreeUnderTest) {
    this.#prng = new Prng(seed);
    this.#under = under;
  }

  async step(): Promise<void> {
    const { gate, scheduler, unlikely } = this.#under;
    const draw = this.#prng.int(100);
    if (draw < 40) this.#apply();
    else if (draw < 50) this.#swap();
    else if (draw < 54) this.#corruptOne();
    else if (draw < 60) unlikely.choose('grid.early-page', this.#prng.int(8));
    else if (draw < 63) unlikely.choose('grid.forgotten-page', this.#prng.int(4));
    else if (draw < 70) gate.shut(this.#prng.int(2) === 0 ? 'read' : 'sync');
    else if (draw < 88) {
      if (gate.waiting > 0) await gate.release(this.#prng.int(gate.waiting));
    } else if (draw < 92) await gate.open();
    else if (draw < 94) this.#verify();
    else if (draw < 98) await scheduler.advance(this.#prng.int(3_000));
    else await this.#crash();
    if (this.#prng.int(3) === 0) await turn();
  }

  async finish(): Promise<void> {
    await this.#under.gate.open();
    await turn();
    await this.#check();
  }

  #key(): string {
    return KEYS[this.#prng.int(KEYS.length)]!;
  }

  #apply(): void {
    const ms = 1 + this.#prng.int(40);
    const repair = this.#prng.int(3) === 0;
    this.#under.store.apply(mutation({ key: this.#key(), ms, repair }), () => undefined);
  }

  #swap(): void {
    const key = this.#key();
    const by =
      this.#prng.int(3) === 0 ? mutation({ key, ms: 1 + this.#prng.int(40) }).record : undefined;
    const change = { ...coordinates(key), expected: 'any' as const, by };
    this.#under.store.swap(change, () => undefined);
  }

  #corruptOne(): void {
    const key = dataKeyOf(this.#key());
    if (this.#under.disk.valueOf(SHARD_FOLDER, key) === undefined) return;
    // Set the bit instead of flipping it. A second flip would restore the record, which is
    // undetectable.
    this.#under.disk.damage(SHARD_FOLDER, key, (value) => {
      value[12]! |= 0x80;
      return value;
    });
  }

  /** Flips a bit in one stored value of the hash tree. */
  #damage(): void {
    const { disk } = this.#under;
    const keys = disk.keys(SHARD_FOLDER, { gte: utf8Encode('g'), lt: utf8Encode('h') });
    const key = keys[this.#prng.int(keys.length + 1)];
    if (key === undefined) return;
    disk.damage(SHARD_FOLDER, key, (value) => {
      value[this.#prng.int(value.length)]! ^= 1 << this.#prng.int(8);
      return value;
    });
  }

  #verify(): void {
    void this.#under.hashTree.verify().then((verdict) => {
      this.verdicts.push(verdict);
    });
  }

  async #crash(): Promise<void> {
    this.#under.disk.crash(this.#prng.int(2) === 0 ? 'lost' : 'kept');
    await this.#under.gate.open();
    if (this.#prng.int(4) === 0) this.#damage();
    await this.#under.reopen();
    if (this.#prng.int(3) > 0) await this.#check();
  }

  /**
   * Checks that known leaves are correct immediately and that all leaves become known. Skips leaves
   * with corrupt records.
   */
  async #check(): Promise<void> {
    const under = this.#under;
    this.verdicts.push(await under.hashTree.verify());
    let held = await under.held(1, TOKENS);
    // A damaged page is only detected when it is read.
    for (let i = 0; held === undefined && i <= KEYS.length; i++) {
      await under.complete();
      held = await under.held(1, TOKENS);
    }
    assert(held !== undefined, 'every leaf is eventually known');
    const naive = under.naive();
    for (const name of this.#corrupt()) {
      held.delete(name);
      naive.delete(name);
    }
    expect(held).toEqual(naive);
    const verdict = await under.hashTree.verify();
    expect(verdict.unknown).toBe(0);
    this.verdicts.push(verdict);
    this.checks += 1;
  }

  #corrupt(): readonly string[] {
    return KEYS.flatMap((name) => {
      const key = dataKeyOf(name);
      const value = this.#under.disk.valueOf(SHARD_FOLDER, key);
      const isCorrupt = value !== undefined && decodeRecord(key, value) === 'corrupt';
      return isCorrupt ? [`1 ${leafOf(coordinates(name).token)}`] : [];
    });
  }
}

/** Opens a new store, or one that has records but no hash tree. */
async function opened(seed: number, cacheBytes: number): Promise<TreeUnderTest> {
  if (seed % 2 === 0) return await TreeUnderTest.open(cacheBytes);
  const before = await StoreUnderTest.open();
  for (const key of KEYS.slice(0, 8)) await before.apply({ key, ms: 1 });
  return await TreeUnderTest.openOn(before, cacheBytes);
}

it('the hash tree matches the records under any interleaving, corruption and crashes', async () => {
  await fc.assert(
    fc.property(fc.integer(), fc.integer({ min: 3, max: 14 }), async (seed, pages) => {
      const under = await opened(seed, pages * PAGE_BYTES);
      const run = new Run(seed, under);
      for (let i = 0; i < 150; i++) await run.step();
      await run.finish();
      for (const verdict of run.verdicts) expect(verdict.differing).toEqual([]);
      expect(run.checks).toBeGreaterThan(0);
      expect(under.failures).toEqual([]);
    }),
    { numRuns: 60 },
  );
});
