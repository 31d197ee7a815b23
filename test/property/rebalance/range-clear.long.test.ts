import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { SlotRun } from '../../../src/core/repair/slot-map.js';
import { SLOT_SIZE, slotOf } from '../../../src/core/ring/token.js';
import { decodeRecord } from '../../../src/core/version/record-codec.js';
import { Prng } from '../../../src/stdx/prng.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { ClearUnderTest } from '../../support/rebalance/clear-harness.js';
import { keyAt, type PutShape } from '../../support/store/placed-harness.js';
import { indexEntries, wantedEntries } from '../../support/store/index-contents.js';
import { turn } from '../../support/store/store-harness.js';

const SLOTS = 6;
const WHOLE = { from: 0, to: SLOTS };
const PLACES = Array.from({ length: 3 * SLOTS }, (_, i) => ({
  token: Math.floor(i / 3) * SLOT_SIZE + (i % 3) * 2_000,
  name: `k${i}`,
}));
const PAGE_BYTES = 4096;

/**
 * Clears random ranges of a store under writes, corruption, reordered disk operations and crashes.
 */
class Run {
  readonly #prng: Prng;
  readonly #under: ClearUnderTest;
  readonly #rots: boolean;
  /** The records in each slot when its purge watermark was raised. */
  readonly #whole = new Map<number, readonly PutShape[]>();
  #clearing: Promise<unknown> = Promise.resolve();
  #abort = new AbortController();
  isCorrupt = false;
  cutOff = 0;

  constructor(seed: number, under: ClearUnderTest) {
    this.#prng = new Prng(seed);
    this.#under = under;
    this.#rots = this.#prng.int(2) === 0;
  }

