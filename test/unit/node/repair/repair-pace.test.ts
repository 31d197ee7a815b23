import { beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { PACE } from '../../../../src/core/pace-limits.js';
import { REPAIR_LIMITS } from '../../../../src/core/repair/repair-limits.js';
import type { ClientLoad, RepairRequestBody } from '../../../../src/core/repair/repair-messages.js';
import { RepairPace } from '../../../../src/node/repair/repair-pace.js';
import type { RepairPartner } from '../../../../src/node/repair/repair-partner.js';

const APPLY: RepairRequestBody = { kind: 'apply', copies: [], drops: [] };
const COMPLETE: RepairRequestBody = {
  kind: 'complete',
  runs: [],
  watermarkMs: 0,
  boot: 1,
  agoMs: 5,
};
const MAX = PACE.repair.max;

let nowMs: number;
let pace: RepairPace;
/** How the partner handles the next request. */
let takesMs: number;
let queuedBytes: number;
let refusals: number;
let clients: ClientLoad['state'];
/** The pressure while the partner has clients. */
let pressure: number;
/** Whether the partner only reads records, rather than writing them. */
let reads: boolean;
let code: 'KV_OVERLOADED' | 'KV_UNREACHABLE' | 'KV_READ_TIMEOUT';
let calls: number;
let waits: number[];

const partner: RepairPartner = {
  name: 'n2',
  call: async () => {
    calls += 1;
    nowMs += takesMs;
    const load = { state: clients, pressure: clients === 'none' ? 0 : pressure };
    if (refusals === 0 && reads)
      return { kind: 'scanned', copies: [], until: undefined, clients: load };
    if (refusals === 0) return { kind: 'applied', queuedBytes, clients: load };
    refusals -= 1;
    throw new KvError(code, 'not now');
  },
};

beforeEach(() => {
  [nowMs, takesMs, queuedBytes, refusals, calls] = [0, 10, 0, 0, 0];
  code = 'KV_OVERLOADED';
  [clients, pressure, reads] = ['none', 1, false];
  waits = [];
  pace = new RepairPace({ monotonicMs: () => nowMs });
});

async function call(request: RepairRequestBody = APPLY, nodeId = 'b'): Promise<void> {
  const wait = async (delayMs: number): Promise<void> => {
    waits.push(delayMs);
    nowMs += delayMs;
  };
  await pace.watch(nodeId, partner, wait).call(request);
}

/** Sends several requests, far enough apart that each reply can change the rate. */
async function callRepeatedly(times: number): Promise<void> {
  for (let i = 0; i < times; i++) {
    nowMs += REPAIR_LIMITS.paceMs;
    await call();
  }
}

/** Serves clients for long enough that the rate reaches its maximum. */
async function serveClients(): Promise<void> {
  clients = 'served';
  await callRepeatedly(50);
  expect(rateOf('b')).toBe(MAX);
}

function rateOf(nodeId: string): number | undefined {
  return pace.slowest([nodeId])?.bytesPerSecond;
}

describe('the repair rate to a node', () => {
  it('stays at the maximum while the node replies normally', async () => {
    await callRepeatedly(20);
    expect(pace.slowest(['a', 'b'])).toEqual({ nodeId: 'a', bytesPerSecond: MAX, why: '' });
  });

  it('halves when the node rejects a request, which is retried after a delay', async () => {
    refusals = 2;
    await call();
    expect(calls).toBe(3);
    expect(waits).toEqual([REPAIR_LIMITS.refusedMs, 2 * REPAIR_LIMITS.refusedMs]);
    // Rejections halve the rate at most once per interval, and the successful reply doubles it.
    expect(rateOf('b')).toBe(MAX);
    refusals = Infinity;
    await expect(call()).rejects.toThrow('not now');
    expect(pace.slowest(['a', 'b'])).toMatchObject({ nodeId: 'b' });
    expect(pace.slowest(['b'])?.why).toContain('overloaded');
    expect(rateOf('a')).toBe(MAX);
  });

  it('halves when a reply is much slower than usual, but not when all are slow', async () => {
    takesMs = 150;
    await serveClients();
    takesMs = 700;
    await callRepeatedly(1);
    expect(rateOf('b')).toBe(MAX / 2);
    expect(pace.slowest(['b'])?.why).toContain('slowly');
  });

  it('does not halve for a reply that is slower than usual but still fast', async () => {
    takesMs = 1;
    await serveClients();
    takesMs = REPAIR_LIMITS.slowMs;
    await callRepeatedly(5);
    expect(rateOf('b')).toBe(MAX);
  });

  it('halves for every very slow reply', async () => {
    await serveClients();
    takesMs = REPAIR_LIMITS.slowestMs + 1;
    await callRepeatedly(2);
    expect(rateOf('b')).toBe(MAX / 4);
  });

  it('halves while the node has a long write queue', async () => {
    await serveClients();
    queuedBytes = REPAIR_LIMITS.busyBytes + 1;
    await callRepeatedly(1);
    expect(pace.slowest(['b'])).toMatchObject({ bytesPerSecond: MAX / 2 });
    expect(pace.slowest(['b'])?.why).toContain('long write queue');
  });

  it('does not halve for a slow or busy disk on a node without clients', async () => {
    queuedBytes = REPAIR_LIMITS.busyBytes + 1;
    takesMs = REPAIR_LIMITS.slowestMs + 1;
    await callRepeatedly(5);
    expect(pace.slowest(['b'])).toEqual({ nodeId: 'b', bytesPerSecond: MAX, why: '' });
  });

  it('halves at most once per interval', async () => {
    await serveClients();
    queuedBytes = REPAIR_LIMITS.busyBytes + 1;
    nowMs += REPAIR_LIMITS.paceMs;
    for (let i = 0; i < 5; i++) await call();
    expect(rateOf('b')).toBe(MAX / 2);
  });

  it('has a minimum, and rises in steps back to the maximum', async () => {
    await serveClients();
    queuedBytes = REPAIR_LIMITS.busyBytes + 1;
    await callRepeatedly(50);
    expect(rateOf('b')).toBe(PACE.repair.min);
    queuedBytes = 0;
    await callRepeatedly(1);
    const { min, rise } = PACE.repair;
    expect(rateOf('b')).toBe(min + min / rise);
    expect(pace.slowest(['b'])?.why).not.toBe('');
    await callRepeatedly(50);
    expect(pace.slowest(['b'])).toEqual({ nodeId: 'b', bytesPerSecond: MAX, why: '' });
  });

  it('halves right after an increase that was too much', async () => {
    await serveClients();
    queuedBytes = REPAIR_LIMITS.busyBytes + 1;
    await callRepeatedly(3);
    queuedBytes = 0;
    await callRepeatedly(1);
    queuedBytes = REPAIR_LIMITS.busyBytes + 1;
    const before = rateOf('b') ?? 0;
    await call();
    expect(rateOf('b')).toBe(Math.floor(before / 2));
  });

  it('starts low on a busy node, and rises in small steps', async () => {
    clients = 'served';
    await call();
    expect(pace.slowest(['b'])).toMatchObject({
      bytesPerSecond: PACE.repair.first,
      why: 'serves clients',
    });
    await callRepeatedly(1);
    const { first, rise } = PACE.repair;
    expect(rateOf('b')).toBe(first + first / rise);
    await callRepeatedly(50);
    expect(rateOf('b')).toBe(MAX);
  });

  it('stays at the maximum on a node that has only a few clients', async () => {
    [clients, pressure] = ['late', 0];
    await callRepeatedly(10);
    expect(pace.slowest(['b'])).toEqual({ nodeId: 'b', bytesPerSecond: MAX, why: '' });
  });

  it('falls only as far as the node is busy, and further when it gets busier', async () => {
    [clients, pressure] = ['late', 1 / 31];
    await callRepeatedly(10);
    expect(rateOf('b')).toBe(MAX / 2);
    [clients, pressure] = ['served', 1];
    await callRepeatedly(1);
    expect(rateOf('b')).toBe(PACE.repair.first);
  });

  it('halves when clients are waiting, even on a node that only reads records', async () => {
    clients = 'served';
    await callRepeatedly(10);
    const before = rateOf('b') ?? 0;
    clients = 'late';
    reads = true;
    await callRepeatedly(1);
    expect(rateOf('b')).toBe(Math.floor(before / 2));
    expect(pace.slowest(['b'])?.why).toContain('clients waiting');
  });

  it('recovers quickly when client traffic stops', async () => {
    clients = 'late';
    await callRepeatedly(10);
    expect(rateOf('b')).toBe(PACE.repair.min);
    clients = 'none';
    await callRepeatedly(5);
    expect(pace.slowest(['b'])).toEqual({ nodeId: 'b', bytesPerSecond: MAX, why: '' });
  });

  it('resets to the maximum after a period without requests', async () => {
    clients = 'late';
    await callRepeatedly(5);
    nowMs += 60_001;
    expect(pace.slowest(['b'])).toEqual({ nodeId: 'b', bytesPerSecond: MAX, why: '' });
  });

  it('does not restart low when client traffic is intermittent', async () => {
    clients = 'served';
    await callRepeatedly(40);
    expect(rateOf('b')).toBe(MAX);
    clients = 'none';
    await callRepeatedly(1);
    clients = 'served';
    await callRepeatedly(1);
    expect(rateOf('b')).toBe(MAX);
  });

  it('is reported for the slowest node', async () => {
    expect(pace.slowestOfAll()).toBeUndefined();
    await call(APPLY, 'a');
    refusals = 1;
    await call(APPLY, 'b');
    expect(pace.slowestOfAll()).toMatchObject({ nodeId: 'b' });
  });
});

describe('a failed repair request', () => {
  it('fails the repair after too many rejections', async () => {
    refusals = Infinity;
    await expect(call()).rejects.toThrow('not now');
    expect(calls).toBe(5);
    expect(waits.at(-1)).toBe(REPAIR_LIMITS.refusedMaxMs);
  });

  it('is not retried if it is the final request or the node is unreachable', async () => {
    refusals = Infinity;
    await expect(call(COMPLETE)).rejects.toThrow('not now');
    code = 'KV_UNREACHABLE';
    await expect(call()).rejects.toThrow('not now');
    expect(calls).toBe(2);
    expect(waits).toEqual([]);
  });

  it('slows the next repair if it timed out', async () => {
    refusals = Infinity;
    code = 'KV_READ_TIMEOUT';
    await expect(call()).rejects.toThrow('not now');
    expect(rateOf('b')).toBe(MAX / 2);
  });
});
