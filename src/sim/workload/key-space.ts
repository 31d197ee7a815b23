import type { Random } from '../../env/random.js';

/**
 * A key's access pattern.
 * - `register`: one client writes and all clients read, at quorum or above.
 * - `hot`: all clients read and write a few keys, at quorum or above.
 * - `mixed`: any operation at any level, including deletes and TTLs.
 */
type KeyClass = 'register' | 'hot' | 'mixed';

export interface SimKey {
  readonly name: string;
  readonly class: KeyClass;
  /** Position among the keys of its class and writer, from 0. */
  readonly index: number;
  /** A register's only writer. */
  readonly writer: string | undefined;
}

export interface KeySpaceOptions {
  readonly clients: readonly string[];
  readonly registersEach: number;
  readonly hot: number;
  readonly mixed: number;
}

/** The keys of a workload and their access distribution. */
export class KeySpace {
  readonly #registers: readonly SimKey[];
  readonly #hot: readonly SimKey[];
  readonly #mixed: readonly SimKey[];
  readonly #mixedShares: readonly number[];

  constructor({ clients, registersEach, hot, mixed }: KeySpaceOptions) {
    this.#registers = clients.flatMap((writer) =>
      numbered(registersEach, (i) => ({
        name: `${writer}-own-${i}`,
        class: 'register',
        index: i - 1,
        writer,
      })),
    );
    this.#hot = numbered(hot, (i) => ({
      name: `hot-${i}`,
      class: 'hot',
      index: i - 1,
      writer: undefined,
    }));
    this.#mixed = numbered(mixed, (i) => ({
      name: `mixed-${i}`,
      class: 'mixed',
      index: i - 1,
      writer: undefined,
    }));
    this.#mixedShares = zipfShares(mixed);
  }

  all(): readonly SimKey[] {
    return [...this.#registers, ...this.#hot, ...this.#mixed];
  }

  /** Picks registers and hot keys uniformly, and mixed keys from a Zipf distribution. */
  choose(random: Random): SimKey {
    const draw = random.nextFloat();
    if (draw < 0.4) return pick(this.#registers, random);
    if (draw < 0.65) return pick(this.#hot, random);
    return this.#chooseMixed(random);
  }

  /** Picks a key that every client may write. */
  chooseShared(random: Random): SimKey {
    return random.nextFloat() < 0.65 ? pick(this.#hot, random) : this.#chooseMixed(random);
  }

  #chooseMixed(random: Random): SimKey {
    const at = random.nextFloat();
    const index = this.#mixedShares.findIndex((share) => at < share);
    return this.#mixed[index < 0 ? this.#mixed.length - 1 : index]!;
  }
}

/** Cumulative probabilities for `count` items, where item i has weight 1 / i. */
function zipfShares(count: number): readonly number[] {
  const weights = numbered(count, (i) => 1 / i);
  const total = weights.reduce((sum, weight) => sum + weight, 0);
  let sum = 0;
  return weights.map((weight) => (sum += weight) / total);
}

function numbered<T>(count: number, make: (i: number) => T): readonly T[] {
  return Array.from({ length: count }, (_, i) => make(i + 1));
}

/** Picks an item uniformly at random. */
export function pick<T>(items: readonly T[], random: Random): T {
  return items[Math.floor(random.nextFloat() * items.length)]!;
}
