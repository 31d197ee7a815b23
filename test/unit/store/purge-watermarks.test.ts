import { beforeEach, describe, expect, it } from 'vitest';
import { slotOf } from '../../../src/core/ring/token.js';
import { decodeDataKey } from '../../../src/core/version/data-key.js';
import { encodeRecord } from '../../../src/core/version/record-codec.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import type { ApplyOutcome } from '../../../src/store/mutation.js';
import { dataKeyOf, StoreUnderTest, turn } from '../../support/store/store-harness.js';

const WRITTEN = { kind: 'written' };
const NAMESPACE = 1;

let under: StoreUnderTest;

function runOf(key = 'k'): { readonly from: number; readonly to: number } {
  const slot = slotOf(decodeDataKey(dataKeyOf(key)).token);
  return { from: slot, to: slot + 1 };
}

async function putTombstone(ms: number, key = 'k'): Promise<ApplyOutcome> {
  const { namespace, token } = decodeDataKey(dataKeyOf(key));
  const version = { ms, logical: 0, writerHi: 0, writerLo: 1 };
  const record = encodeRecord(dataKeyOf(key), {
    version,
    tombstone: true,
    value: new Uint8Array(0),
  });
  const mutation = { namespace, token, key: utf8Encode(key), record, repair: false };
  return await new Promise((resolve) => {
    under.store.apply({ ...mutation, priority: 'live' }, resolve);
  });
}

/** Fills the background queue. Returns a function that drains it. */
async function fillQueue(): Promise<() => Promise<void>> {
  const large = await under.fillBackground();
  return async () => {
    await under.gate.open();
    expect(await Promise.all(large)).toEqual([WRITTEN, WRITTEN, WRITTEN]);
  };
}

beforeEach(async () => {
  under = await StoreUnderTest.open();
});

