import { expect, it } from 'vitest';
import { SystemClock } from '../../../../src/host/system-clock.js';
import { admitMember } from '../../../../src/node/metadata/admit-member.js';
import type { Decide } from '../../../../src/node/metadata/change-driver.js';
import { after, idOf, initOf, nodeOf } from '../../../support/metadata/states.js';
import { ViewsUnderTest } from '../cleanup/views-under-test.js';

/** A random source that always picks the first token of the ring. */
const random = {
  nextU32: () => 0,
  nextFloat: () => 0,
  bytes: (length: number) => new Uint8Array(length),
};

it('a joining node gets no token of a node staged to leave, because that node may stay', async () => {
  const views = new ViewsUnderTest(after(undefined, initOf(nodeOf(1), [4096])));
  views.change(
    { kind: 'join', member: nodeOf(2), tokens: [0] },
    { kind: 'open' },
    { kind: 'stage-leave', nodeId: idOf(2), isDead: false },
  );
  const driver = {
    change: async (decide: Decide) => {
      const change = await decide(views.now);
      if (change !== undefined) views.change(change);
      return views.now;
    },
  };
  await admitMember(
    { driver, random, clock: new SystemClock() },
    { member: nodeOf(3), vnodes: 1 },
    1_000,
  );
  views.change({ kind: 'discard', nodeId: idOf(2) }, { kind: 'begin-plan' });
  const tokens = views.now.planned?.ring.members.flatMap((member) => member.tokens);
  expect(new Set(tokens).size).toBe(3);
});
