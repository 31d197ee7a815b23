import { beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import type { ClientLoad, RepairQuestion } from '../../../../src/core/repair/repair-messages.js';
import { REPAIR_LIMITS } from '../../../../src/node/repair/repair-limits.js';
import { RepairPace } from '../../../../src/node/repair/repair-pace.js';
import type { RepairPartner } from '../../../../src/node/repair/repair-partner.js';

const APPLY: RepairQuestion = { kind: 'apply', copies: [], drops: [] };
const COMPLETE: RepairQuestion = { kind: 'complete', runs: [], floorMs: 0, boot: 1, agoMs: 5 };
const MOST = REPAIR_LIMITS.bytesPerSecond;

let nowMs: number;
let pace: RepairPace;
/** What the partner does with the next question. */
let takesMs: number;
let queuedBytes: number;
let refusals: number;
let clients: ClientLoad;
/** Whether records are read there, and none are written. */
let reads: boolean;
let code: 'KV_OVERLOADED' | 'KV_UNREACHABLE' | 'KV_READ_TIMEOUT';
let asked: number;
let waits: number[];

const partner: RepairPartner = {
  name: 'n2',
  ask: async () => {
    asked += 1;
    nowMs += takesMs;
    if (refusals === 0 && reads) return { kind: 'scanned', copies: [], until: undefined, clients };
    if (refusals === 0) return { kind: 'applied', queuedBytes, clients };
    refusals -= 1;
    throw new KvError(code, 'not now');
  },
};

beforeEach(() => {
  [nowMs, takesMs, queuedBytes, refusals, asked] = [0, 10, 0, 0, 0];
  code = 'KV_OVERLOADED';
  [clients, reads] = ['none', false];
  waits = [];
  pace = new RepairPace({ monotonicMs: () => nowMs });
});

async function ask(question: RepairQuestion = APPLY, nodeId = 'b'): Promise<void> {
  const wait = async (delayMs: number): Promise<void> => {
    waits.push(delayMs);
    nowMs += delayMs;
  };
  await pace.watch(nodeId, partner, wait).ask(question);
}

/** Some answers, each so late that the rate may change with it. */
async function askOften(times: number): Promise<void> {
  for (let i = 0; i < times; i++) {
    nowMs += REPAIR_LIMITS.paceMs;
    await ask();
  }
}

/** Clients have been served for so long that the highest rate is known to keep nobody waiting. */
async function serveClients(): Promise<void> {
  clients = 'served';
  await askOften(50);
  expect(rateOf('b')).toBe(MOST);
}

function rateOf(nodeId: string): number | undefined {
  return pace.slowest([nodeId])?.bytesPerSecond;
}

describe('the rate of repairs to a node', () => {
  it('is the highest while the node answers as usual', async () => {
    await askOften(20);
    expect(pace.slowest(['a', 'b'])).toEqual({ nodeId: 'a', bytesPerSecond: MOST, why: '' });
  });

  it('halves when the node refuses, and the question is asked again after a while', async () => {
    refusals = 2;
    await ask();
    expect(asked).toBe(3);
    expect(waits).toEqual([REPAIR_LIMITS.refusedMs, 2 * REPAIR_LIMITS.refusedMs]);
    // It was halved at each refusal that came a while after the one before, and is doubled by the answer after that.
    expect(rateOf('b')).toBe(MOST);
    refusals = Infinity;
    await expect(ask()).rejects.toThrow('not now');
    expect(pace.slowest(['a', 'b'])).toMatchObject({ nodeId: 'b' });
    expect(pace.slowest(['b'])?.why).toContain('refuses');
    expect(rateOf('a')).toBe(MOST);
  });

  it('halves when the answer takes much longer than usual, not when it always does', async () => {
    takesMs = 150;
    await serveClients();
    takesMs = 700;
    await askOften(1);
    expect(rateOf('b')).toBe(MOST / 2);
    expect(pace.slowest(['b'])?.why).toContain('slowly');
  });

  it('does not halve for what takes a few times as long, and is still short', async () => {
    takesMs = 1;
    await serveClients();
    takesMs = REPAIR_LIMITS.slowMs;
    await askOften(5);
    expect(rateOf('b')).toBe(MOST);
  });

  it('halves for what takes very long, also when nothing else is known', async () => {
    await serveClients();
    takesMs = REPAIR_LIMITS.slowestMs + 1;
    await askOften(2);
    expect(rateOf('b')).toBe(MOST / 4);
  });

  it('halves while much waits to be written there', async () => {
    await serveClients();
    queuedBytes = REPAIR_LIMITS.busyBytes + 1;
    await askOften(1);
    expect(pace.slowest(['b'])).toMatchObject({ bytesPerSecond: MOST / 2 });
    expect(pace.slowest(['b'])?.why).toContain('much to write');
  });

  it('does not halve for a disk that is slow, or has much to write, where nobody is served', async () => {
    queuedBytes = REPAIR_LIMITS.busyBytes + 1;
    takesMs = REPAIR_LIMITS.slowestMs + 1;
    await askOften(5);
    expect(pace.slowest(['b'])).toEqual({ nodeId: 'b', bytesPerSecond: MOST, why: '' });
  });

  it('halves once for what is seen at one time', async () => {
    await serveClients();
    queuedBytes = REPAIR_LIMITS.busyBytes + 1;
    nowMs += REPAIR_LIMITS.paceMs;
    for (let i = 0; i < 5; i++) await ask();
    expect(rateOf('b')).toBe(MOST / 2);
  });

  it('has a least, and rises again by steps up to the highest', async () => {
    await serveClients();
    queuedBytes = REPAIR_LIMITS.busyBytes + 1;
    await askOften(50);
    expect(rateOf('b')).toBe(REPAIR_LIMITS.leastBytesPerSecond);
    queuedBytes = 0;
    await askOften(1);
    const { leastBytesPerSecond, carefulStep } = REPAIR_LIMITS;
    expect(rateOf('b')).toBe(leastBytesPerSecond + leastBytesPerSecond / carefulStep);
    expect(pace.slowest(['b'])?.why).not.toBe('');
    await askOften(50);
    expect(pace.slowest(['b'])).toEqual({ nodeId: 'b', bytesPerSecond: MOST, why: '' });
  });

  it('is halved soon after it has risen, when it was too much', async () => {
    await serveClients();
    queuedBytes = REPAIR_LIMITS.busyBytes + 1;
    await askOften(3);
    queuedBytes = 0;
    await askOften(1);
    queuedBytes = REPAIR_LIMITS.busyBytes + 1;
    const before = rateOf('b') ?? 0;
    await ask();
    expect(rateOf('b')).toBe(Math.floor(before / 2));
  });

  it('begins low at a node that serves clients, and rises in small steps', async () => {
    clients = 'served';
    await ask();
    expect(pace.slowest(['b'])).toMatchObject({
      bytesPerSecond: REPAIR_LIMITS.carefulBytesPerSecond,
      why: 'serves clients',
    });
    await askOften(1);
    const { carefulBytesPerSecond: first, carefulStep } = REPAIR_LIMITS;
    expect(rateOf('b')).toBe(first + first / carefulStep);
    await askOften(50);
    expect(rateOf('b')).toBe(MOST);
  });

  it('halves when clients wait there, also where records are only read', async () => {
    clients = 'served';
    await askOften(10);
    const before = rateOf('b') ?? 0;
    clients = 'late';
    reads = true;
    await askOften(1);
    expect(rateOf('b')).toBe(Math.floor(before / 2));
    expect(pace.slowest(['b'])?.why).toContain('clients waiting');
  });

  it('rises fast again when no clients come any more', async () => {
    clients = 'late';
    await askOften(10);
    expect(rateOf('b')).toBe(REPAIR_LIMITS.leastBytesPerSecond);
    clients = 'none';
    await askOften(5);
    expect(pace.slowest(['b'])).toEqual({ nodeId: 'b', bytesPerSecond: MOST, why: '' });
  });

  it('is the highest again of a node that has not been asked for a while: it holds nobody down', async () => {
    clients = 'late';
    await askOften(5);
    nowMs += 60_001;
    expect(pace.slowest(['b'])).toEqual({ nodeId: 'b', bytesPerSecond: MOST, why: '' });
  });

  it('does not begin low each time when clients come now and then', async () => {
    clients = 'served';
    await askOften(40);
    expect(rateOf('b')).toBe(MOST);
    clients = 'none';
    await askOften(1);
    clients = 'served';
    await askOften(1);
    expect(rateOf('b')).toBe(MOST);
  });

  it('is known of the node that takes least of all', async () => {
    expect(pace.slowestOfAll()).toBeUndefined();
    await ask(APPLY, 'a');
    refusals = 1;
    await ask(APPLY, 'b');
    expect(pace.slowestOfAll()).toMatchObject({ nodeId: 'b' });
  });
});

describe('a question that is not answered', () => {
  it('ends the repair when it is refused too often', async () => {
    refusals = Infinity;
    await expect(ask()).rejects.toThrow('not now');
    expect(asked).toBe(5);
    expect(waits.at(-1)).toBe(REPAIR_LIMITS.refusedMostMs);
  });

  it('is not asked again when it is the last one, or the node is away', async () => {
    refusals = Infinity;
    await expect(ask(COMPLETE)).rejects.toThrow('not now');
    code = 'KV_UNREACHABLE';
    await expect(ask()).rejects.toThrow('not now');
    expect(asked).toBe(2);
    expect(waits).toEqual([]);
  });

  it('in time slows the next repair', async () => {
    refusals = Infinity;
    code = 'KV_READ_TIMEOUT';
    await expect(ask()).rejects.toThrow('not now');
    expect(rateOf('b')).toBe(MOST / 2);
  });
});
