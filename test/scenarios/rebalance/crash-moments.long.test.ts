import { describe, expect, it } from 'vitest';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { MOVE_MS } from '../../support/cluster/changing-cluster.js';
import { momentsOf, type Moment } from '../../support/rebalance/crash-moments.js';
import { DECOMMISSION, JOIN } from '../../support/rebalance/crashed-plans.js';
import { PlannedRun, type CrashedPlan } from '../../support/rebalance/planned-run.js';
import { StoreUnderTest } from '../../support/store/store-harness.js';

/** How many events to sample per plan. */
const EVENTS = 4;
const ALL = { gte: Uint8Array.of(0), lt: Uint8Array.of(0xff) };

/** Returns the state that survives a crash: the node's sent message count and its disk contents. */
async function leftBy(
  plan: CrashedPlan,
  victim: string,
  { event, left }: Pick<Moment, 'event' | 'left'>,
): Promise<string> {
  const run = await PlannedRun.of(plan, victim);
  const { network } = run.cluster;
  const { latencyMs } = network.options;
  let sent = 0;
  const counted = (from: string, to: string): number => {
    if (from === victim) sent += 1;
    return latencyMs(from, to);
  };
  network.options = { ...network.options, latencyMs: counted };
  run.begin();
  await run.cluster.until(() => run.events() === event, MOVE_MS);
  // Count before the kill, because the connection resets are not messages from the victim.
  const sentBefore = sent;
  run.cluster.kill(victim, left);
  const { disk } = run.cluster.machine(victim);
  // The disk shows a frame that was in flight only once its log has been opened again.
  const store = new StoreUnderTest();
  store.disk = disk.copy();
  await store.openRecords();
  const entries = ['meta', SHARD_FOLDER].flatMap((folder) =>
    store.disk
      .keys(folder, ALL)
      .map(
        (key) => `${key.toHex()}=${(store.disk.valueOf(folder, key) ?? new Uint8Array()).toHex()}`,
      ),
  );
  return [sentBefore, ...entries].join('\n');
}

/** Samples events that are not crash points, evenly up to the last relevant message. */
function passedOver(moments: readonly Moment[]): readonly number[] {
  const tried = new Set(moments.map(({ event }) => event));
  const last = moments.findLast(({ left }) => left === 'lost')?.event;
  return Array.from({ length: last ?? 0 }, (_, event) => event)
    .filter((event) => !tried.has(event))
    .filter((_, i, { length }) => i % Math.floor(length / EVENTS) === 0);
}

describe('a crash after a skipped event', () => {
  it.each([
    ['n1', JOIN],
    ['n2', DECOMMISSION],
  ])('leaves %s in the same state as a recent crash point', async (victim, plan) => {
    const moments = await momentsOf(plan, victim);
    const events = passedOver(moments);
    expect(events.length).toBeGreaterThanOrEqual(EVENTS);
    for (const event of events) {
      const before = moments.filter((moment) => moment.event < event).slice(-3);
      const known = new Set<string>();
      for (const moment of before) known.add(await leftBy(plan, victim, moment));
      for (const left of ['lost', 'kept'] as const)
        expect(known.has(await leftBy(plan, victim, { event, left })), `${event}`).toBe(true);
    }
  });
});
