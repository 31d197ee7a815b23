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

it('moves several groups at once', async () => {
  driven.groupMs = 60_000;
  await driven.advance(1_500);
  expect(driven.maxMoving).toBeGreaterThanOrEqual(4);
});
