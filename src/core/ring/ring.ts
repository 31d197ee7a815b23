import { assert } from '../../stdx/assert.js';
import { hex32, utf8Encode, writeU32be } from '../../stdx/bytes.js';
import { compareText } from '../../stdx/compare-names.js';
import { crc32c } from '../../stdx/crc32c.js';
import { each, eachIndex, Lazy, type Steps } from '../../stdx/steps.js';
import { upperBound } from '../../stdx/upper-bound.js';
import { RING_SIZE, SLOT_SIZE, type Token } from './token.js';

/** A node's location and sorted tokens. */
export interface RingMember {
  readonly nodeId: string;
  readonly tokens: readonly Token[];
  readonly host: string;
  readonly rack: string;
  readonly dc: string;
}

/** The tokens in [start, end). The range may wrap; equal bounds mean the whole ring. */
export interface TokenRange {
  readonly index: number;
  readonly start: Token;
  readonly end: Token;
}

/** A ring whose tokens may not be sorted yet. */
export type LazyRing = Pick<Ring, 'members' | 'built'>;

/**
 * Range ownership at one epoch. Immutable, and independent of member order. A token belongs to the
 * node with the first strictly greater token, wrapping around the ring.
 */
export class Ring {
  /** Sorted by node id. */
  readonly members: readonly RingMember[];
  readonly built: Lazy<Ring> = new Lazy(this.#fill());
  readonly hashed: Lazy<string>;
  readonly #tokens: Uint32Array;
  readonly #owners: Uint16Array;
  #indexes: ReadonlyMap<string, number> | undefined;
  #ranges: readonly TokenRange[] | undefined;

  private constructor(members: readonly RingMember[]) {
    this.members = members;
    const count = members.reduce((sum, member) => sum + member.tokens.length, 0);
    this.#tokens = new Uint32Array(count);
    this.#owners = new Uint16Array(count);
    this.hashed = new Lazy(hashOf(members));
  }

  /**
   * Builds a ring. Node ids and tokens must be distinct, and tokens must be multiples of the slot
   * size. Returns one of `known` if it is equal, because placements are cached by ring.
   */
  static of(members: readonly RingMember[], known: readonly (LazyRing | undefined)[] = []): Ring {
    return Ring.lazy(members, known).built.get();
  }

  static lazy(members: readonly RingMember[], known: readonly (LazyRing | undefined)[]): LazyRing {
    const sorted = members.toSorted((a, b) => compareText(a.nodeId, b.nodeId));
    const isEqual = (ring: LazyRing | undefined): boolean =>
      ring?.members.length === sorted.length &&
      ring.members.every((member, i) => isSameMember(member, sorted[i]!));
    return known.find(isEqual) ?? new Ring(sorted);
  }

  /** The number of ranges, which is the number of tokens. */
  get size(): number {
    return this.#tokens.length;
  }

  /**
   * A fingerprint of the members, tokens and locations, as eight hex digits. Different rings rarely
   * collide.
   */
  get hash(): string {
    return this.hashed.get();
  }

  /** All ranges, sorted by start. The last one wraps. */
  ranges(): readonly TokenRange[] {
    this.#ranges ??= Object.freeze(
      Array.from(this.#tokens, (start, index) =>
        Object.freeze({ index, start, end: this.#endOf(index) }),
      ),
    );
    return this.#ranges;
  }

  /** Finds the range that contains a token, in O(log n). */
  rangeOf(token: Token): TokenRange {
    return this.rangeAt(this.rangeIndexOf(token));
  }

  rangeAt(index: number): TokenRange {
    return { index, start: this.#tokens[index]!, end: this.#endOf(index) };
  }

  /** A node's index in `members`, or -1. */
  indexOf(nodeId: string): number {
    this.#indexes ??= new Map(this.members.map((member, index) => [member.nodeId, index]));
    return this.#indexes.get(nodeId) ?? -1;
  }

  /** Finds the index of the range that contains a token, in O(log n). */
  rangeIndexOf(token: Token): number {
    assert(this.size > 0, 'a ring without tokens has no ranges');
    const low = upperBound(this.#tokens, token, this.size);
    // `low` is the first greater token, so the previous range is the match. Index 0 wraps to the
    // last range.
    return (low === 0 ? this.size : low) - 1;
  }

  /** The index, in `members`, of the node that owns this range. */
  ownerOfRange(rangeIndex: number): number {
    return this.ownerAt((rangeIndex + 1) % this.size);
  }

  /** Returns the token at this index, in ascending order. */
  tokenAt(index: number): Token {
    return this.#tokens[index]!;
  }

  /** The index, in `members`, of the node that has `tokenAt(index)`. */
  ownerAt(index: number): number {
    return this.#owners[index]!;
  }

  #endOf(rangeIndex: number): Token {
    return this.#tokens[(rangeIndex + 1) % this.size]!;
  }

  *#fill(): Steps<Ring> {
    assert(this.members.length < 0x1_0000, 'owner indexes fit in 16 bits');
    // Packing token and owner into one number sorts several times faster than using a comparator on
    // pairs. Each part of a large ring is sorted separately.
    const parts = Array.from({ length: Math.ceil(this.size / 512) }, (): number[] => []);
    yield* each(this.members, (member, owner) => {
      assert(
        owner === 0 || member.nodeId !== this.members[owner - 1]!.nodeId,
        'a member occurs once',
      );
      for (const token of member.tokens) {
        assert(token % SLOT_SIZE === 0, 'node tokens are multiples of the slot size');
        parts[Math.floor((token / RING_SIZE) * parts.length)]!.push(token * 0x1_0000 + owner);
      }
    });
    let at = 0;
    const sort = (part: number): void => {
      for (const keyed of new Float64Array(parts[part]!).sort()) {
        this.#tokens[at] = Math.floor(keyed / 0x1_0000);
        assert(at === 0 || this.#tokens[at] !== this.#tokens[at - 1], 'a token has one owner');
        this.#owners[at++] = keyed & 0xffff;
      }
    };
    yield* eachIndex(parts.length, sort, 1);
    return this;
  }
}

function isSameMember(a: RingMember, b: RingMember): boolean {
  if (a.nodeId !== b.nodeId || a.host !== b.host || a.rack !== b.rack || a.dc !== b.dc)
    return false;
  if (a.tokens === b.tokens) return true;
  return a.tokens.length === b.tokens.length && a.tokens.every((one, i) => one === b.tokens[i]);
}

function* hashOf(members: readonly RingMember[]): Steps<string> {
  let hash = 0;
  yield* each(members, ({ nodeId, host, rack, dc, tokens }) => {
    // JSON delimits the four strings unambiguously.
    hash = crc32c(utf8Encode(JSON.stringify([nodeId, host, rack, dc, tokens.length])), hash);
    const bytes = new Uint8Array(4 * tokens.length);
    tokens.forEach((token, i) => writeU32be(bytes, 4 * i, token));
    hash = crc32c(bytes, hash);
  });
  return hex32(hash);
}