  async step(): Promise<void> {
    const { gate, scheduler } = this.#under;
    const draw = this.#prng.int(100);
    if (draw < 42) this.#put();
    else if (draw < 46) this.#corruptOne();
    else if (draw < 50) await this.#lift();
    else if (draw < 60) this.#clear();
    else if (draw < 62) this.#abort.abort();
    else if (draw < 68) gate.shut(this.#prng.int(2) === 0 ? 'read' : 'sync');
    else if (draw < 84) {
      if (gate.waiting > 0) await gate.release(this.#prng.int(gate.waiting));
    } else if (draw < 87) await gate.open();
    else if (draw < 96) await scheduler.advance(this.#prng.int(2_000));
    else await this.#crash();
    if (this.#prng.int(3) === 0) await turn();
  }

  /**
   * Clears some slots completely, then checks that the indexes and hash tree match the remaining
   * records.
   */
  async finish(): Promise<void> {
    const under = this.#under;
    await this.#settle();
    const run = this.#run();
    const others = this.#held().filter(({ token }) => !isWithin(token, run));
    await under.cleared([run]);
    expect(this.#held()).toEqual(others);
    expect(under.store.watermarks.within(1, run)).toEqual([{ ...run, value: 0 }]);
    expect(under.times.oldest(1, [run])).toBe(0);
    if (!this.isCorrupt) expect(indexEntries(under)).toEqual(wantedEntries(under));
    await this.#checkTree(run);
    await under.cleared([WHOLE]);
    await this.#checkTree(WHOLE);
    if (!this.isCorrupt) expect(indexEntries(under)).toEqual([]);
  }

  #run(): SlotRun {
    const from = this.#prng.int(SLOTS);
    return { from, to: from + 1 + this.#prng.int(SLOTS - from) };
  }

  #put(): void {
    const place = PLACES[this.#prng.int(PLACES.length)]!;
    const ms = 1 + this.#prng.int(40);
    const kind = this.#prng.int(3);
    const expiry = kind === 1 ? { expiresAtMs: 50 + this.#prng.int(3) } : {};
    const repair = this.#prng.int(3) === 0;
    void this.#under.put({ ...place, ms, repair, tombstone: kind === 0, ...expiry });
  }

  #corruptOne(): void {
    if (!this.#rots) return;
    const held = this.#held();
    const shape = held[this.#prng.int(held.length + 1)];
    if (shape === undefined) return;
    this.isCorrupt = true;
    this.#under.corrupt(shape);
  }

  /** Marks some slots as repaired. This never overlaps with a clear. */
  async #lift(): Promise<void> {
    await this.#settle();
    const run = this.#run();
    for (let slot = run.from; slot < run.to; slot++)
      this.#whole.set(
        slot,
        this.#held().filter(({ token }) => isWithin(token, { from: slot, to: slot + 1 })),
      );
    await this.#under.store.watermarks.raise(1, [run], { deletedMs: 20 });
    await this.#under.times.note(1, [run], 70);
  }

  #clear(): void {
    this.#abort.abort();
    const abort = new AbortController();
    this.#abort = abort;
    const runs = [this.#run()];
    this.#clearing = this.#clearing
      .then(() => this.#under.clear(runs, { signal: abort.signal }))
      .catch((error: unknown) => {
        expect(error).toMatchObject({ code: 'KV_NOT_READY' });
        this.cutOff += 1;
      });
  }

  async #settle(): Promise<void> {
    await this.#under.gate.open();
    await this.#under.scheduler.settle(this.#clearing, 600_000);
    await turn();
  }

  async #crash(): Promise<void> {
    this.#under.disk.crash(this.#prng.int(2) === 0 ? 'lost' : 'kept');
    await this.#under.gate.open();
    this.#clearing = Promise.resolve();
    await this.#under.reopen();
    for (const [slot, whole] of this.#whole) {
      const [watermark] = this.#under.store.watermarks.within(1, { from: slot, to: slot + 1 });
      if (watermark?.value === 0) this.#whole.delete(slot);
      else expect(this.#held()).toEqual(expect.arrayContaining([...whole]));
    }
  }

  /** Returns the keys that have a record on disk. */
  #held(): readonly PutShape[] {
    const { disk } = this.#under;
    return PLACES.filter((place) => disk.valueOf(SHARD_FOLDER, keyAt(place)) !== undefined);
  }

  async #checkTree(empty: SlotRun): Promise<void> {
    const { hashTree } = this.#under;
    await this.#under.complete();
    expect(await hashTree.root(1, [empty])).toEqual({ hi: 0, lo: 0 });
    const verdict = await hashTree.verify();
    // Exactly the leaves with corrupt records are unreadable.
    const unreadable = this.#corruptSlots().size;
    expect(verdict).toMatchObject({ differing: [], unreadable, unknown: 0 });
  }

  #corruptSlots(): ReadonlySet<number> {
    const { disk } = this.#under;
    const corrupt = this.#held().filter((place) => {
      const key = keyAt(place);
      const value = disk.valueOf(SHARD_FOLDER, key);
      return value !== undefined && decodeRecord(key, value) === 'corrupt';
    });
    return new Set(corrupt.map(({ token }) => slotOf(token)));
  }
}

function isWithin(token: number, { from, to }: SlotRun): boolean {
  return token >= from * SLOT_SIZE && token < to * SLOT_SIZE;
}

it('a cleared range leaves no trace and no watermark outlives its records, despite corruption and crashes', async () => {
  let cutOff = 0;
  await fc.assert(
    fc.property(fc.integer(), fc.integer({ min: 3, max: 14 }), async (seed, pages) => {
      const under = await ClearUnderTest.open(pages * PAGE_BYTES);
      const run = new Run(seed, under);
      for (let i = 0; i < 120; i++) await run.step();
      await run.finish();
      expect(under.failures).toEqual([]);
      cutOff += run.cutOff;
    }),
    {
      numRuns: 60,
      examples: [
        // A record is corrupted twice, and its page is rebuilt in between.
        [-1317229151, 3],
        // A tombstone arrives while the tombstone index is being cleared.
        [258469784, 3],
      ],
    },
  );
  expect(cutOff).toBeGreaterThan(0);
});
