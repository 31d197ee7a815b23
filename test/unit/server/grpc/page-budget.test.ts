import { expect, it, vi } from 'vitest';
import { displacedBy } from '../../../../src/core/fair-share.js';
import { SCAN_LIMITS } from '../../../../src/core/scan/scan-limits.js';
import { eachTurn } from '../../../../src/host/turn.js';
import { PageBudget } from '../../../../src/server/grpc/page-budget.js';
import { MetricsRecorder } from '../../../../src/sim/recorders.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';
import { SimProcess } from '../../../../src/sim/sim-process.js';

const { pageBytes } = SCAN_LIMITS;

function streamOf(user: string, connection: number) {
  return {
    owner: { user, connection: `${user} ${connection}` },
    patienceMs: 1_000,
    evict: vi.fn(),
  };
}

it('a user with many connections gets half of the memory, and evicts no page of a smaller one', async () => {
  const scheduler = new Scheduler(eachTurn);
  const env = { clock: new SimProcess('n1', scheduler), metrics: new MetricsRecorder() };
  const budget = new PageBudget(env, 8 * pageBytes);
  const { signal } = new AbortController();
  const many = Array.from({ length: 8 }, (_, i) => streamOf('ann', i));
  const granted = await Promise.all(many.map((one) => budget.reserve(one, 0, signal)));
  expect(granted.filter(Boolean)).toHaveLength(4);
  const slow = streamOf('bob', 0);
  expect(await budget.reserve(slow, 0, signal)).toBe(true);
  budget.charge(slow, pageBytes);
  const waiting = budget.reserve(streamOf('ann', 9), 9_000, signal);
  expect(await scheduler.settle(waiting, 10_000)).toBe(false);
  expect(slow.evict).not.toHaveBeenCalled();
});

it('a place goes only to a user who has at least two fewer', () => {
  const open = [streamOf('bob', 0), streamOf('ann', 0), streamOf('ann', 1)];
  const loserTo = (user: string): unknown => displacedBy(streamOf(user, 9).owner, open)?.owner.user;
  expect(['ann', 'bob', 'eve'].map(loserTo)).toEqual([undefined, undefined, 'ann']);
});

it('the streams of one slow connection let each other finish their pages', async () => {
  const scheduler = new Scheduler(eachTurn);
  const env = { clock: new SimProcess('n1', scheduler), metrics: new MetricsRecorder() };
  const budget = new PageBudget(env, 3 * pageBytes);
  const [sending, next] = [streamOf('ann', 0), streamOf('ann', 0)];
  budget.charge(sending, pageBytes);
  scheduler.after(7_000, () => budget.release(sending));
  const waiting = budget.reserve(next, 9_000, new AbortController().signal);
  expect(await scheduler.settle(waiting, 10_000)).toBe(true);
  expect(sending.evict).not.toHaveBeenCalled();
});

/** 100 streams without a deadline get or await a page, and read none. The budget is that of 512 MiB. */
async function paused(bytes: number) {
  const scheduler = new Scheduler(eachTurn);
  const metrics = new MetricsRecorder();
  const budget = new PageBudget(
    { clock: new SimProcess('n1', scheduler), metrics },
    64 * pageBytes,
  );
  const open = (connection: number, patienceMs: number = SCAN_LIMITS.patienceMs.max) => {
    const stream = { ...streamOf('ann', connection), patienceMs };
    return { stream, granted: budget.reserve(stream, 600_000, new AbortController().signal) };
  };
  const streams = Array.from({ length: 100 }, (_, i) => open(i));
  for (const { stream, granted } of streams)
    void granted.then((has) => has && budget.charge(stream, bytes));
  await scheduler.advance(2_000);
  const evictions = (): number => metrics.value('kv_page_evictions_total');
  return { scheduler, metrics, open, evictions };
}

it.each([1, 2])('streams wait for minutes behind unread pages of %i MiB', async (size) => {
  const { scheduler, metrics, evictions } = await paused(size * pageBytes);
  await scheduler.advance(290_000);
  expect(evictions()).toBe(0);
  expect(metrics.value('kv_page_memory_bytes')).toBeLessThanOrEqual(64 * pageBytes);
  await scheduler.advance(10_000);
  expect(evictions()).toBeGreaterThan(0);
});

it('newcomers get the spare pages at once, and then each one that starves ends one stream', async () => {
  const { scheduler, open, evictions } = await paused(2 * pageBytes);
  for (const { granted } of [open(100), open(101), open(102, 500), open(103, 500)])
    expect(await scheduler.settle(granted, 1)).toBe(true);
  expect(evictions()).toBe(0);
  expect(await scheduler.settle(open(104, 500).granted, 1_000)).toBe(true);
  expect(evictions()).toBe(1);
});
