import { assert, describe, expect, it } from 'vitest';
import { LIMITS } from '../../../../src/core/limits.js';
import { PACE } from '../../../../src/core/pace-limits.js';
import { REPAIR_LIMITS } from '../../../../src/core/repair/repair-limits.js';
import { eachTurn } from '../../../../src/host/turn.js';
import { RepairPace } from '../../../../src/node/repair/repair-pace.js';
import { SourceLimit, StreamPace } from '../../../../src/node/repair/stream-pace.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';
import { SimProcess } from '../../../../src/sim/sim-process.js';

const MIB = 1024 * 1024;
const ABORT = { signal: new AbortController().signal, checkpoint: () => undefined };
const FOR_MS = 2_000;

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

describe('sixteen streams', () => {
  it.each([
    { sources: 16, busy: 'none', isJoining: true, rate: 1024 },
    { sources: 1, busy: 'none', isJoining: true, rate: 256 },
    { sources: 16, busy: 'one', isJoining: true, rate: 1024 },
    { sources: 16, busy: 'all', isJoining: true, rate: 32 },
    { sources: 16, busy: 'all', isJoining: false, rate: 8 },
    { sources: 3, busy: 'all', isJoining: true, rate: 6 },
  ])('from $sources sources reach $rate MiB/s with $busy busy', async (given) => {
    const { sources, busy, isJoining, rate } = given;
    const slowest = (nodeIds: Iterable<string>) => {
      const [nodeId = ''] = nodeIds;
      const isBusy = busy === 'all' || (busy === 'one' && nodeId === 's0');
      const { min, max } = PACE.repair;
      return { nodeId, bytesPerSecond: isBusy ? min : max, why: '' };
    };
    const measured = await rateOf(16, (clock) => {
      const limit = (): number => LIMITS.planBytesPerSecond;
      const pace = new StreamPace({
        ownId: 'own',
        clock,
        pace: { slowest, isAnyBusy: () => false },
        limit,
        isJoining: () => isJoining,
      });
      return async (stream) => {
        const group = pace.of([`s${stream % sources}`, 'own'], ABORT).sources;
        assert(group !== undefined, 'a plan paces its sources');
        const bytes = Math.min(MIB, group.pageBytes(0));
        await group.pass(bytes, 0, [1]);
        return bytes;
      };
    });
    expect(measured / rate).toBeCloseTo(1, 1);
  });
});

it.each([
  [0, 256],
  [1, 16],
])(
  'a source under pressure %i serves %i MiB/s to all receivers together',
  async (pressure, rate) => {
    const page = { copies: [{ record: new Uint8Array(MIB / 4) }] };
    const measured = await rateOf(40, (clock) => {
      const limit = new SourceLimit({ clock, clients: () => ({ state: 'served', pressure }) });
      return async () => (await limit.serve(async () => page)).copies[0]!.record.length;
    });
    expect(measured / rate).toBeCloseTo(1, 1);
  },
);

it.each([
  { pressure: 0.2, isFar: false, isSmall: true },
  { pressure: 0.2, isFar: true, isSmall: false },
  { pressure: 0, isFar: false, isSmall: false },
])(
  'a repair has small pages only among near and busy owners: %j',
  async ({ pressure, isFar, isSmall }) => {
    const clock = new SimProcess('n0', new Scheduler(eachTurn));
    const pace = new RepairPace(clock);
    const reply = {
      kind: 'applied',
      queuedBytes: 0,
      clients: { state: 'served', pressure },
    } as const;
    await pace
      .watch('b', { name: 'b', call: async () => reply }, async () => undefined)
      .call({ kind: 'apply', copies: [], drops: [] });
    const streams = new StreamPace({
      ownId: 'a',
      clock,
      pace,
      limit: () => MIB,
      isJoining: () => false,
    });
    const group = streams.ofRepair(
      ['a', 'b'],
      { rate: MIB, bulkRate: () => 64 * MIB, isFar },
      ABORT,
    );
    for (const bytes of [group.fetchBytes(0), group.pageBytes()])
      expect(bytes <= PACE.repair.busyPageBytes).toBe(isSmall);
  },
);

describe('a node that stores pages more slowly than they arrive', () => {
  it('asks for no further page while one waits for its turn', async () => {
    const scheduler = new Scheduler(eachTurn);
    const clock = new SimProcess('n0', scheduler);
    const pace = new StreamPace({
      ownId: 'own',
      clock,
      pace: { slowest: () => undefined, isAnyBusy: () => false },
      limit: () => LIMITS.planBytesPerSecond,
      isJoining: () => true,
    });
    const WRITE_MS = 1_000;
    const applied = {
      kind: 'applied',
      queuedBytes: 0,
      clients: { state: 'none', pressure: 0 },
    } as const;
    const store = pace.queueWrites('own', {
      name: 'own',
      call: () => new Promise((resolve) => clock.after(WRITE_MS, () => resolve(applied))),
    });
    const waitAfter = async (pages: number): Promise<number> => {
      const startMs = clock.monotonicMs();
      const writes = Array.from({ length: pages }, () =>
        store.call({ kind: 'apply', copies: [], drops: [] }),
      );
      await pace.of(['source', 'own'], ABORT).sources?.pass(1, 0, [1]);
      const waitedMs = clock.monotonicMs() - startMs;
      await Promise.all(writes);
      return Math.round(waitedMs / WRITE_MS);
    };
    const { permits } = REPAIR_LIMITS.streamWrites;

    expect(await scheduler.settle(waitAfter(permits), 10 * WRITE_MS)).toBe(0);
    expect(await scheduler.settle(waitAfter(permits + 1), 10 * WRITE_MS)).toBe(1);
  });
});
