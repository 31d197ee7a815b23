import { describe, expect, it } from 'vitest';
import { LIMITS } from '../../../../src/core/limits.js';
import { PACE } from '../../../../src/core/pace-limits.js';
import { REPAIR_LIMITS } from '../../../../src/core/repair/repair-limits.js';
import { eachTurn } from '../../../../src/host/turn.js';
import { LinkWindow } from '../../../../src/node/repair/link-window.js';
import { RepairPace } from '../../../../src/node/repair/repair-pace.js';
import {
  paceOfPlan,
  paceOfRepair,
  sourceLimit,
  streamLimit,
} from '../../../../src/node/repair/stream-pace.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';
import { SimProcess } from '../../../../src/sim/sim-process.js';

const MIB = 1024 * 1024;
const ABORT = { signal: new AbortController().signal, checkpoint: () => undefined };
const FOR_MS = 2_000;

function groupOn(clock: SimProcess) {
  return { clock, pace: new RepairPace(clock), nodeIds: ['a', 'b'], isFar: false, ...ABORT };
}

/** Runs `streams` loops for a while, and returns the MiB per second that they passed together. */
async function rateOf(
  streams: number,
  make: (clock: SimProcess) => (stream: number) => Promise<number>,
): Promise<number> {
  const scheduler = new Scheduler(eachTurn);
  const clock = new SimProcess('n0', scheduler);
  const pass = make(clock);
  const endMs = clock.monotonicMs() + FOR_MS;
  let bytes = 0;
  const loops = Array.from({ length: streams }, async (_, stream) => {
    while (clock.monotonicMs() < endMs) {
      const passed = await pass(stream);
      if (clock.monotonicMs() <= endMs) bytes += passed;
    }
  });
  await scheduler.settle(Promise.all(loops), 10 * FOR_MS);
  return (bytes * 1000) / FOR_MS / MIB;
}

it("sixteen streams share the operator's limit", async () => {
  const measured = await rateOf(16, (clock) => {
    const limit = streamLimit({ clock }, () => 64 * MIB);
    return async () => {
      const group = paceOfPlan(groupOn(clock), limit, new LinkWindow(clock));
      await group.bulkPace(group.pageBytes());
      return group.pageBytes();
    };
  });
  expect(measured / 64).toBeCloseTo(1, 1);
});

it('a source serves 256 MiB/s to all receivers together', async () => {
  const page = { kind: 'fetched', records: [new Uint8Array(MIB)] } as const;
  const measured = await rateOf(40, (clock) => {
    const serve = sourceLimit({ clock });
    return () => serve(async () => page).then(() => MIB);
  });
  expect(measured / 256).toBeCloseTo(1, 1);
});

it.each([
  { share: 0.8, isFar: false, isSmall: true },
  { share: 0.8, isFar: true, isSmall: false },
  { share: 1, isFar: false, isSmall: false },
])(
  'a repair has small pages only among near and busy owners: %j',
  async ({ share, isFar, isSmall }) => {
    const clock = new SimProcess('n0', new Scheduler(eachTurn));
    const pace = new RepairPace(clock);
    const reply = {
      kind: 'applied',
      queuedBytes: 0,
      clients: { state: share < 1 ? 'served' : 'none', pressure: 0, share },
    } as const;
    await pace
      .watch('b', { name: 'b', distance: 'near', call: async () => reply }, async () => undefined)
      .call({ kind: 'apply', copies: [], drops: [] });
    const limitOf = (rate: number) => streamLimit({ clock }, () => rate);
    const group = paceOfRepair({ ...groupOn(clock), pace, isFar }, limitOf(MIB), limitOf(64 * MIB));
    for (const bytes of [group.fetchBytes(), group.pageBytes()])
      expect(bytes <= PACE.pages.turnBytes).toBe(isSmall);
  },
);

describe('a node that stores pages more slowly than they arrive', () => {
  it('asks for no further page while one waits for its turn', async () => {
    const scheduler = new Scheduler(eachTurn);
    const clock = new SimProcess('n0', scheduler);
    const { nearBytes } = REPAIR_LIMITS.window;
    const stored = new LinkWindow(clock, nearBytes);
    const limit = streamLimit({ clock }, () => LIMITS.planBytesPerSecond);
    const copies = [{ dataKey: new Uint8Array(0), record: new Uint8Array(PACE.pages.nearBytes) }];
    const WRITE_MS = 1_000;
    const applied = {
      kind: 'applied',
      queuedBytes: 0,
      clients: { state: 'none', pressure: 0 },
    } as const;
    const call = () =>
      new Promise<typeof applied>((resolve) => clock.after(WRITE_MS, () => resolve(applied)));
    const store = stored.limit({ name: 'own', distance: 'here', call }, () => undefined);
    const waitAfter = async (pages: number): Promise<number> => {
      const startMs = clock.monotonicMs();
      const writes = Array.from({ length: pages }, () =>
        store.call({ kind: 'apply', copies, drops: [] }),
      );
      await paceOfPlan(groupOn(clock), limit, stored).bulkPace(1);
      const waitedMs = clock.monotonicMs() - startMs;
      await Promise.all(writes);
      return Math.round(waitedMs / WRITE_MS);
    };
    const permits = nearBytes / PACE.pages.nearBytes;
    // The window grows to its maximum.
    await scheduler.settle(waitAfter(4 * permits), 100 * WRITE_MS);

    expect(await scheduler.settle(waitAfter(permits), 10 * WRITE_MS)).toBe(0);
    expect(await scheduler.settle(waitAfter(permits + 1), 10 * WRITE_MS)).toBe(1);
  });
});
