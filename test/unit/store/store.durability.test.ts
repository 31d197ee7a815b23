import { beforeEach, describe, expect, it } from 'vitest';
import { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { LOG_FOLDER } from '../../../src/store/format.js';
import { StoreUnderTest, turn } from '../../support/store/store-harness.js';

let under: StoreUnderTest;

beforeEach(async () => {
  under = await StoreUnderTest.open();
});

const written = { kind: 'written' };

describe('a store', () => {
  it('builds one batch of the writes that arrive until the queued messages have left', async () => {
    const waiting: (() => void)[] = [];
    Object.assign(under.clock, { afterSends: (run: () => void) => waiting.push(run) });
    const before = under.store.sequence();
    const writes = [under.apply({ key: 'a', ms: 5 })];
    await turn();
    writes.push(under.apply({ key: 'b', ms: 5 }));
    await turn();
    expect(under.store.sequence()).toBe(before);

    for (const run of waiting) run();

    expect(await Promise.all(writes)).toEqual([written, written]);
    expect(under.store.sequence()).toBe(before + 1);
  });

  it('neither acknowledges nor shows a write before its sync, and may lose it in a crash', async () => {
    under.gate.shut('sync');
    let acknowledged = false;
    void under.apply({ ms: 5 }).then(() => (acknowledged = true));
    await turn();
    expect(acknowledged).toBe(false);
    expect(await under.textOf()).toBe('(missing)');
    under.disk.crash();
    await under.gate.open();
    await under.reopen();
    expect(acknowledged).toBe(false);
    expect(await under.textOf()).toBe('(missing)');
  });

  it('keeps an unacknowledged batch that reached the disk before a crash', async () => {
    under.gate.shut('sync');
    void under.apply({ ms: 5 });
    await turn();
    under.disk.crash('kept');
    await under.gate.open();
    await under.reopen();
    expect(await under.textOf()).toBe('v5');
  });

  it('keeps acknowledged writes through every crash', async () => {
    for (let ms = 1; ms <= 20; ms++) {
      expect(await under.apply({ ms })).toEqual(written);
      await under.crash();
      expect(await under.textOf()).toBe(`v${ms}`);
    }
  });

  it('increments its durable sequence once per batch, across restarts', async () => {
    const start = under.store.sequence();
    for (let i = 1; i <= 5; i++) {
      await under.apply({ ms: i });
      expect(under.store.sequence()).toBe(start + i);
    }
    await under.crash();
    expect(under.store.sequence()).toBe(start + 5);
  });

  it('draws its writer id once, and a different one for each shard', async () => {
    const id = under.store.writerId();
    expect((await under.crash()).writerId()).toEqual(id);
    // Each open uses a different seed. A new shard gets a new id, so the id above was read from
    // disk.
    under.disk = new MemoryDisk();
    expect((await under.reopen()).writerId()).not.toEqual(id);
  });
});

describe('a store that cannot take a write', () => {
  it.each(['write', 'sync'] as const)(
    'after a failed %s acknowledges nothing, notifies the node once and still serves reads',
    async (how) => {
      await under.apply({ ms: 5 });
      under.disk.failWrites(LOG_FOLDER, how);
      under.gate.shut('sync');
      const underWay = under.apply({ ms: 6 });
      await turn();
      const waiting = [under.apply({ ms: 7 }), under.apply({ key: 'other', ms: 1 })];
      const ceiling = under.store.reserveCeiling(1);
      const refused = expect(ceiling).rejects.toMatchObject({ code: 'KV_STORE_FAILED' });
      await under.gate.open();
      const failed = (outcome: string): object => ({
        kind: 'failed',
        error: { code: 'KV_STORE_FAILED', outcome },
      });
      expect(await underWay).toMatchObject(failed('unknown'));
      for (const each of waiting) expect(await each).toMatchObject(failed('not_applied'));
      expect(await under.apply({ ms: 8 })).toMatchObject(failed('not_applied'));
      await refused;
      expect(under.failures.map((error) => error.code)).toEqual(['KV_STORE_FAILED']);
      expect(await under.textOf()).toBe('v5');
      await under.store.close();
      await under.reopen();
      expect(await under.textOf()).toBe(how === 'sync' ? 'v6' : 'v5');
      expect(await under.apply({ ms: 9 })).toEqual(written);
    },
  );

  it('because its queue is full immediately reports overload', async () => {
    under.gate.shut('read');
    const value = new Uint8Array(1024 * 1024);
    const kinds: string[] = [];
    const all = Array.from({ length: 40 }, (_, i) =>
      under.apply({ key: `k${i}`, ms: 1, value }).then(({ kind }) => kinds.push(kind)),
    );
    await turn();
    expect(kinds.length).toBeGreaterThan(5);
    expect(new Set(kinds)).toEqual(new Set(['overloaded']));
    expect(under.metrics.value('kv_store_queue_bytes')).toBeLessThan(34 * 1024 * 1024);
    await under.gate.open();
    await Promise.all(all);
    expect(kinds.filter((kind) => kind === 'written').length).toBeGreaterThan(30);
    expect(under.store.queueBytes()).toBe(0);
  });

  it('before its deadline drops it', async () => {
    under.gate.shut('sync');
    const first = under.apply({ ms: 5 });
    await turn();
    const large = new Uint8Array(1024 * 1024);
    const deadlineMs = under.clock.monotonicMs() + 10;
    // The first write fills the next batch, so the second is still queued at its deadline.
    const [filler, late] = [
      under.apply({ key: 'a', ms: 6, value: large }),
      under.apply({ key: 'b', ms: 6, deadlineMs }),
    ];
    await turn();
    await under.scheduler.advance(11);
    await under.gate.open();
    expect(await first).toEqual(written);
    expect(await filler).toEqual(written);
    expect(await late).toMatchObject({ kind: 'failed', error: { code: 'KV_WRITE_TIMEOUT' } });
    expect(await under.textOf('b')).toBe('(missing)');
  });

  it('because it is closing rejects it, but finishes those already accepted', async () => {
    under.gate.shut('sync');
    const accepted = under.apply({ ms: 5 });
    await turn();
    const closed = under.store.close();
    const refused = { kind: 'failed', error: { code: 'KV_NOT_READY' } };
    expect(await under.apply({ ms: 6 })).toMatchObject(refused);
    expect(await under.read()).toMatchObject(refused);
    await under.gate.open();
    expect(await accepted).toEqual(written);
    await closed;
    await under.reopen();
    expect(await under.textOf()).toBe('v5');
  });
});
