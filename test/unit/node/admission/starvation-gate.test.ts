import { expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { StarvationGate } from '../../../../src/node/admission/starvation-gate.js';
import { readRequest } from '../../../../src/redis/data/requests.js';
import { eachTurn } from '../../../../src/host/turn.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';
import { SimProcess } from '../../../../src/sim/sim-process.js';
import { SharedProcessor } from '../../../support/shared-processor.js';

const REQUEST = readRequest('get', 'default', Uint8Array.of(1));
const READ = { found: false, value: undefined, version: undefined, expiresAtMs: undefined };
const RESULT = { kind: 'read', coordinator: 'n1', tookMs: 0, trace: undefined, ...READ } as const;

/** Returns the successes of 500 callers in 20 s, on a node that can do 50 operations a second. */
async function successes(isStarved: boolean): Promise<number> {
  const scheduler = new Scheduler(eachTurn);
  const clock = new SimProcess('n1', scheduler);
  const processor = new SharedProcessor(clock, 20);
  const gate = new StarvationGate({
    clock,
    isStarved: () => isStarved,
    execute: (_request, ms, done) => processor.run(ms, (error) => done(error ?? RESULT)),
  });
  let count = 0;
  const call = (): void =>
    gate.execute(REQUEST, 2_000, (result) => {
      if (!(result instanceof KvError)) count += 1;
      clock.after(100, call);
    });
  for (let caller = 0; caller < 500; caller++) call();
  await scheduler.advance(20_000);
  return count;
}

it('keeps a starved node near its capacity, where it would otherwise finish nothing', async () => {
  expect(await successes(false)).toBe(0);
  expect(await successes(true)).toBeGreaterThan(800);
});
