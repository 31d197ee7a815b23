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

let nowMs: number;
let pace: RepairPace;
/** How the partner handles the next request. */
let refusals: number;
let clients: ClientLoad;
let code: 'KV_OVERLOADED' | 'KV_UNREACHABLE' | 'KV_READ_TIMEOUT';
let calls: number;
let waits: number[];

const partner: RepairPartner = {
  name: 'n2',
  distance: 'near',
  call: async () => {
    calls += 1;
    if (refusals === 0) return { kind: 'applied', queuedBytes: 0, clients };
    refusals -= 1;
    throw new KvError(code, 'not now');
  },
};

beforeEach(() => {
  [nowMs, refusals, calls] = [0, 0, 0];
  code = 'KV_OVERLOADED';
  clients = { state: 'none', pressure: 0, share: 1 };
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

it('reports the node with the lowest share, until its reply is a minute old', async () => {
  await call(APPLY, 'a');
  expect(pace.slowest(['a', 'b'])).toBeUndefined();
  clients = { state: 'late', pressure: 1, share: 0.04 };
  await call(APPLY, 'b');
  expect(pace.slowest()).toMatchObject({ nodeId: 'b', share: 0.04 });
  expect(pace.slowest()?.why).toContain('4%');
  expect(pace.slowest(['a'])).toBeUndefined();
  expect(pace.slowest(['b'])?.bytesPerSecond).toBeLessThan(PACE.repair.max / 4);
  expect(pace.slowest(['a', 'b'])?.nodeId).toBe('b');
  nowMs += 60_001;
  expect(pace.slowest(['a', 'b'])).toBeUndefined();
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

  it('makes the next pages small if it timed out', async () => {
    refusals = Infinity;
    code = 'KV_READ_TIMEOUT';
    await expect(call()).rejects.toThrow('not now');
    expect(pace.slowest(['b'])?.nodeId).toBe('b');
  });
});
