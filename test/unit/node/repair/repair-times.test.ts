import { expect, it, vi } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { RepairTimes } from '../../../../src/node/repair/repair-times.js';
import { StoreUnderTest } from '../../../support/store/store-harness.js';

it('repair times are read again after a failed read', async () => {
  const { store, clock, log } = await StoreUnderTest.open();
  const parts = { store, clock, log: log.logger('repair') };
  const runs = [{ from: 0, to: 8 }];
  await new RepairTimes(parts).note(1, runs, 5);
  vi.spyOn(store, 'scan').mockImplementationOnce(() => {
    throw new KvError('KV_STORE_FAILED', 'too many open files');
  });
  const times = new RepairTimes(parts);
  await expect(times.recover()).rejects.toThrow('too many open files');
  await times.recover();
  expect(times.oldest(1, runs)).toBe(5);
});
