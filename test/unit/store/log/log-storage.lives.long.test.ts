import { isDeepStrictEqual } from 'node:util';
import { expect, it } from 'vitest';
import { MemoryDisk } from '../../../../src/sim/memory-disk.js';
import { SeededRandom } from '../../../../src/sim/seeded-random.js';
import { drawnSurvivors } from '../../../../src/sim/survivors.js';
import { Prng } from '../../../../src/stdx/prng.js';
import { contentOf, drawBatch, openLog } from '../../../support/store/log-harness.js';

const SEEDS = 40;
const LIVES = 6;
const BATCHES = 60;
/** A process dies within this many disk steps. */
const MAX_STEPS = 250;

type Content = ReadonlyMap<string, number>;

/**
 * A log storage whose process dies at random steps, by a kill or by a power cut that keeps any part
 * of the unsynced data.
 */
class ManyLives {
  readonly #random: Prng;
  readonly #chance: SeededRandom;
  readonly #disk = new MemoryDisk({ hold: () => this.#step() });
  #stepsLeft = 0;
  #death = Promise.withResolvers<undefined>();
  #hasLog = false;
  #acknowledged: Content = new Map();
  /** The content if the batch in flight was written. */
  #inFlight: Content = new Map();

  constructor(seed: number) {
    this.#random = new Prng(seed);
    this.#chance = new SeededRandom(seed);
  }

  async run(): Promise<void> {
    for (let incarnation = 0; incarnation < LIVES; incarnation++) {
      this.#stepsLeft = 1 + this.#random.int(MAX_STEPS);
      this.#death = Promise.withResolvers();
      await Promise.race([this.#live(1_000 * incarnation), this.#death.promise]);
      this.#disk.crash(this.#random.int(2) === 0 ? 'kept' : drawnSurvivors(this.#chance));
    }
    this.#stepsLeft = Infinity;
    await this.#open();
  }

  async #live(version: number): Promise<void> {
    const storage = await this.#open();
    for (let i = 0; i < BATCHES; i++) {
      const { operations, apply } = drawBatch(this.#random, version + 10 * i);
      const next = new Map(this.#acknowledged);
      apply(next);
      this.#inFlight = next;
      await storage.write(operations);
      this.#acknowledged = next;
    }
    await storage.close();
  }

  async #open(): ReturnType<typeof openLog> {
    const storage = await openLog(this.#disk, { hasLog: this.#hasLog });
    this.#hasLog = true;
    const content = await contentOf(storage);
    // An unacknowledged batch is applied entirely or not at all. Once seen, it stays.
    if (!isDeepStrictEqual(content, this.#inFlight)) expect(content).toEqual(this.#acknowledged);
    this.#acknowledged = content;
    this.#inFlight = content;
    return storage;
  }

  #step(): Promise<void> | undefined {
    this.#stepsLeft -= 1;
    if (this.#stepsLeft > 0) return undefined;
    this.#death.resolve(undefined);
    return new Promise(() => undefined);
  }
}

it('a log storage keeps every acknowledged write through any sequence of kills and power cuts', async () => {
  for (let seed = 1; seed <= SEEDS; seed++) await new ManyLives(seed).run();
});
