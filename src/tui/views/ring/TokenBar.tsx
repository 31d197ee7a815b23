import { Box, Spacer } from 'ink';
import type { ReactNode } from 'react';
import type { OwnersView, RingView } from '../../../core/views/ring-views.js';
import { span, type Role } from '../../text/span.js';
import { Field, Stack } from '../../widgets/Boxes.js';
import { ChartRow, Text, useGlyphs } from '../../widgets/Text.js';

const SPACE = 2 ** 32;
const LETTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789';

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

interface TokenBarProps {
  readonly ring: RingView;
  readonly width: number;
  /** The owners of a key that was looked up. */
  readonly owners: OwnersView | undefined;
}

/** The token space under a scale. Each cell is lettered and coloured by its primary. */
export function TokenBar({ ring, width, owners }: TokenBarProps): ReactNode {
  const { pointer } = useGlyphs();
  const lit = new Set(owners?.replicas.map(({ node }) => node));
  const cells = mostlyPrimary(ring, width).map((index) => {
    if (index === undefined) return span(' ');
    const { letter, role } = ringLetter(index);
    return span(letter, lit.size > 0 && !lit.has(ring.nodes[index]!.name) ? 'dim' : role);
  });
  return (
    <Stack paddingLeft={1} width={width + 1} aria-hidden>
      <Box>
        {['0%', '25%', '50%'].map((mark) => (
          <Field key={mark} width={Math.floor(width / 4)} role="dim">
            {mark}
          </Field>
        ))}
        <Text role="dim">75%</Text>
        <Spacer />
        <Text role="dim">100%</Text>
      </Box>
      <ChartRow cells={cells} />
      {owners === undefined ? (
        <Text role="dim">
          each letter is the primary replica for most of that part
          {ring.nodes.length > LETTERS.length && '; nodes share letters'}
        </Text>
      ) : (
        <Box paddingLeft={tokenCell(owners.token, width)}>
          <Text role="accent">{pointer}</Text>
        </Box>
      )}
    </Stack>
  );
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
