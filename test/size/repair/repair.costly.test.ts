import { expect, it } from 'vitest';
import { measureRepair } from '../../../bench/size/repair.js';

const FULL_SLOT_RECORDS = 95_000;
/** The missed value with its header and checksum. */
const MISSED_BYTES = 10_262;

it.each([0.5, 1.5])(
  'repair of one key reads one value and under a twentieth of a full slot, at scale %s',
  async (scale) => {
    const costs = (await measureRepair(scale)).map((row) => row.costs);
    expect(costs.map((one) => one['value bytes'])).toEqual([
      MISSED_BYTES,
      0,
      0,
      MISSED_BYTES,
      0,
      0,
    ]);
    for (const one of costs) {
      expect(one.heads).toBeLessThan(FULL_SLOT_RECORDS / 20);
      expect(one['message bytes']).toBeLessThan(256 * 1024);
    }
  },
  240_000,
);
