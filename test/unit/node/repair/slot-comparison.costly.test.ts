import { beforeEach, describe, expect, it } from 'vitest';
import { REPAIR_LIMITS } from '../../../../src/core/repair/repair-limits.js';
import type {
  RepairRequestBody,
  RepairReply,
} from '../../../../src/core/repair/repair-messages.js';
import { SLOT_SIZE } from '../../../../src/core/ring/token.js';
import { ThreeReplicas } from '../../../support/repair/three-replicas.js';

const ALL = [0, 1, 2];
const COPIES = 200;

let replicas: ThreeReplicas;

beforeEach(async () => {
  replicas = await ThreeReplicas.open();
});

/** Fills one slot with records, spread over its tokens like hashed keys. */
async function fillSlot(where: readonly number[] = ALL): Promise<void> {
  for (let i = 0; i < COPIES; i++) await replicas.put(keyAt(i), { ms: 5 }, where);
}

function keyAt(i: number): string {
  return `@${Math.floor((i * SLOT_SIZE) / COPIES)}:${i}`;
}

function expectEqual(): string {
  const [first] = replicas.contents();
  expect(replicas.contents()).toEqual([first, first, first]);
  return first ?? '';
}

describe('a slot that differs in a few records', () => {
  it('is listed only in the parts that differ', async () => {
    await fillSlot();
    await replicas.put(keyAt(3), { ms: 6 }, [0]);
    await replicas.put(keyAt(120), { ms: 6 }, [1]);
    expect(await replicas.repair()).toMatchObject({ differing: 1, sent: 4, dropped: 0 });
    expectEqual();
    // Three replicas list the two records and the few others in the same parts.
    expect(replicas.listed).toBeGreaterThanOrEqual(6);
    expect(replicas.listed).toBeLessThan(60);
    expect(replicas.requests.filter((one) => one === '3 list')).toHaveLength(1);
  });

  it('is summed with other slots in one request', async () => {
    for (let i = 0; i < 50; i++) await replicas.put(`k${i}`, { ms: 5 }, [i % 3]);
    expect(await replicas.repair()).toMatchObject({ differing: 50, sent: 100 });
    expectEqual();
    expect(replicas.requests.filter((one) => one === '2 sums')).toHaveLength(1);
  });

  it('is summed in several requests when many slots differ', async () => {
    const slots = REPAIR_LIMITS.sumSlots * 2 + 1;
    for (let i = 0; i < slots; i++) await replicas.put(`k${i}`, { ms: 5 }, [i % 3]);
    expect(await replicas.repair()).toMatchObject({ differing: slots, sent: 2 * slots });
    expect(replicas.requests.filter((one) => one === '2 sums')).toHaveLength(3);
  });

  it('is summed with a new seed in each request, so that a collision does not persist', async () => {
    const seeds = new Set<string>();
    replicas.before = async (_, request) => {
      if (request.kind === 'sums') seeds.add(JSON.stringify(request.seed));
    };
    for (let ms = 5; ms < 8; ms++) {
      await replicas.put('a', { ms }, [0]);
      await replicas.repair();
    }
    expect(seeds.size).toBe(3);
  });

  it('is not listed if the difference has disappeared', async () => {
    await fillSlot();
    await replicas.put(keyAt(3), { ms: 6 }, [0]);
    replicas.before = async (_, { kind }) => {
      if (kind === 'sums') await replicas.put(keyAt(3), { ms: 6 }, [1, 2]);
    };
    expect(await replicas.repair()).toMatchObject({ differing: 1, sent: 0 });
    expect(replicas.listed).toBe(0);
  });

  it('is sent in full to a replica that has none of it', async () => {
    await fillSlot([0, 1]);
    expect(await replicas.repair()).toMatchObject({ differing: 1, sent: COPIES });
    expectEqual();
  });

  it('is listed page by page across all differing parts', async () => {
    await fillSlot();
    const many = Math.floor(REPAIR_LIMITS.listKeys * 0.7);
    for (let i = 0; i < many; i++) {
      await replicas.put(`@8:${i}`, { ms: 5 }, [0]);
      await replicas.put(`@4000:${i}`, { ms: 5 }, [0]);
    }
    expect(await replicas.repair()).toMatchObject({ differing: 1, sent: 4 * many });
    expect(expectEqual().split(' ')).toHaveLength(COPIES + 2 * many);
    expect(replicas.requests.filter((one) => one === '1 list').length).toBeGreaterThan(1);
    expect(replicas.listed).toBeLessThan(2 * many + 6 * COPIES);
  });

  it('treats an unreadable record as a difference, and has its watermark reset on that replica', async () => {
    await fillSlot();
    replicas.heal = (replica, dataKey) => replicas.healFrom(0, replica, dataKey);
    await replicas.raiseWatermark(10, ALL);
    replicas.corrupt(keyAt(3), 1);
    await replicas.put(keyAt(120), { ms: 11 }, [0]);
    await replicas.repair();
    expect(expectEqual()).toContain(`${keyAt(3)}=v5`);
    expect(ALL.map((i) => replicas.watermarkOf(keyAt(3), i))).toEqual([10, 0, 10]);
  });
});

it("a record that no replica can read resets its slot's watermark on all of them", async () => {
  await fillSlot();
  await replicas.raiseWatermark(10, ALL);
  for (const replica of ALL) replicas.corrupt(keyAt(3), replica);
  await replicas.put(keyAt(120), { ms: 11 }, [0]);
  await expect(replicas.repair()).rejects.toThrow('3 records cannot be read');
  // All three replicas list the record's part four times before the repair gives up.
  expect(replicas.listed).toBeLessThan(150);
  expect(ALL.map((i) => replicas.watermarkOf(keyAt(3), i))).toEqual([0, 0, 0]);
});

describe('a slot that a partner cannot sum', () => {
  it('is listed in full, and later slots are still summed', async () => {
    await fillSlot();
    await replicas.put(keyAt(3), { ms: 6 }, [0]);
    await replicas.put('a', { ms: 5 }, [1]);
    const full = replicas.leafOf(keyAt(3));
    const second = replicas.partner(1);
    const call = async (request: RepairRequestBody): Promise<RepairReply> => {
      const isFull = request.kind === 'sums' && request.slots[0] === full;
      return isFull ? { kind: 'sums', slots: [undefined] } : await second.call(request);
    };
    const partners = [replicas.partner(0), { ...second, call }, replicas.partner(2)];
    expect(await replicas.repair({ partners })).toMatchObject({ differing: 2, sent: 4 });
    expectEqual();
    expect(replicas.listed).toBeGreaterThanOrEqual(3 * COPIES);
    expect(replicas.requests.filter((one) => one === '1 sums')).toHaveLength(2);
  });

  it('fails the repair instead of looping if the reply has no slots', async () => {
    await replicas.put('a', { ms: 5 }, [0]);
    const call = async (request: RepairRequestBody): Promise<RepairReply> =>
      request.kind === 'sums'
        ? { kind: 'sums', slots: [] }
        : await replicas.partner(1).call(request);
    const partners = [replicas.partner(0), { ...replicas.partner(1), call }];
    await expect(replicas.repair({ partners })).rejects.toThrow('n2 sent no slot sums');
  });
});
