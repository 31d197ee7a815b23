import { describe, expect, it, onTestFinished } from 'vitest';
import type { NodeReport } from '../../../../src/core/views/node-views.js';
import { TaskGroup } from '../../../../src/env/task-group.js';
import { PlanTracker } from '../../../../src/node/rebalance/plan-tracker.js';
import { defined } from '../../../support/defined.js';
import { idOf } from '../../../support/metadata/states.js';
import { StoreUnderTest } from '../../../support/store/store-harness.js';
import { fourNodes, ViewsUnderTest } from '../cleanup/views-under-test.js';

const MIB = 1024 ** 2;
/** The fourth node leaves, so each of the others gains a third of this. */
const LOAD_BYTES = 300_000 * MIB;

/** Runs a plan in which three nodes each receive `bytesPerSecond`, and tracks it on the first. */
async function planAt(bytesPerSecond: number) {
  const under = await StoreUnderTest.open();
  const views = new ViewsUnderTest(fourNodes());
  views.change({ kind: 'stage-leave', nodeId: idOf(4), isDead: false }, { kind: 'begin-plan' });
  const plan = defined(views.now.metadata.plan).id;
  const startMs = under.clock.monotonicMs();
  const reportOf = (nodeId: string): NodeReport => {
    const seconds = nodeId === idOf(4) ? 0 : (under.clock.monotonicMs() - startMs) / 1000;
    const movedBytes = Math.round(bytesPerSecond * seconds);
    return { loadBytes: LOAD_BYTES + movedBytes, planReport: { plan, movedBytes } } as NodeReport;
  };
  let tasks = new TaskGroup(under.clock);
  const stop = () => under.scheduler.settle(tasks.stop(), 60_000);
  onTestFinished(stop);
  const start = (): PlanTracker => {
    tasks = new TaskGroup(under.clock);
    const tracker = new PlanTracker({
      ownId: idOf(1),
      clock: under.clock,
      log: under.log.logger('store'),
      metadata: views,
      liveness: { stateOf: () => 'up' },
      tasks,
      store: under.store,
      fetch: (nodeIds: readonly string[]) =>
        Promise.resolve(new Map(nodeIds.map((id) => [id, reportOf(id)]))),
    } as unknown as ConstructorParameters<typeof PlanTracker>[0]);
    tracker.start();
    return tracker;
  };
  const tracker = start();
  const run = async (ms: number): Promise<void> => {
    const untilMs = under.clock.monotonicMs() + ms;
    while (under.clock.monotonicMs() < untilMs) {
      tracker.add(plan, bytesPerSecond);
      await under.scheduler.advance(1_000);
    }
  };
  return { under, views, plan, tracker, run, stop, start };
}

describe('the rate of a plan', () => {
  it('gives its time left', async () => {
    const { tracker, plan, run } = await planAt(50 * MIB);
    await run(100_000);
    expect(defined(tracker.report(plan).progress?.leftMs) / 1_900_000).toBeCloseTo(1, 1);
  });

  it('is kept for later previews, also after the plan and a restart', async () => {
    const { under, views, plan, tracker, run, stop, start } = await planAt(50 * MIB);
    await run(30_000);
    const rate = defined(tracker.measuredRate);
    expect(rate.plan).toBe(plan);
    expect(rate.bytes / (50 * MIB)).toBeCloseTo(1, 1);
    views.step('write-both', 'read-new', 'done');
    await stop();
    const restarted = start();
    await under.scheduler.advance(5_000);
    expect(restarted.measuredRate).toEqual(rate);
  });

  it('is not kept if the limit on streaming decided it', async () => {
    const { tracker, run } = await planAt(1000 * MIB);
    await run(30_000);
    expect(tracker.measuredRate).toBeUndefined();
  });
});
