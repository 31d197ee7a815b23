import { beforeEach, describe, expect, it } from 'vitest';
import { STORE_LIMITS } from '../../../src/core/store-limits.js';
import { coordinates, StoreUnderTest, turn } from '../../support/store/store-harness.js';

let under: StoreUnderTest;
let responses: string[];

beforeEach(async () => {
  under = await StoreUnderTest.open();
  responses = [];
});

function read(key: string, deadlineMs?: number): void {
  under.store.read({ deadlineMs, ...coordinates(key) }, ({ kind }) => {
    responses.push(`${key} ${kind}`);
  });
}

describe('a read', () => {
  it('is answered before the call returns if it needs no disk', async () => {
    await under.apply({ key: 'a', ms: 5 });
    read('a');
    read('b');
    expect(responses).toEqual(['a found', 'b missing']);
  });

  it('does not wait for a slower one that began with it', async () => {
    under.gate.shut('read');
    read('slow');
    read('fast');
    await turn();
    await under.gate.release(1);
    expect(responses).toEqual(['fast missing']);
  });

  it('queues while too many wait for the disk, and may expire there', async () => {
    under.gate.shut('read');
    for (let n = 0; n < STORE_LIMITS.diskReads; n++) read('early');
    read('late', under.clock.monotonicMs() + 10);
    read('patient');
    expect(under.gate.waiting).toBe(STORE_LIMITS.diskReads);
    await under.scheduler.advance(20);
    await under.gate.open();
    expect(responses.filter((response) => !response.startsWith('early'))).toEqual([
      'late failed',
      'patient missing',
    ]);
  });
});

describe('a write', () => {
  it('does not wait for the lookup of a later one', async () => {
    under.gate.shut('read');
    void under.apply({ key: 'first', ms: 5 }).then(({ kind }) => responses.push(kind));
    await turn();
    void under.apply({ key: 'second', ms: 5 });
    await under.gate.release();
    expect([responses, under.gate.waiting]).toEqual([['written'], 1]);
  });

  it('leaves most of the thread pool to reads while a large batch is looked up', async () => {
    under.gate.shut('read');
    const writes = Array.from({ length: 100 }, (_, n) => under.apply({ key: `k${n}`, ms: 5 }));
    await turn();
    expect(under.gate.waiting).toBe(16);
    await under.gate.open();
    expect(new Set((await Promise.all(writes)).map(({ kind }) => kind)).size).toBe(1);
  });
});
