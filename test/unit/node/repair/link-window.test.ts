import { describe, expect, it } from 'vitest';
import { expected, KvError } from '../../../../src/core/errors.js';
import { REPAIR_LIMITS } from '../../../../src/core/repair/repair-limits.js';
import type { RepairRequestBody } from '../../../../src/core/repair/repair-messages.js';
import { pause } from '../../../../src/env/pause.js';
import { eachTurn } from '../../../../src/host/turn.js';
import { LinkWindow } from '../../../../src/node/repair/link-window.js';
import type { RepairPartner } from '../../../../src/node/repair/repair-partner.js';
import { Scheduler } from '../../../../src/sim/scheduler.js';
import { SimProcess } from '../../../../src/sim/sim-process.js';
import { TrafficRules } from '../../../../src/sim/traffic-rules.js';

const KEY = new Uint8Array(0);
const PAGE_BYTES = REPAIR_LIMITS.batchBytes;
const clients = { state: 'none', pressure: 0 } as const;

interface Copy {
  readonly kind?: 'scan' | 'fetch' | 'apply';
  readonly bytesPerMs: number;
  readonly roundTripMs?: number;
  readonly recordBytes?: number;
  readonly streams?: number;
  readonly forMs?: number;
}

/** Lets three nodes copy over one link. Returns the bytes that crossed, and those that came in time. */
async function copy(given: Copy, hasWindow = true) {
  const {
    kind = 'scan',
    roundTripMs = 40,
    recordBytes = 16_384,
    streams = 16,
    forMs = 60_000,
  } = given;
  const scheduler = new Scheduler(eachTurn);
  const clock = new SimProcess('n1', scheduler);
  const link = new TrafficRules();
  const record = new Uint8Array(recordBytes);
  const copiesIn = (bytes: number) =>
    Array.from({ length: Math.max(1, bytes / recordBytes) }, () => ({ dataKey: KEY, record }));
  const total = { crossed: 0, stored: 0 };
  const call: RepairPartner['call'] = async (request, timeoutMs = REPAIR_LIMITS.requestMs) => {
    let copies = request.kind === 'apply' ? request.copies : [];
    if (request.kind === 'scan') copies = copiesIn(request.pageBytes);
    if (request.kind === 'fetch') copies = copiesIn(request.dataKeys.length * recordBytes);
    const bytes = copies.length * recordBytes;
    const tookMs =
      roundTripMs + link.queue({ from: 'a', to: 'b', bytes }, scheduler.nowMs(), given.bytesPerMs);
    await pause(clock, Math.min(tookMs, timeoutMs));
    total.crossed += bytes;
    if (tookMs > timeoutMs) throw new KvError('KV_READ_TIMEOUT', 'too late');
    total.stored += bytes;
    if (kind === 'fetch') return { kind: 'fetched', records: copies.map(() => record) };
    if (kind === 'apply') return { kind: 'applied', queuedBytes: 0, clients };
    return { kind: 'scanned', copies, until: KEY, clients };
  };
  const page = copiesIn(PAGE_BYTES);
  const request: RepairRequestBody = {
    ...{ runs: [], after: KEY, pageBytes: PAGE_BYTES },
    ...{ kind, dataKeys: page.map(() => KEY), copies: page, drops: [] },
  };
  const stream = async (partner: RepairPartner): Promise<void> => {
    await partner.call({ kind: 'begin', runs: [] });
    while (scheduler.nowMs() < forMs) await partner.call(request).catch(expected);
  };
  for (const name of ['n1', 'n2', 'n3']) {
    const partner = hasWindow
      ? new LinkWindow(clock).limit({ name, distance: 'far', call }, () => undefined)
      : { name, distance: 'far' as const, call };
    for (let i = 0; i < streams; i++) void stream(partner);
  }
  await scheduler.advance(forMs);
  return total;
}

describe('the window of a link', () => {
  it.each<Copy>([
    { bytesPerMs: 500 },
    { bytesPerMs: 500, kind: 'fetch' },
    { bytesPerMs: 500, kind: 'apply' },
    { bytesPerMs: 500, recordBytes: PAGE_BYTES },
    { bytesPerMs: 500, roundTripMs: 600 },
    { bytesPerMs: 50 },
  ])('fills a slow link and wastes nothing: %o', async (given) => {
    const capacity = given.bytesPerMs * 60_000;
    const { crossed, stored } = await copy(given);
    expect(stored).toBe(crossed);
    expect(stored).toBeGreaterThan(0.9 * capacity);
    expect((await copy(given, false)).stored).toBeLessThan(0.5 * capacity);
  });

  it.each<Copy>([
    { bytesPerMs: 1_250_000, roundTripMs: 0.4, forMs: 500 },
    { bytesPerMs: 125_000, forMs: 8_000 },
    { bytesPerMs: 125_000, forMs: 8_000, kind: 'apply' },
    { bytesPerMs: 125_000, roundTripMs: 200, streams: 1 },
  ])('does not slow a fast link: %o', async (given) => {
    const ratio = (await copy(given)).stored / (await copy(given, false)).stored;
    expect(ratio).toBeGreaterThan(0.97);
  });

  it('reports a split batch as forwarded only to the nodes that got every part', async () => {
    const copies = [1, 2, 3].map((i) => ({
      dataKey: Uint8Array.of(i),
      record: new Uint8Array(300_000),
    }));
    const applied: number[] = [];
    const call: RepairPartner['call'] = (request) => {
      if (request.kind !== 'apply') throw new Error('expected a batch');
      const forwarded = applied.length === 0 ? ['a'] : request.forwardTo;
      applied.push(...request.copies.map(({ dataKey }) => dataKey[0]!));
      return Promise.resolve({ kind: 'applied', queuedBytes: 0, clients, forwarded });
    };
    const partner = new LinkWindow({ monotonicMs: () => 0 }).limit(
      { name: 'n2', distance: 'far', call },
      () => undefined,
    );
    const reply = await partner.call({ kind: 'apply', copies, drops: [], forwardTo: ['a', 'b'] });
    expect(reply).toMatchObject({ forwarded: ['a'] });
    expect(applied).toEqual([1, 2, 3]);
  });
});
