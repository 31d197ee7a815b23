import { isDeepStrictEqual } from 'node:util';
import { describe, expect, it } from 'vitest';
import { MemoryDisk } from '../../../../src/sim/memory-disk.js';
import { SeededRandom } from '../../../../src/sim/seeded-random.js';
import { drawnSurvivors } from '../../../../src/sim/survivors.js';
import { Prng } from '../../../../src/stdx/prng.js';
import type { LogStorage } from '../../../../src/store/log/log-storage.js';
import {
  contentOf,
  countsOf,
  drawBatch,
  INDEX_OPTIONS,
  openLog,
} from '../../../support/store/log-harness.js';
import { turn } from '../../../support/store/store-harness.js';

const BATCHES = 30;

/** A disk whose process dies at a chosen step. */
class MortalDisk {
  readonly disk = new MemoryDisk({ hold: () => this.#step() });
  #die: () => void = () => undefined;
  #left = Infinity;

  dieAfter(steps: number): void {
    this.#left = steps;
  }

  /** Returns true if the work finished before the process died. */
  async lives(work: Promise<unknown>): Promise<boolean> {
    const died = new Promise<boolean>((resolve) => {
      this.#die = () => {
        resolve(false);
      };
    });
    return await Promise.race([work.then(() => true), died]);
  }

  #step(): Promise<void> | undefined {
    this.#left -= 1;
    if (this.#left > 0) return undefined;
    this.#die();
    return new Promise(() => undefined);
  }
}

/**
 * Runs one store through a workload, a crash, crashes during recovery and crashes during a rebuild.
 */
class CrashRun {
  readonly #mortal = new MortalDisk();
  readonly #workload = new Prng(1);
  readonly #chance: SeededRandom;
  readonly #acknowledged = new Map<string, number>();
  /** The content if the batch in flight was written. */
  #inFlight = new Map<string, number>();
  #hasLog = false;
  freedSegments = 0;

  constructor(seed: number) {
    this.#chance = new SeededRandom(seed);
  }

  async writeFormat1(batches: number): Promise<void> {
    const index = await this.#mortal.disk.openStorage('index', INDEX_OPTIONS);
    for (let i = 0; i < batches; i++) {
      const { operations, apply } = drawBatch(this.#workload, 1_000 + 10 * i);
      await index.write(operations, { sync: true });
      apply(this.#acknowledged);
      apply(this.#inFlight);
    }
    await index.close();
  }

  /** Returns whether the workload finished before the crash. */
  async crashAt(step: number): Promise<boolean> {
    const isOver = await this.#crash(step, () => this.#write());
    const content = await this.#recover(step);
    const isKnown = [this.#acknowledged, this.#inFlight].some((one) =>
      isDeepStrictEqual(content, one),
    );
    expect(isKnown, `content after step ${step}`).toBe(true);
    this.#mortal.disk.loseFolder('index');
    // Derived keys are not rebuilt from the log, and a delivered hint may come back.
    const isKept = ([name]: [string, number]): boolean =>
      name.startsWith('h') ? content.has(name) : !name.startsWith('x');
    const rebuilt = [...(await this.#recover(step))].filter(isKept);
    expect(rebuilt, `rebuilt after step ${step}`).toEqual([...content].filter(isKept));
    return isOver;
  }

  async #crash(step: number, work: () => Promise<unknown>): Promise<boolean> {
    this.#mortal.dieAfter(step);
    const isOver = await this.#mortal.lives(work());
    this.#mortal.disk.crash(drawnSurvivors(this.#chance));
    this.#mortal.dieAfter(Infinity);
    return isOver;
  }

  async #open(): Promise<LogStorage> {
    const storage = await openLog(this.#mortal.disk, { hasLog: this.#hasLog });
    this.#hasLog = true;
    return storage;
  }

  async #write(): Promise<void> {
    const storage = await this.#open();
    for (let i = 0; i < BATCHES; i++) {
      const { operations, apply } = drawBatch(this.#workload, 10 * i);
      this.#inFlight = new Map(this.#acknowledged);
      apply(this.#inFlight);
      await storage.write(operations);
      apply(this.#acknowledged);
    }
    await storage.close();
    this.freedSegments = storage.logFigures().freedSegments;
  }

  async #recover(step: number): Promise<Map<string, number>> {
    for (let again = 0; again < 2; again++)
      await this.#crash(1 + (this.#chance.nextU32() % 40), () => this.#open());
    const storage = await this.#open();
    while (!storage.isRebuildable()) await turn();
    const content = await contentOf(storage);
    await storage.close();
    const { counted, recounted } = await countsOf(this.#mortal.disk);
    expect(counted, `live bytes after step ${step}`).toEqual(recounted);
    return content;
  }
}

describe('a crash after each disk operation', () => {
  it.each([
    ['a new store', 0],
    ['a store that migrates from format 1', 40],
  ])('loses and revives nothing in %s, and its log rebuilds the same index', async (_, batches) => {
    for (let step = 1; ; step++) {
      const run = new CrashRun(step);
      await run.writeFormat1(batches);
      if (!(await run.crashAt(step))) continue;
      expect(run.freedSegments, 'the workload rolls and collects segments').toBeGreaterThan(1);
      return;
    }
  });
});
