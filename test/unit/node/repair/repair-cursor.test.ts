import { expect, it } from 'vitest';
import { cursorAt } from '../../../../src/node/repair/repair-cursor.js';

it('a plan has the same hash as in release 0.7.0, so that its job resumes after an upgrade', () => {
  const runs = [{ from: 0, to: 8 }];
  const group = { namespace: 1, owners: ['a', 'b'], runs, indexes: [3], ranges: 1 };
  expect(cursorAt([group, { ...group, isMoving: true }]).plan).toBe('0a2f02e5b497b450');
});
