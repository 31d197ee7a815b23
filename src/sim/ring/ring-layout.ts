import type { Replication } from '../../core/ring/placement.js';
import { growingRing } from '../../core/ring/ring-growth.js';
import type { Ring } from '../../core/ring/ring.js';
import { allocateTokens, type Allocation } from '../../core/ring/token-allocation.js';
import { SLOT_COUNT, SLOT_SIZE, type Token } from '../../core/ring/token.js';
import { Prng } from '../../stdx/prng.js';

/** Whether tokens come from the production allocator or are random. */
export type TokenChoice = 'allocated' | 'random';

/** One data centre, with nodes spread evenly over its racks and one node per host. */
export interface RingLayout {
  readonly vnodes: number;
  readonly replicationFactor: number;
  readonly racks: number;
  readonly tokens: TokenChoice;
}

const DC = 'dc1';

export function replicationOf({ replicationFactor }: RingLayout): Replication {
  return { [DC]: replicationFactor };
}

/**
 * Adds nodes one at a time and yields the ring after each join. `around` wraps each token
 * allocation.
 */
export function growRing(
  layout: RingLayout,
  { nodes, seed }: { readonly nodes: number; readonly seed: string },
  around: (choose: () => readonly Token[]) => readonly Token[] = (choose) => choose(),
): Generator<Ring, void, undefined> {
  const prng = Prng.named(seed);
  const choose = (allocation: Allocation): readonly Token[] =>
    layout.tokens === 'allocated' ? allocateTokens(allocation) : drawTokens(allocation);
  return growingRing({
    places: Array.from({ length: nodes }, (_, i) => ({
      host: `h${i}`,
      rack: `r${i % layout.racks}`,
      dc: DC,
    })),
    tokensEach: layout.vnodes,
    replication: replicationOf(layout),
    random: () => prng.nextFloat(),
    allocate: (allocation) => around(() => choose(allocation)),
  });
}

/** Draws unused tokens at random and sorts them. This is the baseline for the allocator. */
export function drawTokens({
  ring,
  count,
  random,
}: Pick<Allocation, 'ring' | 'count' | 'random'>): readonly Token[] {
  const isTaken = (token: Token): boolean => ring.size > 0 && ring.rangeOf(token).start === token;
  const drawn = new Set<Token>();
  while (drawn.size < count) {
    const token = Math.floor(random() * SLOT_COUNT) * SLOT_SIZE;
    if (!isTaken(token)) drawn.add(token);
  }
  return [...drawn].sort((a, b) => a - b);
}
