import { beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { purgePolicyOf } from '../../../../src/core/repair/purge-policy.js';
import { REPAIR_LIMITS } from '../../../../src/core/repair/repair-limits.js';
import { SLOT_COUNT } from '../../../../src/core/ring/token.js';
import { DEFAULT_SETTINGS } from '../../../../src/core/settings.js';
import { pause } from '../../../../src/env/pause.js';
import { pageIdOf } from '../../../../src/store/hash-tree/tree-keys.js';
import { ThreeReplicas } from '../../../support/repair/three-replicas.js';

const ALL = [0, 1, 2];

let replicas: ThreeReplicas;

beforeEach(async () => {
  replicas = await ThreeReplicas.open();
});

describe('a repair of equal replicas', () => {
  it('requests hashes once, reads no records and stores the repair time on all owners', async () => {
    for (let i = 0; i < 50; i++) await replicas.put(`k${i}`, { ms: 5 }, ALL);
    expect(await replicas.repair()).toEqual({ differing: 0, sent: 0, sentBytes: 0, dropped: 0 });
    expect(replicas.requests.sort()).toEqual(
      ['begin', 'hashes', 'complete'].flatMap((kind) => ALL.map((i) => `${i + 1} ${kind}`)).sort(),
    );
    const run = { from: 0, to: SLOT_COUNT };
    for (const times of replicas.times) expect(times.oldest(1, [run])).toBeGreaterThan(999_000);
  });
});

describe('a repair of replicas that differ', () => {
  it('leaves the newest version of each key on all of them', async () => {
    await replicas.put('a', { ms: 5 }, [0]);
    await replicas.put('b', { ms: 5 }, ALL);
    await replicas.put('b', { ms: 6 }, [1]);
    await replicas.put('c', { ms: 5 }, ALL);
    await replicas.putTombstone('c', 7, [2]);
    for (let i = 0; i < 20; i++) await replicas.put(`same${i}`, { ms: 5 }, ALL);
    const result = await replicas.repair();
    const [first] = replicas.contents();
    expect(first).toContain('a=v5 b=v6 c=x7');
    expect(replicas.contents()).toEqual([first, first, first]);
    expect(result).toMatchObject({ differing: 3, sent: 6, dropped: 0 });
    expect(replicas.paced).toBeGreaterThan(0);
    expect(await replicas.repair()).toMatchObject({ differing: 0, sent: 0 });
  });

  it('shares its requests between slots that lack few records', async () => {
    for (let i = 0; i < 100; i++) await replicas.put(`k${i}`, { ms: 5 }, [0, 1]);
    expect(await replicas.repair()).toMatchObject({ differing: 100, sent: 100 });
    expect(replicas.requests.filter((one) => /list|fetch|apply/.test(one))).toHaveLength(10);
    expect(new Set(replicas.contents()).size).toBe(1);
  });

  it('deletes nothing from the slots that a partner leaves out of a shared listing', async () => {
    for (let i = 0; i < 100; i++) await replicas.put(`k${i}`, { ms: 5 }, [i % 3]);
    replicas.before = async (replica, request) => {
      if (replica === 1 && request.kind === 'list') replicas.singly = [1];
    };
    expect(await replicas.repair()).toMatchObject({ differing: 100, sent: 200, dropped: 0 });
    expect(new Set(replicas.contents()).size).toBe(1);
  });

  it('works on several slots that are listed singly at once, up to its limit', async () => {
    replicas.singly = [2];
    for (let i = 0; i < 100; i++) await replicas.put(`k${i}`, { ms: 5 }, [0]);
    let [listing, max] = [0, 0];
    const { clock } = replicas.stores[0]!;
    replicas.before = async (replica, { kind }) => {
      if (replica !== 0 || kind !== 'list') return;
      listing += 1;
      max = Math.max(max, listing);
      await pause(clock, 1);
      listing -= 1;
    };
    await replicas.repair();
    expect(max).toBe(REPAIR_LIMITS.slots);
    const [first] = replicas.contents();
    expect(replicas.contents()).toEqual([first, first, first]);
  });

  it('limits how far fetches run ahead of the throttle', async () => {
    replicas.singly = [2];
    for (let i = 0; i < 100; i++) await replicas.put(`k${i}`, { ms: 5 }, [i % 3]);
    const { clock } = replicas.stores[0]!;
    let [unpaid, max] = [0, 0];
    replicas.before = async (_, { kind }) => {
      if (kind === 'fetch') unpaid += 1;
      max = Math.max(max, unpaid);
    };
    replicas.onPace = async () => {
      await pause(clock, 5);
      unpaid -= 1;
    };
    await replicas.repair();
    expect(max).toBe(REPAIR_LIMITS.fetches);
  });

  it('fetches no more at once than its pace allows', async () => {
    for (let i = 0; i < 20; i++)
      await replicas.put(`{t}${i}`, { ms: 5, value: 'x'.repeat(1000) }, [0]);
    const counts: number[] = [];
    replicas.fetchBytes = 5_500;
    replicas.before = async (_, request) => {
      if (request.kind === 'fetch') counts.push(request.dataKeys.length);
    };
    await replicas.repair();
    expect(counts).toEqual([5, 5, 5, 5]);
  });

  it('stops in all slots when one fails', async () => {
    replicas.singly = [2];
    for (let i = 0; i < 100; i++) await replicas.put(`k${i}`, { ms: 5 }, [0]);
    const { clock } = replicas.stores[0]!;
    let fetches = 0;
    replicas.before = async (_, { kind }) => {
      if (kind !== 'fetch') return;
      const place = ++fetches;
      await pause(clock, 5);
      if (place === 3) throw new KvError('KV_UNREACHABLE', 'n1 is away');
    };
    await expect(replicas.repair()).rejects.toThrow('n1 is away');
    // Only a few other fetches started before the failure.
    expect(fetches).toBeLessThanOrEqual(3 + REPAIR_LIMITS.fetches);
  });

  it('reports progress as it runs', async () => {
    replicas.singly = [2];
    for (let i = 0; i < 5; i++) await replicas.put(`k${i}`, { ms: 5 }, [i % 3]);
    const result = await replicas.repair();
    expect(replicas.progress.length).toBeGreaterThanOrEqual(10);
    expect(new Set(replicas.progress.map(({ differing }) => differing)).size).toBe(6);
    expect(replicas.progress.at(-1)).toEqual(result);
    const sent = replicas.progress.map((soFar) => soFar.sent);
    expect(sent).toEqual([...sent].sort((a, b) => a - b));
  });

  it('sends little more than the differing records', async () => {
    const value = 'x'.repeat(1000);
    for (let i = 0; i < 200; i++) await replicas.put(`k${i}`, { ms: 5, value }, ALL);
    for (let i = 0; i < 5; i++) await replicas.put(`k${i}`, { ms: 6, value }, [0]);
    const { sentBytes } = await replicas.repair();
    expect(sentBytes).toBeGreaterThan(5 * 2 * 1000);
    expect(sentBytes).toBeLessThan(5 * 2 * 1100);
  });

  it('charges the throttle only once for each record it moves', async () => {
    const value = 'x'.repeat(REPAIR_LIMITS.batchBytes / 8);
    for (let i = 0; i < 40; i++) await replicas.put(`{t}${i}`, { ms: 5, value }, [0]);
    const { sentBytes } = await replicas.repair();
    // Each record is fetched once and sent to two replicas.
    expect(replicas.paced).toBeGreaterThan(40 * value.length);
    expect(replicas.paced).toBeLessThan(sentBytes / 2);
  });

  it('rechecks after the write deadline, and skips slots that have converged', async () => {
    await replicas.put('a', { ms: 5 }, [0]);
    await replicas.put('b', { ms: 5 }, [0]);
    const { clock } = replicas.stores[0]!;
    replicas.before = async (_, { kind }) => {
      if (kind !== 'begin') return;
      clock.after(REPAIR_LIMITS.settleMs / 2, () => void replicas.put('a', { ms: 5 }, [1, 2]));
    };
    const startMs = replicas.stores[0]!.scheduler.nowMs();
    expect(await replicas.repair()).toMatchObject({ differing: 1, sent: 2 });
    expect(replicas.stores[0]!.scheduler.nowMs() - startMs).toBeGreaterThanOrEqual(
      REPAIR_LIMITS.settleMs,
    );
  });

  it('handles a slot with more records than one list and more bytes than one message', async () => {
    const inOneSlot = (i: number): string => `{tag}${String(i).padStart(5, '0')}`;
    const many = REPAIR_LIMITS.listKeys + 100;
    for (let i = 0; i < many; i++)
      await replicas.put(inOneSlot(i), { ms: 5 }, i % 2 === 0 ? [0] : [1]);
    const large = 'x'.repeat(REPAIR_LIMITS.batchBytes / 2 + 1000);
    for (let i = 0; i < 3; i++) await replicas.put(`{tag}large${i}`, { ms: 5, value: large }, [2]);
    await replicas.repair();
    const [first] = replicas.contents();
    expect(replicas.contents()).toEqual([first, first, first]);
    expect(first?.split(' ')).toHaveLength(many + 3);
  });

  it('requests healing of an unreadable record that it lists, and waits for it', async () => {
    await replicas.put('{t}a', { ms: 5 }, ALL);
    await replicas.put('{t}b', { ms: 5 }, [0]);
    replicas.corrupt('{t}a', 1);
    replicas.heal = (replica, dataKey) => replicas.healFrom(0, replica, dataKey);
    await replicas.repair();
    expect(replicas.contents()[1]).toBe('{t}a=v5 {t}b=v5');
  });

  it('does not overwrite an unreadable record, which may be the newest version', async () => {
    await replicas.put('{t}a', { ms: 4 }, [0, 2]);
    await replicas.put('{t}a', { ms: 5 }, [1]);
    await replicas.put('{t}b', { ms: 5 }, [0]);
    replicas.corrupt('{t}a', 1);
    await expect(replicas.repair({ watermarkMs: 3 })).rejects.toThrow('a record cannot be read');
    // Everything else is repaired, but the range is not recorded as in sync.
    const whole = '{t}a=v4 {t}b=v5';
    expect(replicas.contents()).toEqual([whole, '{t}a=corrupt {t}b=v5', whole]);
    expect(ALL.map((i) => replicas.watermarkOf('{t}a', i))).toEqual([0, 0, 0]);
  });

  it("fails if a key's only record is unreadable", async () => {
    await replicas.put('{t}a', { ms: 5 }, [1]);
    replicas.corrupt('{t}a', 1);
    await expect(replicas.repair({ isWhole: false })).rejects.toThrow('a record cannot be read');
  });

  it("fails if a key's only record is unreadable, even after the hashes were recomputed", async () => {
    await replicas.put('{t}a', { ms: 5 }, [1]);
    replicas.corrupt('{t}a', 1);
    const { hashTree, scheduler } = replicas.stores[1]!;
    hashTree.recompute([pageIdOf(1, replicas.leafOf('{t}a'))]);
    await scheduler.until(() => hashTree.isComplete(), 60_000);
    await expect(replicas.repair({ isWhole: false })).rejects.toThrow('a record cannot be read');
  });

  it('does not overwrite a record that became unreadable after it was listed', async () => {
    await replicas.put('{t}a', { ms: 4 }, [0]);
    await replicas.put('{t}a', { ms: 3 }, [1, 2]);
    replicas.before = async (replica, { kind }) => {
      if (kind === 'apply' && replica === 1) replicas.corrupt('{t}a', 1);
    };
    await expect(replicas.repair()).rejects.toThrow('a record cannot be read or healed');
    expect(replicas.contents()[1]).toBe('{t}a=corrupt');
    expect(replicas.healing).not.toHaveLength(0);
  });

  it('stops between slots when cancelled', async () => {
    replicas.singly = [2];
    for (let i = 0; i < 20; i++) await replicas.put(`k${i}`, { ms: 5 }, [0]);
    let checks = 0;
    replicas.checkpoint = () => {
      checks += 1;
      if (checks > 10) throw new KvError('KV_NOT_READY', 'cancelled');
    };
    await expect(replicas.repair()).rejects.toThrow('cancelled');
    await expect(replicas.repair()).rejects.toThrow('cancelled');
    replicas.checkpoint = () => undefined;
    await replicas.repair();
    const [first] = replicas.contents();
    expect(replicas.contents()).toEqual([first, first, first]);
  });
});

describe('the purge watermark', () => {
  it('rises on all owners when all took part, and only then', async () => {
    await replicas.put('a', { ms: 5 }, [0]);
    await replicas.repair({ isWhole: false, watermarkMs: 100 });
    expect(replicas.watermarkOf('a', 0)).toBe(0);
    await replicas.repair({ watermarkMs: 100 });
    expect(ALL.map((i) => replicas.watermarkOf('a', i))).toEqual([100, 100, 100]);
  });

  it('does not rise on a partner that restarted during the repair', async () => {
    replicas.before = async (replica, { kind }) => {
      if (kind === 'complete' && replica === 2) replicas.boots = [1, 1, 2];
    };
    await expect(replicas.repair({ watermarkMs: 100 })).rejects.toThrow(
      'restarted during the repair',
    );
    expect(replicas.watermarkOf('a', 2)).toBe(0);
  });

  it("is capped by each owner's own clock, and rises nowhere while one clock is unverified", async () => {
    const oldMs = purgePolicyOf(DEFAULT_SETTINGS).forgottenAgeMs;
    replicas.clocksMs = [oldMs + 100, oldMs + 40, undefined];
    await replicas.repair({ watermarkMs: 90 });
    expect(ALL.map((i) => replicas.watermarkOf('a', i))).toEqual([0, 0, 0]);
    replicas.clocksMs[2] = oldMs + 100;
    await replicas.repair({ watermarkMs: 90 });
    expect(ALL.map((i) => replicas.watermarkOf('a', i))).toEqual([90, 40, 90]);
  });

  it('does not rise if any request failed', async () => {
    await replicas.put('a', { ms: 5 }, [0]);
    replicas.before = async (replica, { kind }) => {
      if (kind === 'apply' && replica === 2) throw new KvError('KV_UNREACHABLE', 'gone');
    };
    await expect(replicas.repair({ watermarkMs: 100 })).rejects.toThrow('gone');
    expect(ALL.map((i) => replicas.watermarkOf('a', i))).toEqual([0, 0, 0]);
  });

  it('allows tombstones to be purged without a returning replica resurrecting their values', async () => {
    await replicas.put('a', { ms: 5 }, ALL);
    await replicas.put('b', { ms: 5 }, ALL);
    await replicas.putTombstone('a', 6, ALL);
    await replicas.repair({ watermarkMs: 10 });
    await replicas.repair({ watermarkMs: 10 });
    expect(replicas.contents()).toEqual(['b=v5', 'b=v5', 'b=v5']);
    const back = await ThreeReplicas.open();
    await back.put('a', { ms: 5 }, [0]);
    await back.put('b', { ms: 5 }, [0]);
    const returned = back.partner(0);
    const partners = [replicas.partner(0), replicas.partner(1), returned];
    await replicas.repair({ partners, watermarkMs: 10 });
    expect(back.contents()[0]).toBe('b=v5');
    expect(replicas.contents()[0]).toBe('b=v5');
  });

  it('does not stop a complete replica from recovering a record that it lost', async () => {
    await replicas.put('{t}a', { ms: 5 }, ALL);
    await replicas.repair({ watermarkMs: 10 });
    await replicas.lose('{t}a', 2);
    await replicas.repair({ watermarkMs: 10 });
    expect(replicas.contents()).toEqual(['{t}a=v5', '{t}a=v5', '{t}a=v5']);
  });

  it('of other owners reaches an owner before it purges by it, so late writes stay deleted', async () => {
    await replicas.putTombstone('a', 6, ALL);
    await replicas.raiseWatermark(10, [0, 1]);
    let beforeRaise: readonly string[] = [];
    replicas.before = async (_, request) => {
      if (request.kind === 'hashes') beforeRaise = replicas.contents();
    };
    await replicas.repair({ isWhole: false });
    expect(beforeRaise).toEqual(['', '', 'a=x6']);
    expect(replicas.watermarkOf('a', 2)).toBe(10);
    await replicas.put('a', { ms: 5 }, [2]);
    expect(replicas.contents()).toEqual(['', '', '']);
  });

  it('of a disk image reaches the others only if all owners take part', async () => {
    await replicas.raiseWatermark(10, [0]);
    replicas.lost = [0];
    await replicas.repair({ isWhole: false });
    expect(replicas.watermarkOf('a', 1)).toBe(0);
    await replicas.repair();
    expect(replicas.watermarkOf('a', 1)).toBe(10);
  });

  it("of another owner is taken only as far as this owner's clock allows", async () => {
    await replicas.raiseWatermark(10, [0]);
    replicas.clocksMs[1] = purgePolicyOf(DEFAULT_SETTINGS).forgottenAgeMs + 4;
    await replicas.repair();
    expect([1, 2].map((replica) => replicas.watermarkOf('a', replica))).toEqual([4, 10]);
    await replicas.repair({ watermarkMs: 10 });
    await replicas.repair({ watermarkMs: 10 });
    expect(replicas.contents()).toEqual(['', '', '']);
  });

  it('of one slot does not let other owners purge a tombstone in another slot', async () => {
    await replicas.put('a', { ms: 5 }, [0]);
    await replicas.putTombstone('b', 6, [1]);
    const run = { from: replicas.leafOf('a'), to: replicas.leafOf('a') + 1 };
    await replicas.stores[0]!.store.watermarks.raise(1, [run], { deletedMs: 10 });
    await replicas.repair();
    expect(replicas.contents()).toEqual(['a=v5 b=x6', 'a=v5 b=x6', 'a=v5 b=x6']);
  });
});
