import { describe, expect, it } from 'vitest';
import type { KeyBounds } from '../../../../../src/env/storage.js';
import { MemoryDisk } from '../../../../../src/sim/memory-disk.js';
import { SeededRandom } from '../../../../../src/sim/seeded-random.js';
import { drawnSurvivors } from '../../../../../src/sim/survivors.js';
import { compareBytes } from '../../../../../src/stdx/bytes.js';
import { Prng } from '../../../../../src/stdx/prng.js';
import { ItemBuffer } from '../../../../../src/stdx/sort/item-buffer.js';
import { RunMerge } from '../../../../../src/stdx/sort/run-merge.js';
import { KeyRanges } from '../../../../../src/store/log/rebuild/key-ranges.js';
import { CHANGE_FORMAT } from '../../../../../src/store/log/rebuild/sorted-runs.js';
import {
  contentOf,
  countsOf,
  drawBatch,
  keyOf,
  openLog,
  valueOf,
} from '../../../../support/store/log-harness.js';

/** So little that a few changes fill a run. */
const MEMORY_BYTES = 1024;
const PLENTY = 1e9;

/** A closed store after random writes and garbage collection, whose process can be killed. */
class Written {
  readonly disk = new MemoryDisk({ hold: () => this.#step() });
  readonly content = new Map<string, number>();
  /** Index entries from halfway through the writes. */
  readonly outdated = new Map<Uint8Array, Uint8Array | undefined>();
  readonly #chance: SeededRandom;
  #stepsLeft = Infinity;
  #die: () => void = () => undefined;

  private constructor(seed: number) {
    this.#chance = new SeededRandom(seed);
  }

  static async make(seed: number): Promise<Written> {
    const written = new Written(seed);
    const { disk, content, outdated } = written;
    const random = new Prng(seed);
    const storage = await openLog(disk, { hasLog: false });
    for (let i = 0; i < 120; i++) {
      const { operations, apply } = drawBatch(random, 10 * i);
      // Lasting records keep old segments, and with them the removals that must be carried.
      const key = keyOf(`dkept${i}`);
      await storage.write([...operations, { type: 'put', key, value: valueOf(key, i, 400) }]);
      apply(content.set(`dkept${i}`, i));
      if (i === 60)
        for (const held of disk.rawKeys('index', range('', '~')))
          outdated.set(held, disk.rawValue('index', held));
    }
    await storage.close();
    return written;
  }

  /** Opens the store, killing each process after about `steps`. Returns the number of kills. */
  async open(steps: number, lost?: readonly KeyBounds[]): Promise<number> {
    for (let kills = 0; kills < 300; kills++) {
      this.#stepsLeft = 1 + (this.#chance.nextU32() % (2 * steps));
      const died = new Promise<undefined>((resolve) => (this.#die = () => resolve(undefined)));
      // An operator may change the memory between two starts.
      const cacheBytes = MEMORY_BYTES * (1 + (kills % 3));
      const opened = openLog(this.disk, { cacheBytes, lost, isStarted: false });
      const storage = await Promise.race([opened, died]);
      this.#stepsLeft = Infinity;
      await storage?.close();
      if (storage !== undefined) return kills;
      this.disk.crash(drawnSurvivors(this.#chance));
    }
    throw new Error('the rebuild makes no progress');
  }

  async expectWhole(): Promise<void> {
    const storage = await openLog(this.disk, { isStarted: false });
    // Derived keys are not rebuilt from the log, and a delivered hint may come back.
    const isKept = ([name]: [string, number]): boolean =>
      name.startsWith('h') ? this.content.has(name) : !name.startsWith('x');
    const found = [...(await contentOf(storage))].filter(isKept);
    await storage.close();
    expect(new Map(found)).toEqual(new Map([...this.content].filter(isKept)));
    const { counted, recounted } = await countsOf(this.disk);
    expect(counted).toEqual(recounted);
    expect(this.runFiles()).toEqual([]);
  }

  runFiles(): readonly string[] {
    const names = this.disk.logFiles('log').list();
    return names.map(({ name }) => name).filter((name) => name.endsWith('.run'));
  }

  /** Starts a rebuild, and kills it once it has several runs. */
  async killWithRuns(): Promise<void> {
    const died = new Promise<void>((resolve) => (this.#die = resolve));
    this.#stepsLeft = 150;
    await Promise.race([openLog(this.disk, { cacheBytes: MEMORY_BYTES }), died]);
    this.#stepsLeft = Infinity;
    this.disk.crash('kept');
  }

  #step(): Promise<void> | undefined {
    if (--this.#stepsLeft > 0) return undefined;
    this.#die();
    return new Promise(() => undefined);
  }
}

function range(gte: string, lt: string): KeyBounds {
  return { gte: keyOf(gte), lt: keyOf(lt) };
}

describe.each([
  { room: 'plenty of disk space', freeBytes: PLENTY },
  { room: 'room for a few runs', freeBytes: 12 * MEMORY_BYTES },
  { room: 'unknown free space', freeBytes: undefined },
])('with $room', ({ freeBytes }) => {
  it.each([2, 3])(
    'a rebuild finishes although it is killed again and again: seed %i',
    async (seed) => {
      const written = await Written.make(seed);
      written.disk.loseFolder('index');
      written.disk.freeBytes = async () => freeBytes;
      expect(await written.open(80)).toBeGreaterThan(1);
      await written.expectWhole();
    },
  );

  it.each([
    [range('d3', 'd7')],
    [range('d1', 'd5'), range('d4', 'dkept5'), range('p', 'q')],
    [range('dkept9', 'h5')],
    [range('m', 'm5')],
    [{ gte: keyOf('m5'), lt: Uint8Array.of(0xff, 0xff, 0xff) }],
  ])('key ranges that were lost or reverted are restored, despite kills: %#', async (...lost) => {
    const written = await Written.make(lost[0].gte.length + lost.length);
    const { disk, outdated } = written;
    const ranges = new KeyRanges(lost);
    for (const key of disk.rawKeys('index', range('', '~')))
      if (ranges.has(key)) disk.damageRaw('index', key, () => undefined);
    for (const [key, value] of outdated)
      if (ranges.has(key)) disk.damageRaw('index', key, () => value);
    disk.freeBytes = async () => freeBytes;
    await written.open(80, lost);
    await written.expectWhole();
  });
});

it('a damaged run file makes the next start begin again, and loses nothing', async () => {
  const written = await Written.make(5);
  written.disk.loseFolder('index');
  written.disk.freeBytes = async () => PLENTY;
  await written.killWithRuns();
  expect(written.runFiles().length).toBeGreaterThan(2);
  const files = await written.disk.openLog('log');
  await files.write('0.run', 20, Uint8Array.of(1, 2, 3));
  await files.close();

  await expect(openLog(written.disk)).rejects.toThrow(/0\.run .* No data is lost/);
  await written.expectWhole();
});

it('runs sort by key, and keep the log order of equal keys', async () => {
  const random = Prng.named('runs');
  const added: (readonly [Uint8Array, number])[] = [];
  const runs = Array.from({ length: 7 }, (_, run) => {
    const buffer = new ItemBuffer(CHANGE_FORMAT);
    for (let i = 0; i < 300 * run; i++) {
      const key = Uint8Array.from({ length: random.int(6) }, () => [0, 1, 255][random.int(3)]!);
      added.push([key, i % 256]);
      buffer.add(key, Uint8Array.of(i % 256));
    }
    const blocks = buffer.drain(100);
    return async () => blocks.next().value ?? undefined;
  });
  const merge = await RunMerge.open(CHANGE_FORMAT, runs);
  const merged: string[] = [];
  for (let change = merge.first; change !== undefined; change = merge.first) {
    merged.push(`${change.key().toHex()} ${change.value()[0]}`);
    if (!merge.advance()) await merge.load();
  }
  added.sort(([a], [b]) => compareBytes(a, b));
  expect(merged).toEqual(added.map(([key, value]) => `${key.toHex()} ${value}`));
});
