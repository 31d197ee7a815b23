import type { Replication } from '../../../src/core/ring/placement.js';
import type { RingMember } from '../../../src/core/ring/ring.js';
import { RING_SIZE, SLOT_COUNT, SLOT_SIZE } from '../../../src/core/ring/token.js';
import type { Allocation } from '../../../src/core/ring/token-allocation.js';

/** Returns the members in the order that a clockwise walk from `token` first reaches them. */
export function naiveWalk(members: readonly RingMember[], token: number): readonly RingMember[] {
  const distance = (at: number): number => (at > token ? at - token : at - token + RING_SIZE);
  return members
    .filter((member) => member.tokens.length > 0)
    .map((member) => ({ member, steps: Math.min(...member.tokens.map(distance)) }))
    .sort((a, b) => a.steps - b.steps)
    .map(({ member }) => member);
}

/** Slow oracle for the placement rule that picks the replicas of a token one at a time. */
export function naiveReplicas(
  members: readonly RingMember[],
  token: number,
  replication: Replication,
): readonly string[] {
  const walk = naiveWalk(members, token);
  const centres = [...new Set(walk.map((member) => member.dc))];
  return centres.flatMap((dc) => {
    const picks: RingMember[] = [];
    const left = walk.filter((member) => member.dc === dc);
    while (picks.length < (replication[dc] ?? 0) && left.length > 0) {
      const next =
        left.find((one) => picks.every((pick) => pick.rack !== one.rack)) ??
        left.find((one) =>
          picks.every((pick) => pick.rack !== one.rack || pick.host !== one.host),
        ) ??
        left[0]!;
      picks.push(next);
      left.splice(left.indexOf(next), 1);
    }
    return picks.map((member) => member.nodeId);
  });
}

/** Draws random tokens, the baseline that the allocator must beat. */
export function randomTokens({ ring, count, random }: Allocation): readonly number[] {
  const taken = new Set(ring.members.flatMap((member) => member.tokens));
  const drawn = new Set<number>();
  while (drawn.size < count) {
    const token = Math.floor(random() * SLOT_COUNT) * SLOT_SIZE;
    if (!taken.has(token)) drawn.add(token);
  }
  return [...drawn].sort((a, b) => a - b);
}
