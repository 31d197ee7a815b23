import { assert } from '../../stdx/assert.js';
import { allSteps, each, eachIndex, type Steps } from '../../stdx/steps.js';
import { LIMITS } from '../limits.js';
import { countIn } from '../metadata/replication.js';
import { JoinShares } from './join-shares.js';
import type { Replication } from './placement.js';
import type { Ring } from './ring.js';
import { type SettledSlots, TokenChain } from './token-chain.js';
import { SLOT_COUNT, SLOT_SIZE, slotOf, type Token } from './token.js';
import { dataCentreOf, type Place } from './topology.js';

/** A request for `count` tokens for a node joining `ring`. `random` returns numbers in [0, 1). */
export interface Allocation {
  readonly ring: Ring;
  /** Additional tokens to avoid. */
  readonly taken?: readonly (readonly Token[])[];
  readonly joiner: Place;
  readonly count: number;
  readonly replication: Replication;
  readonly random: () => number;
}

/** Number of times each token is re-evaluated with the others fixed. */
const PASSES = 4;
/**
 * Positions tried per pass, across all tokens. With fewer tokens, each matters more and gets more
 * trials.
 */
const TRIALS_PER_PASS = 2048;

/**
 * Allocates sorted tokens for a new node, balancing replicated ownership in its data centre.
 *
 * It starts with one random token in each part of the ring. Then, over a few passes, it moves each
 * token to whichever of some random free slots lowers imbalance most. Imbalance is the sum of
 * squared shares, with primary ranges at a lower weight. This measure still balances nodes within a
 * rack when rack sizes force unequal shares. The random start matters: greedy allocation takes the
 * widest ranges first and leaves a ring that later nodes cannot balance.
 *
 * While there are no more nodes than replicas, every node holds everything and there is nothing to
 * balance. Tokens are then chosen for a replication factor one below the new node count, so that
 * the next node can get a fair share.
 */
export function allocateTokens(allocation: Allocation): readonly Token[] {
  return allSteps(allocationSteps(allocation));
}

export function* allocationSteps(allocation: Allocation): Steps<readonly Token[]> {
  const { ring, count, joiner, taken = [] } = allocation;
  assert(
    count > 0 && ring.size + count <= LIMITS.ringTokens,
    'there are free slots for the tokens',
  );
  const free = new FreeSlots(allocation.random);
  yield* each(taken, (tokens) => tokens.forEach((token) => free.occupy(slotOf(token))));
  yield* eachIndex(ring.size, (i) => free.occupy(slotOf(ring.tokenAt(i))));
  const slots = drawSlots(count, free);
  const peers = [...ring.members.keys()].filter((i) => {
    const member = ring.members[i]!;
    return member.dc === joiner.dc && member.tokens.length > 0;
  });
  if (peers.length > 0) yield* improve(slots, free, yield* sharesWith(allocation, peers));
  return [...slots].sort((a, b) => a - b).map((slot) => slot * SLOT_SIZE);
}

/** Returns the shares in the new node's data centre before it has any tokens. */
function* sharesWith(allocation: Allocation, peers: readonly number[]): Steps<JoinShares> {
  const { ring, joiner, count, replication } = allocation;
  const places = [...peers.map((i) => ring.members[i]!), joiner];
  const chain = new TokenChain(yield* settledSlots(ring, peers), peers.length, count);
  const copies = Math.max(1, Math.min(countIn(replication, joiner.dc), peers.length));
  return yield* new JoinShares(dataCentreOf(joiner.dc, places), chain, copies).settle();
}

function* settledSlots(ring: Ring, peers: readonly number[]): Steps<SettledSlots> {
  const numberOf = new Map(peers.map((member, number) => [member, number]));
  const slots = new Int32Array(ring.size);
  const nodes = new Uint16Array(ring.size);
  let count = 0;
  yield* eachIndex(ring.size, (i) => {
    const node = numberOf.get(ring.ownerAt(i));
    if (node === undefined) return;
    slots[count] = slotOf(ring.tokenAt(i));
    nodes[count++] = node;
  });
  return { slots: slots.subarray(0, count), nodes: nodes.subarray(0, count) };
}

/** Draws and occupies one free slot in each of `count` equal parts of the ring. */
function drawSlots(count: number, free: FreeSlots): Int32Array {
  const slots = new Int32Array(count);
  for (let i = 0; i < count; i++) {
    slots[i] = free.drawBetween((i / count) * SLOT_COUNT, ((i + 1) / count) * SLOT_COUNT);
    free.occupy(slots[i]!);
  }
  return slots;
}

/**
 * Moves each token to its best candidate slot, until a pass changes nothing, or the passes or the
 * work limit run out.
 */
function* improve(slots: Int32Array, free: FreeSlots, shares: JoinShares): Steps<void> {
  const trials = Math.max(1, Math.ceil(TRIALS_PER_PASS / slots.length));
  for (const [token, slot] of slots.entries()) yield* shares.put(token, slot);
  for (let pass = 0; pass < PASSES; pass++) {
    let moved = false;
    for (let token = 0; token < slots.length; token++) {
      const before = slots[token]!;
      yield* shares.take(token);
      const best = yield* bestSlot(token, before, { free, shares, trials });
      if (shares.isSpent()) return;
      yield* shares.put(token, best);
      free.release(before);
      free.occupy(best);
      slots[token] = best;
      moved ||= best !== before;
    }
    if (!moved) return;
  }
}

interface Search {
  readonly free: FreeSlots;
  readonly shares: JoinShares;
  readonly trials: number;
}

function* bestSlot(
  token: number,
  current: number,
  { free, shares, trials }: Search,
): Steps<number> {
  let best = current;
  let min = yield* shares.changeWith(token, current);
  for (let trial = 0; trial < trials; trial++) {
    const slot = free.drawBetween(0, SLOT_COUNT);
    const change = yield* shares.changeWith(token, slot);
    if (change < min) {
      min = change;
      best = slot;
    }
  }
  return best;
}

/** The slots that are neither reserved nor used by a token in any data centre. */
class FreeSlots {
  readonly #taken = new Uint8Array(SLOT_COUNT);
  readonly #random: () => number;

  constructor(random: () => number) {
    this.#random = random;
  }

  occupy(slot: number): void {
    this.#taken[slot] = 1;
  }

  release(slot: number): void {
    this.#taken[slot] = 0;
  }

  /** Draws a slot in [start, end). If it is taken, returns the next free one. */
  drawBetween(start: number, end: number): number {
    let slot = Math.floor(start + (end - start) * this.#random()) % SLOT_COUNT;
    while (this.#taken[slot] === 1) slot = (slot + 1) % SLOT_COUNT;
    return slot;
  }
}
