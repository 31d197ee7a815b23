import { afterEach, beforeEach, expect, it } from 'vitest';
import { idOf } from '../../../support/metadata/states.js';
import { DrivenPlan } from './driven-plan.js';

let driven: DrivenPlan;

beforeEach(async () => {
  driven = await DrivenPlan.open(
    { kind: 'voters', voters: [idOf(2), idOf(1)] },
    { kind: 'stage-replication', namespace: 1, replication: { dc1: 1 } },
    { kind: 'begin-plan' },
  );
  driven.views.step('write-both');
  driven.start();
});

afterEach(async () => {
  await driven.stop();
});

it('moves small groups one at a time while clients are delayed', async () => {
  driven.clients = 'late';
  driven.groupMs = 2_000;
  await driven.advance(120_000);
  expect(driven.moved).toBeGreaterThan(3);
  expect([driven.maxMoving, driven.step]).toEqual([1, undefined]);
});

it('moves small groups back to back beside a large one', async () => {
  driven.clients = 'late';
  driven.groupMs = 60_000;
  await driven.advance(1_500);
  driven.groupMs = 100;
  await driven.advance(6_000);
  expect(driven.moved).toBeGreaterThanOrEqual(3);
  expect(driven.maxMoving).toBe(2);
});

it.each([
  ['none', 2_500],
  ['served', 5_000],
  ['late', 15_000],
] as const)('starts one large group, and with clients %s four in %i ms', async (clients, ms) => {
  driven.clients = clients;
  driven.groupMs = 60_000;
  await driven.advance(1_500);
  expect(driven.maxMoving).toBe(1);
  await driven.advance(ms - 1_500);
  expect(driven.maxMoving).toBeGreaterThanOrEqual(4);
});
