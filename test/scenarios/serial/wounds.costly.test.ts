import { expect, it } from 'vitest';
import type { SerialIntent } from '../../../src/sim/serial/check-serial.js';
import { GroupCluster, X, Y } from '../../support/serial/group-cluster.js';

/** It takes an intent on `a`, and `b` decides. */
const YOUNGER: SerialIntent = {
  changes: [
    { cell: 'b', add: -1 },
    { cell: 'a', add: 1 },
  ],
};
/** It takes an intent on `note`, and `a` decides. */
const OLDEST: SerialIntent = {
  tests: [{ cell: 'note', is: '' }],
  changes: [{ cell: 'a', add: 1 }],
};

it('gives a key to the oldest call that has freed it, and not to an intent that waited longer', async () => {
  const stage = await GroupCluster.open();
  const [oldestDecide, youngerDecides] = [
    stage.hold(X, 'decide', 'a'),
    stage.hold(Y, 'decide', 'b'),
  ];
  const oldest = stage.begin(X, OLDEST);
  const younger = [];
  for (let i = 0; i < 3; i++) {
    await stage.scheduler.advance(15);
    younger.push(stage.begin(Y, YOUNGER));
  }
  await stage.scheduler.advance(15);

  oldestDecide.deliver();
  expect(await stage.run(oldest)).toMatchObject({ kind: 'applied' });
  youngerDecides.deliver();
  await stage.run(Promise.all(younger));

  expect(stage.at(Y).metrics.value('kv_serial_transactions_total', { result: 'aborted' })).toBe(1);
  expect(await stage.verdict()).toBeUndefined();
});