describe('a purge watermark', () => {
  it('drops writes at or below it: a repair succeeds, and a client must restamp', async () => {
    await under.store.watermarks.raise(NAMESPACE, [runOf()], { deletedMs: 10 });
    expect(await under.apply({ ms: 10, repair: true })).toEqual(WRITTEN);
    const refused = await under.apply({ ms: 10 });
    expect(refused).toMatchObject({ kind: 'superseded', version: { ms: 10, logical: 0xffff } });
    expect(await under.textOf()).toBe('(missing)');
    expect(await under.apply({ ms: 11 })).toEqual(WRITTEN);
    expect(await under.textOf()).toBe('v11');
  });

  it('keeps stored records, and still acknowledges a retry of them', async () => {
    await under.apply({ ms: 5 });
    await under.store.watermarks.raise(NAMESPACE, [runOf()], { deletedMs: 10 });
    expect(await under.textOf()).toBe('v5');
    expect(await under.apply({ ms: 5 })).toEqual(WRITTEN);
    expect(await under.apply({ ms: 4 })).toMatchObject({ kind: 'superseded', version: { ms: 5 } });
  });

  it('hides only tombstones at or below it', async () => {
    await putTombstone(10);
    await putTombstone(11, 'other');
    expect(await under.textOf()).toBe('');
    await under.store.watermarks.raise(NAMESPACE, [runOf(), runOf('other')], { deletedMs: 10 });
    expect((await under.read()).kind).toBe('missing');
    expect((await under.read('other')).kind).toBe('found');
  });

  it('applies to one slot of one namespace, and survives a crash', async () => {
    await under.store.watermarks.raise(NAMESPACE, [runOf()], { deletedMs: 10 });
    await under.crash();
    expect(await under.apply({ ms: 9 })).toMatchObject({ kind: 'superseded' });
    expect(await under.apply({ key: 'other', ms: 9 })).toEqual(WRITTEN);
    expect(under.store.watermarks.within(NAMESPACE + 1, runOf())).toEqual([
      { ...runOf(), value: 0 },
    ]);
  });

  it('is never lowered by a smaller raise', async () => {
    await under.store.watermarks.raise(NAMESPACE, [runOf()], { deletedMs: 10 });
    await under.store.watermarks.raise(NAMESPACE, [runOf()], { deletedMs: 9 });
    expect(under.store.watermarks.within(NAMESPACE, runOf())).toEqual([{ ...runOf(), value: 10 }]);
  });

  it('is durably reset in a slot with an unreadable record, so that repair can restore the record', async () => {
    await under.apply({ ms: 5 });
    await under.store.watermarks.raise(NAMESPACE, [runOf(), runOf('other')], { deletedMs: 10 });
    under.disk.damage(SHARD_FOLDER, dataKeyOf(), (value) => {
      value[20]! ^= 4;
      return value;
    });
    expect((await under.read()).kind).toBe('corrupt');
    await under.apply({ key: 'x', ms: 1 });
    await under.crash();
    expect(under.store.watermarks.within(NAMESPACE, runOf())).toEqual([{ ...runOf(), value: 0 }]);
    expect(under.store.watermarks.within(NAMESPACE, runOf('other'))[0]?.value).toBe(10);
    expect(await under.apply({ ms: 5, repair: true })).toEqual(WRITTEN);
    expect(await under.textOf()).toBe('v5');
  });

  it('is also reset when the repair itself finds the record unreadable', async () => {
    await under.apply({ ms: 5 });
    await under.store.watermarks.raise(NAMESPACE, [runOf()], { deletedMs: 10 });
    under.disk.damage(SHARD_FOLDER, dataKeyOf(), (value) => {
      value[20]! ^= 4;
      return value;
    });
    expect(await under.apply({ ms: 5, repair: true })).toEqual(WRITTEN);
    expect(await under.textOf()).toBe('v5');
  });

  it('is 0 on disk once its reset completes, even if an earlier attempt failed', async () => {
    await under.store.watermarks.raise(NAMESPACE, [runOf(), runOf('other')], { deletedMs: 10 });
    const room = await fillQueue();
    const reset = under.store.watermarks.resetRun(NAMESPACE, runOf());
    const full = { code: 'KV_OVERLOADED' };
    await expect(under.scheduler.settle(reset, 15_000)).rejects.toMatchObject(full);
    await room();
    await under.store.watermarks.forget(NAMESPACE, [runOf()]);
    await under.store.watermarks.forget(NAMESPACE + 1, [runOf()]);
    await under.crash();
    expect(under.store.watermarks.within(NAMESPACE, runOf())[0]?.value).toBe(0);
    expect(under.store.watermarks.within(NAMESPACE, runOf('other'))[0]?.value).toBe(10);
  });

  it('whose write was delayed does not undo later changes', async () => {
    await under.store.watermarks.raise(NAMESPACE, [runOf()], { deletedMs: 10 });
    const room = await fillQueue();
    const raised = under.store.watermarks.raise(NAMESPACE, [runOf('other')], { deletedMs: 10 });
    await turn();
    await room();
    await under.store.watermarks.forget(NAMESPACE, [runOf()]);
    await under.scheduler.settle(raised, 15_000);
    await under.crash();
    expect(under.store.watermarks.within(NAMESPACE, runOf())[0]?.value).toBe(0);
    expect(under.store.watermarks.within(NAMESPACE, runOf('other'))[0]?.value).toBe(10);
  });

  it('that is damaged on disk is reset to 0 and logged', async () => {
    await under.store.watermarks.raise(NAMESPACE, [runOf()], { deletedMs: 10 });
    await under.checkpoint();
    const key = Uint8Array.of(0x6d, 0x66, 0, 0, 0, NAMESPACE);
    under.disk.damage(SHARD_FOLDER, key, (value) => {
      value[0]! ^= 4;
      return value;
    });
    await under.crash();
    expect(await under.apply({ ms: 9 })).toEqual(WRITTEN);
    expect(JSON.stringify(under.log)).toContain('purge watermarks of a namespace are damaged');
  });
});
