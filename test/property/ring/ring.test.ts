import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Placement } from '../../../src/core/ring/placement.js';
import { Ring, type RingMember } from '../../../src/core/ring/ring.js';
import { distanceBetween, RING_SIZE, SLOT_SIZE } from '../../../src/core/ring/token.js';
import { naiveReplicas, naiveWalk } from '../../support/ring/naive-ring.js';
import { keyToken, ringCase, type RingCase } from '../arbitrary-rings.js';

async function check(holds: (ring: RingCase, token: number) => void): Promise<void> {
  await fc.assert(fc.property(ringCase, keyToken, holds), { numRuns: 300 });
}

function replicasOf({ members, replication }: RingCase, token: number): readonly RingMember[] {
  const ids = Placement.of(Ring.of(members), replication).replicaSetOf(token);
  return ids.flatMap((id) => members.filter((member) => member.nodeId === id));
}

function inCentre(members: readonly RingMember[], dc: string): readonly RingMember[] {
  return members.filter((member) => member.dc === dc && member.tokens.length > 0);
}

function countOf(members: readonly RingMember[], name: (member: RingMember) => string): number {
  return new Set(members.map(name)).size;
}

describe('ranges', () => {
  it('cover the ring exactly once and contain the tokens that map to them', async () => {
    await check(({ members }, token) => {
      const ring = Ring.of(members);
      const sizes = ring.ranges().map(({ start, end }) => distanceBetween(start, end));
      expect(sizes.reduce((sum, size) => sum + size, 0)).toBe(RING_SIZE);
      const { index, start, end } = ring.rangeOf(token);
      expect(ring.ranges()[index]).toEqual({ index, start, end });
      const offset = (token - start + RING_SIZE) % RING_SIZE;
      expect(offset).toBeLessThan(distanceBetween(start, end));
    });
  });

  it('never split a slot', async () => {
    await check(({ members }, token) => {
      const ring = Ring.of(members);
      const first = token - (token % SLOT_SIZE);
      expect(ring.rangeIndexOf(first)).toBe(ring.rangeIndexOf(first + SLOT_SIZE - 1));
    });
  });

  it('belong to the node with the next token clockwise', async () => {
    await check(({ members }, token) => {
      const ring = Ring.of(members);
      expect(ring.members[ring.ownerOfRange(ring.rangeIndexOf(token))]).toEqual(
        naiveWalk(members, token)[0],
      );
    });
  });
});

describe('replicas', () => {
  it('match the naive oracle', async () => {
    await check(({ members, replication }, token) => {
      const placement = Placement.of(Ring.of(members), replication);
      expect(placement.replicaSetOf(token)).toEqual(naiveReplicas(members, token, replication));
    });
  });

  it('are distinct nodes, up to the replication factor or the size of the data centre', async () => {
    await check((ring, token) => {
      const replicas = replicasOf(ring, token);
      expect(new Set(replicas).size).toBe(replicas.length);
      for (const dc of ['east', 'west']) {
        const eligible = inCentre(ring.members, dc);
        const copies = Math.min(ring.replication[dc] ?? 0, eligible.length);
        expect(inCentre(replicas, dc)).toHaveLength(copies);
      }
    });
  });

  it('span as many racks and hosts as possible', async () => {
    await check((ring, token) => {
      const replicas = replicasOf(ring, token);
      for (const dc of ['east', 'west']) {
        const [chosen, eligible] = [inCentre(replicas, dc), inCentre(ring.members, dc)];
        for (const name of [
          ({ rack }: RingMember): string => rack,
          ({ rack, host }: RingMember): string => `${rack} ${host}`,
        ]) {
          expect(countOf(chosen, name)).toBe(Math.min(chosen.length, countOf(eligible, name)));
        }
      }
    });
  });

  it('and the ring hash do not depend on member order', async () => {
    await check((ring, token) => {
      const reversed = { ...ring, members: ring.members.toReversed() };
      expect(replicasOf(reversed, token)).toEqual(replicasOf(ring, token));
      expect(Ring.of(reversed.members).hash).toBe(Ring.of(ring.members).hash);
    });
  });

  it('move only to the new node after a join', async () => {
    await check((ring, token) => {
      for (const joiner of ring.members) {
        const before = ring.members.filter((member) => member !== joiner);
        if (before.every((member) => member.tokens.length === 0)) continue;
        const old = replicasOf({ ...ring, members: before }, token);
        for (const replica of replicasOf(ring, token)) {
          expect([...old, joiner]).toContain(replica);
        }
      }
    });
  });

  it('keep their order when the replication factor grows in one data centre', async () => {
    await check(({ members }, token) => {
      const east = members.filter((member) => member.dc === 'east' && member.tokens.length > 0);
      if (east.length === 0) return;
      const few = Placement.of(Ring.of(east), { east: 2 }).replicaSetOf(token);
      const more = Placement.of(Ring.of(east), { east: 3 }).replicaSetOf(token);
      expect(more.slice(0, few.length)).toEqual(few);
    });
  });
});
