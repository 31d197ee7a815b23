import { expect, it } from 'vitest';
import { RepairTimes } from '../../../../src/node/repair/repair-times.js';
import { repairTimesKey } from '../../../../src/store/system-keys.js';
import { BadBlockDisk } from '../../../support/store/bad-block-disk.js';
import { StoreUnderTest } from '../../../support/store/store-harness.js';

it('repair times are read again after a failed read', async () => {
  const disk = new BadBlockDisk();
  const under = Object.assign(new StoreUnderTest(), { disk });
  const store = await under.reopen();
  await under.ruleOutRebuild();
  const { clock, log } = under;
  const parts = { store, clock, log: log.logger('repair') };
  const runs = [{ from: 0, to: 8 }];
  await new RepairTimes(parts).note(1, runs, 5);
  disk.badKey = repairTimesKey(1);
  const times = new RepairTimes(parts);
  await expect(times.recover()).rejects.toThrow('a bad block');
  disk.badKey = undefined;
  await times.recover();
  expect(times.oldest(1, runs)).toBe(5);
});

it('the oldest time of the same runs follows every change', async () => {
  const { store, clock, log } = await StoreUnderTest.open();
  const times = new RepairTimes({ store, clock, log: log.logger('repair') });
  const runs = [{ from: 0, to: 8 }];
  await times.note(1, [{ from: 0, to: 4 }], 5);
  expect(times.oldest(1, runs)).toBe(0);
  await times.begin(1, runs, 3);
  expect(times.oldest(1, runs)).toBe(3);
  await times.note(1, runs, 7);
  expect([times.oldest(1, runs), times.oldest(2, runs)]).toEqual([7, 0]);
  await times.forget(1, [{ from: 7, to: 8 }]);
  expect(times.oldest(1, runs)).toBe(0);
});
