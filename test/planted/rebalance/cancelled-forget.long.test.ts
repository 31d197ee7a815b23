import { it, vi } from 'vitest';
import type * as Entries from '../../../src/core/rebalance/plan-entries.js';
import type * as Orders from '../../../src/node/rebalance/forget-requests.js';
import { expectCaught, named } from '../../support/sim/find-violation.js';

const planted = vi.hoisted((): { mistake: 'cancels' | undefined } => ({ mistake: undefined }));

vi.mock('../../../src/core/rebalance/plan-entries.js', async (importOriginal) => {
  const original = await importOriginal<typeof Entries>();
  const stepPlan: typeof original.stepPlan = (state, change) => {
    if (planted.mistake === undefined || change.to !== 'cancelled' || state.plan === undefined)
      return original.stepPlan(state, change);
    const members = state.members.map(({ isForgotten: _, ...member }) => member);
    const plan = { ...state.plan, isFinal: false };
    return original.stepPlan({ ...state, members, plan }, change);
  };
  return { ...original, stepPlan };
});

vi.mock('../../../src/node/rebalance/forget-requests.js', async (importOriginal) => {
  const original = await importOriginal<typeof Orders>();
  const refuseLossyCancel: typeof original.refuseLossyCancel = (state) => {
    if (planted.mistake === undefined) original.refuseLossyCancel(state);
  };
  return { ...original, refuseLossyCancel };
});

it('the simulator detects a cancelled plan that had forgotten nodes', async () => {
  const run = { mode: 'serial', ringChanges: true, faults: 'none', minutes: 1 } as const;
  const plant = named(planted, 'cancels');
  await expectCaught({ ...run, seeds: [12, 16, 20, 24], plant, rule: 'not-linearizable' });
});
