import { expect, it } from 'vitest';
import { shareOf } from '../../../../src/cli/restore/share-flags.js';
import { workersText } from '../../../../src/core/backup/restore-state.js';

it('reads a share and a number of jobs', () => {
  expect(shareOf({})).toEqual({ worker: 1, workers: 1, job: 0, jobs: 1 });
  expect(shareOf({ worker: '3/300', jobs: '4', 'temp-dir': '/x' })).toEqual({
    worker: 3,
    workers: 300,
    job: 0,
    jobs: 4,
  });
  expect(() => shareOf({ worker: '1/2' })).toThrow('--temp-dir');
});

it.each(['', '3', '0/4', '5/4', '1/0', '-1/4', '1.5/4', '1/4097', '1/2/3', '1e1/20'])(
  'refuses the share %j',
  (worker) => {
    expect(() => shareOf({ worker, 'temp-dir': '/x' })).toThrow('is not a share');
  },
);

it.each(['', '0', '65', '1.5', 'all'])('refuses %j jobs', (jobs) => {
  expect(() => shareOf({ jobs })).toThrow('from 1 to 64');
});

it('names any number of workers in one line', () => {
  expect(workersText([2, 3, 4, 7])).toBe('workers 2-4, 7');
  const odd = Array.from({ length: 2_048 }, (_, at) => 2 * at + 1);
  expect(workersText(odd)).toMatch(/^workers 1, 3, .*, 23 and more$/);
});
