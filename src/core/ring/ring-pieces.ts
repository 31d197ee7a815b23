import { memoizeLazyPair } from '../../stdx/memoize-pair.js';
import { eachIndex } from '../../stdx/steps.js';
import { upperBound } from '../../stdx/upper-bound.js';
import type { Placement } from './placement.js';
import type { Ring } from './ring.js';
import type { Token } from './token.js';

/** The tokens in [start, end). It may wrap; equal bounds mean the whole ring. */
export interface RingPiece {
  readonly start: Token;
  readonly end: Token;
}

/** The token space cut at the tokens of two rings, so that each piece lies in one range of each. */
export class RingPieces {
  readonly #starts: Uint32Array;

  /** The result is cached. Without `other`, the pieces are the ring's ranges. */
  static of(ring: Ring, other: Ring = ring): RingPieces {
    return RingPieces.lazy(ring, other).get();
  }

  static readonly lazy = memoizeLazyPair(function* (ring: Ring, other: Ring) {
    const starts = new Uint32Array(ring.size + other.size);
    let i = 0;
    let j = 0;
    let count = 0;
    yield* eachIndex(starts.length, () => {
      if (i === ring.size && j === other.size) return;
      const one = i < ring.size ? ring.tokenAt(i) : Infinity;
      const two = j < other.size ? other.tokenAt(j) : Infinity;
      starts[count++] = Math.min(one, two);
      if (one <= two) i += 1;
      if (two <= one) j += 1;
    });
    return new RingPieces(starts.slice(0, count));
  });

  private constructor(starts: Uint32Array) {
    this.#starts = starts;
  }

  get size(): number {
    return this.#starts.length;
  }

  /** Returns a piece by its index. Pieces are sorted by start, and the last one wraps. */
  at(index: number): RingPiece {
    return { start: this.startAt(index), end: this.startAt((index + 1) % this.size) };
  }

  startAt(index: number): Token {
    return this.#starts[index]!;
  }

  all(): readonly RingPiece[] {
    return Array.from(this.#starts, (_, index) => this.at(index));
  }

  /** Finds the index of the piece that contains a token, in O(log n). */
  indexOf(token: Token): number {
    const low = upperBound(this.#starts, token, this.size);
    return (low === 0 ? this.size : low) - 1;
  }

  /** Returns the indexes of the pieces that overlap a span, clockwise from its start. */
  overlapping({ start, end }: RingPiece): readonly number[] {
    const indexes = [this.indexOf(start)];
    const length = (end - start - 1) >>> 0;
    for (let step = 1; step < this.size; step++) {
      const index = (indexes[0]! + step) % this.size;
      if ((this.#starts[index]! - start) >>> 0 > length) break;
      indexes.push(index);
    }
    return indexes;
  }

  /** Returns the pieces that overlap any of the spans, sorted by start. */
  within(spans: readonly RingPiece[]): readonly RingPiece[] {
    const indexes = new Set(spans.flatMap((span) => this.overlapping(span)));
    return Array.from(Uint32Array.from(indexes).sort(), (index) => this.at(index));
  }
}

/**
 * Returns the pieces whose set of replicas differs between two placements, sorted by start. The
 * result is cached.
 */
export const changedPieces = memoizeLazyPair(function* (now: Placement, next: Placement) {
  if (now === next) return [];
  const pieces = yield* RingPieces.lazy(now.ring, next.ring).steps();
  const renumbered = Int32Array.from(now.ring.members, ({ nodeId }) => next.ring.indexOf(nodeId));
  const changed: RingPiece[] = [];
  // The first pieces may lie in the wrapping range of a ring.
  let before = -1;
  let after = -1;
  yield* eachIndex(pieces.size, (index) => {
    const start = pieces.startAt(index);
    if (before + 1 < now.ring.size && now.ring.tokenAt(before + 1) === start) before += 1;
    if (after + 1 < next.ring.size && next.ring.tokenAt(after + 1) === start) after += 1;
    const old = before < 0 ? now.ring.size - 1 : before;
    const planned = after < 0 ? next.ring.size - 1 : after;
    let isSame = now.width === next.width;
    for (let i = 0; isSame && i < now.width; i++)
      isSame = next.holds(planned, renumbered[now.memberAt(old, i)]!);
    if (!isSame) changed.push(pieces.at(index));
  });
  return changed;
});
