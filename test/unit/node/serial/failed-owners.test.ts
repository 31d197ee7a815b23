import { expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { eachTurn } from '../../../../src/host/turn.js';
import { FailedOwners } from '../../../../src/node/serial/failed-owners.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';
import { SimProcess } from '../../../../src/sim/sim-process.js';

const FEES = { namespace: 1, token: 7, partition: Buffer.from('fees') };

it.each([
  ['KV_NOT_READY', 30, true],
  ['KV_WRITE_TIMEOUT', 2_000, true],
  ['KV_WRITE_TIMEOUT', 30, false],
  ['KV_READ_TIMEOUT', 30, false],
  ['KV_OVERLOADED', 2_000, false],
] as const)(
  '%s for a request with %i ms counts against its owner: %s',
  (code, deadlineMs, counts) => {
    const owners = new FailedOwners(new SimProcess('n1', new Scheduler(eachTurn)));
    expect(owners.note('a', new KvError(code, 'failed'), { sentMs: 0, deadlineMs })).toBe(counts);
    expect([owners.has('a', FEES), owners.has('b', FEES)]).toEqual([counts, false]);
  },
);

it('an owner that is cut off in one partition keeps its others', () => {
  const owners = new FailedOwners(new SimProcess('n1', new Scheduler(eachTurn)));
  owners.noteCutOff('a', FEES);
  const shop = { ...FEES, partition: Buffer.from('shop') };
  expect([owners.has('a', FEES), owners.has('a', shop), owners.has('b', FEES)]).toEqual([
    true,
    false,
    false,
  ]);
});
