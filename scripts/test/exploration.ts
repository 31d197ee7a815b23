import { Prng } from '../../src/stdx/prng.js';

/** One command with inputs that no earlier round had. */
export interface Round {
  readonly kind: Kind;
  /** A line for the shell, which also repeats the round. */
  readonly command: string;
}

/** The share of the time that each kind of round gets. */
const WEIGHTS = { seeds: 3, properties: 1, 'crash points': 1 };
type Kind = keyof typeof WEIGHTS;
const KINDS = Object.keys(WEIGHTS) as readonly Kind[];

/** A process compiles during its first seed, so a round runs several. */
const SEEDS_OF_A_ROUND = 4;
const FILES_OF_A_ROUND = 12;
const MAX_SEED = 100_000_000;

const WORKLOADS = [
  '--minutes 5',
  '--minutes 3 --hot-keys',
  '--minutes 2 --mode serial',
  '--minutes 2 --mode siblings',
  '--minutes 1 --mode bank',
  '--minutes 1 --mode redis --clients 3',
];
const SHAPES = ['--nodes 5', '--nodes 5 --routers 2', '--nodes 5 --heal', '--nodes 6 --dcs 2'];
const OPTIONS = ['--ring-changes', '--feed', '--compression', '--churn'];

/** Draws the rounds of `npm run explore`, and divides the time between their kinds. */
export class Exploration {
  readonly #random: Prng;
  readonly #propertyFiles: readonly string[];
  readonly #spentMs = { seeds: 0, properties: 0, 'crash points': 0 };
  #filesLeft: string[] = [];

  constructor(seed: number, propertyFiles: readonly string[]) {
    this.#random = new Prng(seed);
    this.#propertyFiles = propertyFiles;
  }

  /** Returns a round of the kind that is furthest behind its share. */
  next(): Round {
    const used = (kind: Kind): number => this.#spentMs[kind] / WEIGHTS[kind];
    const kind = KINDS.reduce((least, other) => (used(other) < used(least) ? other : least));
    // Rounds that start together must not all choose the same kind.
    this.charge(kind, 1);
    return { kind, command: this.#command(kind, 1 + this.#random.int(MAX_SEED)) };
  }

  charge(kind: Kind, elapsedMs: number): void {
    this.#spentMs[kind] += elapsedMs;
  }

  #command(kind: Kind, seed: number): string {
    const vitest = `TEST_SEED=${seed} npx vitest run`;
    switch (kind) {
      case 'seeds':
        return [
          `bin/run.js sim run --seeds ${seed}..${seed + SEEDS_OF_A_ROUND - 1} --jobs 1`,
          ...[WORKLOADS, SHAPES].map((choices) => choices[this.#random.int(choices.length)]),
          ...OPTIONS.filter(() => this.#random.int(3) === 0),
        ].join(' ');
      case 'properties':
        if (this.#filesLeft.length === 0)
          this.#filesLeft = this.#random.shuffle(this.#propertyFiles);
        return `${vitest} ${this.#filesLeft.splice(0, FILES_OF_A_ROUND).join(' ')}`;
      case 'crash points':
        return `${vitest} test/scenarios/rebalance/crashed-plans.long.test.ts`;
    }
  }
}
