import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { MetadataChange } from '../../../../src/core/metadata/cluster-metadata.js';
import { SLOT_COUNT, slotOf } from '../../../../src/core/ring/token.js';
import { STORE_LIMITS } from '../../../../src/core/store-limits.js';
import { idOf } from '../../../support/metadata/states.js';
import { CleanerUnderTest, FOREIGN, OWN, PARTS, slotsOf } from './cleaner-harness.js';

const ALL = { from: 0, to: SLOT_COUNT };
const SOON = STORE_LIMITS.leftoverAfterMs + 2_000;
const LEAVE: MetadataChange = { kind: 'stage-leave', nodeId: idOf(4), isDead: false };

let under: CleanerUnderTest;

beforeEach(async () => {
  under = await CleanerUnderTest.open();
});

afterEach(async () => {
  await under.stop();
  expect(under.views.listeners).toBe(0);
});

describe('an on-demand clear', () => {
  const never = new AbortController().signal;
  const [token] = FOREIGN as [number];
  const run = { from: slotOf(token), to: slotOf(token) + 1 };

  it('removes everything in a range before a plan writes there', async () => {
    await under.putAll();
    under.views.change(LEAVE, { kind: 'begin-plan' });
    expect(under.slots()).toContain(run.from);
    const clearing = under.cleaner.clear(1, [run], never);
    expect(await under.scheduler.settle(clearing, 60_000)).toBe(1);
    expect(under.store.watermarks.within(1, run).filter(({ value }) => value > 0)).toEqual([]);
    expect(under.slots()).toEqual(slotsOf(PARTS.filter((one) => one !== token)));
    expect(under.counted('records_total')).toBe(1);
  });

  it('is rejected if the node now owns the range or has no cluster', async () => {
    await under.putAll();
    const own = { from: slotOf(OWN[0]!), to: slotOf(OWN[0]!) + 1 };
    const refused = { code: 'KV_EPOCH_CHANGED' };
    const failure = expect(under.cleaner.clear(1, [own], never)).rejects.toMatchObject(refused);
    await under.scheduler.advance(1_000);
    await failure;
    await under.stop();
    under.enter(undefined);
    const again = expect(under.cleaner.clear(1, [run], never)).rejects.toMatchObject(refused);
    await under.scheduler.advance(1_000);
    await again;
    expect(under.slots()).toHaveLength(16);
  });

  it('works even if the namespace has been dropped', async () => {
    await under.put({ namespace: 2, token });
    expect(await under.scheduler.settle(under.cleaner.clear(2, [run], never), 60_000)).toBe(1);
  });

  it('interrupts background cleanup, which resumes afterwards', async () => {
    await under.putAll(PARTS, 600);
    under.cleaner.start();
    await under.scheduler.until(() => under.counted('records_total') > 0, SOON);
    expect(under.slots()).toContain(slotOf(FOREIGN[3]!));
    const last = { from: slotOf(FOREIGN[3]!), to: slotOf(FOREIGN[3]!) + 1 };
    const clearing = under.cleaner.clear(1, [last], never);
    expect(await under.scheduler.settle(clearing, 60_000)).toBe(600);
    expect(under.slots()).toContain(slotOf(FOREIGN[2]!));
    await under.scheduler.advance(2 * SOON);
    expect(under.slots()).toEqual(slotsOf(OWN));
    expect(under.counted('records_total')).toBe(4 * 600);
  });

  it('waits for the previous one to finish', async () => {
    await under.putAll(FOREIGN, 600);
    const order: string[] = [];
    const runs = FOREIGN.slice(0, 2).map((one) => ({ from: slotOf(one), to: slotOf(one) + 1 }));
    const both = runs.map((one, i) =>
      under.cleaner.clear(1, [one], never).then((records) => {
        order.push(`${i} ${records} ${under.slots().length}`);
      }),
    );
    await under.scheduler.settle(Promise.all(both), 60_000);
    expect(order).toEqual(['0 600 3', '1 600 2']);
  });

  it('stops on its abort signal, whether queued or running, and when the node stops', async () => {
    await under.putAll(FOREIGN, 600);
    const ended = { code: 'KV_NOT_READY' };
    const [first, second] = [new AbortController(), new AbortController()];
    const clearings = [first, second].map(({ signal }) =>
      expect(under.cleaner.clear(1, [ALL], signal)).rejects.toMatchObject(ended),
    );
    second.abort();
    await clearings[1];
    await under.scheduler.until(() => under.counted('records_total') > 0, 60_000);
    first.abort();
    await clearings[0];
    const whole = expect(under.cleaner.clear(1, [ALL], never)).rejects.toMatchObject(ended);
    await under.scheduler.advance(1);
    await under.stop();
    await whole;
    await expect(under.cleaner.clear(1, [ALL], never)).rejects.toMatchObject(ended);
    expect(under.slots().length).toBeGreaterThan(0);
  });
});
