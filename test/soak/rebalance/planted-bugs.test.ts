import { describe, it } from 'vitest';
import { UnownedRangeCleaner } from '../../../src/node/cleanup/unowned-range-cleaner.js';
import { GroupRepairs } from '../../../src/node/repair/group-repair.js';
import { expectCaught, inMethod } from '../../support/sim/find-violation.js';

describe('the simulator detects an incorrect ring change when', { timeout: 600_000 }, () => {
  it('no data is moved', async () => {
    const plant = inMethod(
      GroupRepairs.prototype,
      'run',
      (right) =>
        async function (this: GroupRepairs, group, options) {
          return options.isEnough === undefined ? await right.call(this, group, options) : 'alone';
        },
    );
    const hunt = { seeds: 6, minutes: 3.5, ringChanges: true } as const;
    await expectCaught({ ...hunt, plant, rule: 'acknowledged-write-lost' });
  });

  it('a node keeps the data of a range it no longer owns', async () => {
    const plant = inMethod(UnownedRangeCleaner.prototype, 'start', () => () => undefined);
    await expectCaught({ seeds: 3, minutes: 1.5, ringChanges: true, plant, rule: 'left-over' });
  });
});
