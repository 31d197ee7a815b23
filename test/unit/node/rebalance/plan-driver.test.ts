import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { idOf } from '../../../support/metadata/states.js';
import { fourNodes } from '../cleanup/views-under-test.js';
import { DrivenPlan } from './driven-plan.js';

const SOON_MS = 10_000;

let driven: DrivenPlan;

afterEach(async () => {
  await driven.stop();
});

describe('ranges that no node gains', () => {
  it('are moved again by a node that takes over as plan driver', async () => {
    driven = await DrivenPlan.open(
      { kind: 'voters', voters: [idOf(1), idOf(2)] },
      { kind: 'stage-replication', namespace: 1, replication: { dc1: 1 } },
      { kind: 'begin-plan' },
    );
    driven.views.step('write-both');
    driven.start();
    await driven.advance(SOON_MS);
    // Node 1 drives the plan, so node 2 has nothing to do.
    expect([driven.moved, driven.step]).toEqual([0, 'write-both']);
    driven.states.set(idOf(1), 'suspect');
    await driven.advance(SOON_MS);
    expect(driven.moved).toBeGreaterThan(0);
    expect(driven.step).not.toBe('write-both');
  });
});

describe('a leaving node with hints', () => {
  beforeEach(async () => {
    driven = await DrivenPlan.open(
      { kind: 'voters', voters: [idOf(2), idOf(1)] },
      { kind: 'stage-leave', nodeId: idOf(4), isDead: false },
      { kind: 'begin-plan' },
    );
    driven.hints.set(idOf(4), 3);
    driven.views.step('write-both', 'read-new');
  });

  it('holds up the plan even while it is suspect', async () => {
    driven.states.set(idOf(4), 'suspect');
    driven.start();
    await driven.advance(SOON_MS);
    expect(driven.driver.waitsFor).toBe('n4 to deliver its hints');
    driven.hints.set(idOf(4), 0);
    await driven.advance(SOON_MS);
    expect(driven.step).toBeUndefined();
  });

  it('holds up the plan, which reports when the hints are paused', async () => {
    driven.areHintsPaused = true;
    driven.start();
    await driven.advance(SOON_MS);
    const reported = 'n4 to deliver its hints, which are paused: resume the hints for n1';
    expect(driven.driver.waitsFor).toBe(reported);
  });

  it('then gives its Redis clients a few seconds to move', async () => {
    driven.hints.set(idOf(4), 0);
    driven.redisConnections = 1;
    driven.start();
    await driven.advance(4_000);
    expect(driven.driver.waitsFor).toBe('the Redis clients of n4 to move');
    await driven.advance(4_000);
    expect(driven.step).toBeUndefined();
  });

  it('holds up the plan while it is still loading its hints after startup', async () => {
    driven.recovering.add(idOf(4));
    driven.start();
    await driven.advance(SOON_MS);
    expect(driven.driver.waitsFor).toBe('n4 to deliver its hints');
    driven.hints.set(idOf(4), 0);
    driven.recovering.clear();
    await driven.advance(SOON_MS);
    expect(driven.step).toBeUndefined();
  });
});

describe('a plan makes progress', () => {
  beforeEach(async () => {
    driven = await DrivenPlan.open(
      { kind: 'voters', voters: [idOf(2), idOf(1)] },
      { kind: 'stage-leave', nodeId: idOf(4), isDead: false },
      { kind: 'begin-plan' },
    );
    driven.views.step('write-both');
    driven.ranges.set(idOf(1), 5).set(idOf(3), 2);
    driven.start();
    await driven.advance(SOON_MS);
  });

  it('when more ranges are done, but not when a silent node responds again', async () => {
    driven.silent.add(idOf(1));
    await driven.advance(SOON_MS);
    driven.silent.clear();
    await driven.advance(SOON_MS);
    expect(driven.driver.stalledMs).toBeGreaterThan(2 * SOON_MS);
    driven.ranges.set(idOf(3), 3);
    await driven.advance(SOON_MS);
    expect(driven.driver.stalledMs).toBeLessThanOrEqual(SOON_MS);
  });

  it('when one node advances, even if another does not respond', async () => {
    driven.silent.add(idOf(1));
    await driven.advance(2 * SOON_MS);
    driven.ranges.set(idOf(3), 3);
    await driven.advance(SOON_MS);
    expect(driven.driver.stalledMs).toBeLessThanOrEqual(SOON_MS);
  });

  it('when a restarted node advances from its reset count', async () => {
    driven.ranges.set(idOf(1), 0);
    await driven.advance(2 * SOON_MS);
    expect(driven.driver.stalledMs).toBeGreaterThan(2 * SOON_MS);
    driven.ranges.set(idOf(1), 1);
    await driven.advance(SOON_MS);
    expect(driven.driver.stalledMs).toBeLessThanOrEqual(SOON_MS);
  });
});

describe('the switch of reads to the new owners', () => {
  beforeEach(async () => {
    const single = { name: 'single', mode: 'lww', replication: { dc1: 1 } } as const;
    const [token = 0] = fourNodes().members[0]?.tokens ?? [];
    driven = await DrivenPlan.open(
      { kind: 'voters', voters: [idOf(2), idOf(1)] },
      {
        kind: 'create-namespace',
        namespace: { ...single, defaultTtlMs: undefined, defaultLevel: 'one' },
      },
      { kind: 'stage-rebalance', moves: [{ token, to: idOf(3) }] },
      { kind: 'begin-plan' },
    );
    driven.views.step('write-both');
  });

  it.each(['is down', 'cannot write its log'])(
    'waits while an old owner that the plan needs %s',
    async (how) => {
      if (how === 'is down') driven.states.set(idOf(1), 'down');
      else driven.failed.log.add(idOf(1));
      driven.start();
      await driven.advance(SOON_MS);
      expect(driven.step).toBe('write-both');
      expect(driven.driver.waitsFor).toBe(
        'n1 to serve again: all data has moved, and cancelling drops the new replicas',
      );
      driven.states.set(idOf(1), 'up');
      driven.failed.log.clear();
      await driven.advance(SOON_MS);
      expect(driven.step).toBeUndefined();
    },
  );

  it('proceeds if an old owner lost its store, because it can still apply the step', async () => {
    driven.failed.data.add(idOf(1));
    driven.start();
    await driven.advance(SOON_MS);
    expect(driven.step).toBeUndefined();
  });
});
