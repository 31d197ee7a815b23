import { it, vi } from 'vitest';
import type * as Decision from '../../../src/node/rebalance/heal-decision.js';
import { expectCaught, named } from '../../support/sim/find-violation.js';

const planted = vi.hoisted((): { mistake: 'early' | 'refuses' | undefined } => ({
  mistake: undefined,
}));

vi.mock('../../../src/node/rebalance/heal-decision.js', async (importOriginal) => {
  const original = await importOriginal<typeof Decision>();
  const decideHealing: typeof original.decideHealing = (facts) => {
    const decision = original.decideHealing(facts);
    if (planted.mistake === undefined || decision.shown?.state !== 'waiting') return decision;
    if (planted.mistake === 'refuses')
      return { shown: { ...decision.shown, state: 'blocked', reason: 'recovering' } };
    return { entry: { kind: 'begin-healing', nodeIds: facts.down.map(({ nodeId }) => nodeId) } };
  };
  return { ...original, decideHealing };
});

it('the simulator detects healing that does not wait', async () => {
  const run = { heal: true, faults: 'none', minutes: 0.2 } as const;
  const plant = named(planted, 'early');
  await expectCaught({ ...run, seeds: [1, 2], plant, rule: 'healed-wrongly' });
});

it('the simulator detects healing that refuses without cause', async () => {
  const run = { heal: true, faults: 'none', minutes: 0.2 } as const;
  const plant = named(planted, 'refuses');
  await expectCaught({ ...run, seeds: 1, plant, rule: 'not-converged' });
});
