import type { RingView } from '../../../core/views/ring-views.js';
import { span, type Line, type Role, type Span } from '../../text/span.js';

const SPACE = 2 ** 32;
const LETTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789';
/** More nodes than this share letters. */
export const LETTER_COUNT = LETTERS.length;

/** The letter and colour of the n-th node of the ring; letters repeat after 62 nodes. */
export function ringLetter(index: number): { readonly letter: string; readonly role: Role } {
  return { letter: LETTERS[index % LETTERS.length]!, role: `hue${index}` };
}

/**
 * Splits the token space into `width` equal parts and returns the index of the node that is primary
 * for most of each.
 */
export function mostlyPrimary(ring: RingView, width: number): readonly (number | undefined)[] {
  return ring.ranges.length > 0 ? fromRanges(ring, width) : fromStrips(ring, width);
}

/** The token space as one line: each cell is lettered and coloured by its primary. */
export function tokenBar(ring: RingView, width: number, lit: ReadonlySet<string>): Line {
  const spans: Span[] = [];
  for (const index of mostlyPrimary(ring, width)) {
    const node = index === undefined ? undefined : ring.nodes[index];
    if (index === undefined || node === undefined) {
      spans.push(span(' '));
      continue;
    }
    const { letter, role } = ringLetter(index);
    const other = lit.size > 0 && !lit.has(node.name);
    spans.push(span(letter, other ? 'dim' : role));
  }
  return spans;
}

/** The cell that contains a token, in a bar of `width` cells. */
export function tokenCell(token: number, width: number): number {
  return Math.min(width - 1, Math.floor(((token >>> 0) / SPACE) * width));
}

function fromStrips({ nodes }: RingView, width: number): (number | undefined)[] {
  const slots = nodes[0]?.strip.length ?? 0;
  const owners = Array.from({ length: slots }, (_, slot) => {
    let max = 0;
    let owner: number | undefined;
    for (const [i, { strip }] of nodes.entries()) {
      const share = strip[slot] ?? 0;
      if (share > max) {
        max = share;
        owner = i;
      }
    }
    return owner;
  });
  return Array.from(
    { length: width },
    (_, cell) => owners[Math.floor(((cell + 0.5) / width) * slots)],
  );
}

function fromRanges({ nodes, ranges }: RingView, width: number): (number | undefined)[] {
  const indexes = new Map(nodes.map(({ name }, i) => [name, i]));
  const shares = Array.from({ length: width }, () => new Map<number, number>());
  for (const { start, end, replicas } of ranges) {
    const owner = indexes.get(replicas[0] ?? '');
    if (owner === undefined) continue;
    const pieces: readonly (readonly [number, number])[] =
      end > start
        ? [[start, end]]
        : [
            [start, SPACE],
            [0, end],
          ];
    for (const [from, to] of pieces) {
      addShare(shares, owner, [(from / SPACE) * width, (to / SPACE) * width]);
    }
  }
  return shares.map((owners) => [...owners].sort(([, a], [, b]) => b - a)[0]?.[0]);
}

function addShare(
  shares: readonly Map<number, number>[],
  owner: number,
  [from, to]: readonly [number, number],
): void {
  for (let cell = Math.floor(from); cell < to && cell < shares.length; cell++) {
    const part = Math.min(cell + 1, to) - Math.max(cell, from);
    const owners = shares[cell]!;
    owners.set(owner, (owners.get(owner) ?? 0) + part);
  }
}
