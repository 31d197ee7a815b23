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
