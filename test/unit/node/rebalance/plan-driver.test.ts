import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { idOf } from '../../core/metadata/states.js';
import { fourNodes } from '../store/clear/views-under-test.js';
import { DrivenPlan } from './driven-plan.js';

const SOON_MS = 10_000;

let driven: DrivenPlan;

afterEach(async () => {
  await driven.stop();
});

describe('ranges that nobody gains', () => {
  it('are moved again by whoever drives the plan after another one', async () => {
    driven = await DrivenPlan.open(
      { kind: 'voters', voters: [idOf(1), idOf(2)] },
      { kind: 'stage-replication', namespace: 1, replication: { dc1: 1 } },
      { kind: 'begin-plan' },
    );
    driven.views.step('write-both');
    driven.start();
    await driven.advance(SOON_MS);
    // Node 1 drives: nothing is left to do for node 2.
    expect([driven.moved, driven.step]).toEqual([0, 'write-both']);
    driven.states.set(idOf(1), 'suspect');
    await driven.advance(SOON_MS);
    expect(driven.moved).toBeGreaterThan(0);
    expect(driven.step).not.toBe('write-both');
  });
});

describe('a node that leaves and keeps hints', () => {
  beforeEach(async () => {
    driven = await DrivenPlan.open(
      { kind: 'voters', voters: [idOf(2), idOf(1)] },
      { kind: 'stage-leave', nodeId: idOf(4), isDead: false },
      { kind: 'begin-plan' },
    );
    driven.hints.set(idOf(4), 3);
    driven.views.step('write-both', 'read-new');
  });

  it('is waited for also while it is only suspected', async () => {
    driven.states.set(idOf(4), 'suspect');
    driven.start();
    await driven.advance(SOON_MS);
    expect(driven.driver.waitsFor).toBe('the hints that n4 keeps to be sent');
    driven.hints.set(idOf(4), 0);
    await driven.advance(SOON_MS);
    expect(driven.step).toBeUndefined();
  });

  it('is waited for, and says so when they are paused', async () => {
    driven.areHintsPaused = true;
    driven.start();
    await driven.advance(SOON_MS);
    const told = 'the hints that n4 keeps to be sent, which are paused: resume the hints for n1';
    expect(driven.driver.waitsFor).toBe(told);
  });

  it('is waited for also while it has just started, and has not counted them', async () => {
    driven.recovering.add(idOf(4));
    driven.start();
    await driven.advance(SOON_MS);
    expect(driven.driver.waitsFor).toBe('the hints that n4 keeps to be sent');
    driven.hints.set(idOf(4), 0);
    driven.recovering.clear();
    await driven.advance(SOON_MS);
    expect(driven.step).toBeUndefined();
  });
});

describe('a plan has come on', () => {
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

  it('when more of it is done, and not when a node that was silent answers again', async () => {
    driven.silent.add(idOf(1));
    await driven.advance(SOON_MS);
    driven.silent.clear();
    await driven.advance(SOON_MS);
    expect(driven.driver.stalledMs).toBeGreaterThan(2 * SOON_MS);
    driven.ranges.set(idOf(3), 3);
    await driven.advance(SOON_MS);
    expect(driven.driver.stalledMs).toBeLessThanOrEqual(SOON_MS);
  });

  it('when one node has done more, though another does not answer', async () => {
    driven.silent.add(idOf(1));
    await driven.advance(2 * SOON_MS);
    driven.ranges.set(idOf(3), 3);
    await driven.advance(SOON_MS);
    expect(driven.driver.stalledMs).toBeLessThanOrEqual(SOON_MS);
  });

  it('when a node that was started again, and counts anew, has done more since', async () => {
    driven.ranges.set(idOf(1), 0);
    await driven.advance(2 * SOON_MS);
    expect(driven.driver.stalledMs).toBeGreaterThan(2 * SOON_MS);
    driven.ranges.set(idOf(1), 1);
    await driven.advance(SOON_MS);
    expect(driven.driver.stalledMs).toBeLessThanOrEqual(SOON_MS);
  });
});

describe('reads go over to new owners', () => {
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
    'not while an old one %s without which the plan could not end',
    async (how) => {
      if (how === 'is down') driven.states.set(idOf(1), 'down');
      else driven.failed.log.add(idOf(1));
      driven.start();
      await driven.advance(SOON_MS);
      expect(driven.step).toBe('write-both');
      expect(driven.driver.waitsFor).toBe(
        'n1 to serve again: all is moved already, and cancelling drops the moved copies',
      );
      driven.states.set(idOf(1), 'up');
      driven.failed.log.clear();
      await driven.advance(SOON_MS);
      expect(driven.step).toBeUndefined();
    },
  );

  it('also when the old one has lost its store: it still learns of the step', async () => {
    driven.failed.data.add(idOf(1));
    driven.start();
    await driven.advance(SOON_MS);
    expect(driven.step).toBeUndefined();
  });
});
