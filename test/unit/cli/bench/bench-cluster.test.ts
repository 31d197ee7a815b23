import { expect, it } from 'vitest';
import { checkFits, promisesFresh, watchDisks } from '../../../../src/cli/bench/bench-cluster.js';
import { eachTurn } from '../../../../src/host/turn.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';
import { SimProcess } from '../../../../src/sim/sim-process.js';

const free = (bytes: number) =>
  new Map(['n1', 'n2', 'n3'].map((name) => [name, { dc: 'a', bytes }]));

it('expects fresh reads only where the replicas of reads and writes overlap', () => {
  const fresh = (copies: Record<string, number>) =>
    ['any', 'one', 'two', 'local-quorum', 'quorum'].filter((level) =>
      promisesFresh(level, copies, false),
    );
  expect(fresh({ a: 3 })).toEqual(['two', 'local-quorum', 'quorum']);
  expect(fresh({ a: 2, b: 2 })).toEqual(['quorum']);
});

it('refuses data whose replicas do not fit', () => {
  checkFits(900, { a: 2 }, free(1_000));
  expect(() => checkFits(900, { a: 3 }, free(1_000))).toThrow('lower --keys');
});

it('stops a run before a disk is full', async () => {
  const [scheduler, stop] = [new Scheduler(eachTurn), new AbortController()];
  const clock = new SimProcess('bench', scheduler);
  let left = 1_000;
  await scheduler.settle(
    watchDisks(free(left), async () => free((left -= 300)), { clock, stop }),
    60_000,
  );
  expect([left, stop.signal.reason]).toMatchObject([100, { code: 'KV_DISK_FULL' }]);
});
