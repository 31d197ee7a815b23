import { describe, expect, it } from 'vitest';
import { OperationWindow, WindowPlace } from '../../../src/env/operation-window.js';
import { KvError } from '../../../src/core/errors.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { acknowledged, ScriptedNodes } from './scripted-nodes.js';

const VALUE = utf8Encode('v');
const keyOf = (i: number): Uint8Array => utf8Encode(`key ${i}`);

/** Resolves to the operation's error, or undefined on success. */
const endOf = (operation: Promise<unknown>): Promise<KvError | undefined> =>
  operation.then(
    () => undefined,
    (error: unknown) => {
      if (error instanceof KvError) return error;
      throw error;
    },
  );

describe('a client with many concurrent operations', () => {
  it('sends them in order, bounds those in flight and times each separately', async () => {
    const count = 20_000;
    let [ended, max] = [0, 0];
    const nodes = new ScriptedNodes(
      (request, number) => {
        max = Math.max(max, number + 1 - ended);
        return acknowledged(request);
      },
      // Together they take 20 s, four times the operation timeout.
      { serveMs: 1 },
    );
    const puts = Array.from({ length: count }, async (_, i) => {
      const error = await endOf(nodes.client.put(keyOf(i), VALUE));
      ended += 1;
      return error;
    });
    const errors = await nodes.end(Promise.all(puts));
    expect(errors).toEqual(Array(count).fill(undefined));
    const order = nodes.requests.map(({ request }) => utf8Decode(request.key));
    expect(order).toEqual(Array.from({ length: count }, (_, i) => `key ${i}`));
    expect(max).toBeLessThanOrEqual(1_024);
  });

  it('sends a single call ahead of the waiting keys of a bulk call, which still ends', async () => {
    const nodes = new ScriptedNodes((request) => acknowledged(request), { serveMs: 1 });
    const entries = Array.from({ length: 5_000 }, (_, i) => [keyOf(i), VALUE] as const);
    const bulk = nodes.client.putMany(entries, { ttlMs: 60_000 });
    await nodes.scheduler.advance(100);
    const before = nodes.requests.length;
    const single = nodes.client.put('lock', VALUE);
    await nodes.end(Promise.all([single, bulk]));
    const order = nodes.requests.map(({ request }) => utf8Decode(request.key));
    expect(order.indexOf('lock') - before).toBeLessThan(10);
    expect(order).toHaveLength(entries.length + 1);
  });

  it('keeps the order of a bulk call and a single one while there is room', async () => {
    const nodes = new ScriptedNodes((request) => acknowledged(request), { serveMs: 1 });
    const { client } = nodes;
    await nodes.end(Promise.all([client.putMany([['first', VALUE]]), client.put('then', VALUE)]));
    expect(nodes.requests.map(({ request }) => utf8Decode(request.key))).toEqual(['first', 'then']);
  });

  it('loses none of them while the nodes restart', async () => {
    const restart = { fromMs: 500, toMs: 3_500 };
    const nodes: ScriptedNodes = new ScriptedNodes(
      (request) => {
        const nowMs = nodes.scheduler.nowMs();
        return nowMs >= restart.fromMs && nowMs < restart.toMs
          ? new KvError('KV_UNREACHABLE', 'connection refused')
          : acknowledged(request);
      },
      { serveMs: 1 },
    );
    const puts = Array.from({ length: 2_000 }, (_, i) => endOf(nodes.client.put(keyOf(i), VALUE)));
    const errors = await nodes.end(Promise.all(puts));
    expect(errors).toEqual(Array(2_000).fill(undefined));
  });

  it('fails queued operations along with those in flight when no node responds', async () => {
    const nodes = new ScriptedNodes(() => undefined);
    const puts = Array.from({ length: 1_000 }, (_, i) =>
      endOf(nodes.client.put(keyOf(i), VALUE, { timeoutMs: 3_000 })),
    );
    const errors = await nodes.end(Promise.all(puts));
    expect(nodes.scheduler.nowMs()).toBeLessThan(3_100);
    expect(Array.isArray(errors) && errors.at(-1)).toMatchObject({
      code: 'KV_UNREACHABLE',
      outcome: 'not_applied',
      message: 'no node has responded for 3.0s; the operation was not sent',
    });
  });

  it('fails queued operations when it is closed', async () => {
    const nodes = new ScriptedNodes(() => undefined);
    const puts = Array.from({ length: 1_000 }, (_, i) => endOf(nodes.client.put(keyOf(i), VALUE)));
    await nodes.scheduler.advance(1);
    const sent = nodes.requests.length;
    nodes.client.close();
    const errors = await nodes.end(Promise.all(puts));
    expect(Array.isArray(errors) && errors.at(-1)).toMatchObject({
      code: 'KV_UNREACHABLE',
      message: 'the client is closed',
    });
    expect(nodes.requests).toHaveLength(sent);
  });
});

describe('the client queue', () => {
  it.each([
    ['bytes', { operations: 100, bytes: 9 * 1024 }, 9],
    ['operations', { operations: 5, bytes: 1024 ** 2 }, 5],
  ])('rejects immediately, with advice, above its limit on %s', (_, bounds, queued) => {
    const window = new OperationWindow({ monotonicMs: () => 0 }, bounds);
    const refused: KvError[] = [];
    let sent = 0;
    const operation = {
      begin: () => void (sent += 1),
      refuse: (error: KvError) => void refused.push(error),
    };
    const about = { requestBytes: 1024, timeoutMs: 5_000, awaitsValue: false };
    let entered = 0;
    for (; refused.length === 0; entered++) window.enter(new WindowPlace(operation, about));
    expect(entered - sent - 1).toBe(queued);
    expect(refused).toMatchObject([
      {
        code: 'KV_OVERLOADED',
        outcome: 'not_applied',
        message: `the client queue is full: ${queued} operations, ${queued}.0 KiB; await some before starting more`,
      },
    ]);
  });
});

describe('aborting an operation', () => {
  it('fails it immediately without sending it if it is queued', async () => {
    const nodes = new ScriptedNodes(() => undefined);
    const cancel = new AbortController();
    const puts = Array.from({ length: 1_000 }, (_, i) =>
      endOf(nodes.client.put(keyOf(i), VALUE, i < 900 ? {} : { signal: cancel.signal })),
    );
    await nodes.scheduler.advance(1);
    const beforeMs = nodes.scheduler.nowMs();
    cancel.abort('enough');
    expect(await nodes.end(Promise.all(puts.slice(900)))).toMatchObject(
      Array(100).fill({ code: 'KV_CANCELLED', outcome: 'not_applied', cause: 'enough' }),
    );
    expect(nodes.scheduler.nowMs()).toBe(beforeMs);
    await nodes.end(Promise.all(puts));
    expect(nodes.requests.some(({ request }) => request.key.join() === keyOf(950).join())).toBe(
      false,
    );
  });

  it('gives an unknown outcome for a write in flight, but not for a read', async () => {
    const nodes = new ScriptedNodes(() => undefined);
    const cancel = new AbortController();
    const { signal } = cancel;
    const ends = [
      endOf(nodes.client.put(keyOf(1), VALUE, { signal })),
      endOf(nodes.client.get(keyOf(1), { signal })),
    ];
    await nodes.scheduler.advance(1);
    cancel.abort();
    expect(await nodes.end(Promise.all(ends))).toMatchObject([
      { code: 'KV_CANCELLED', outcome: 'unknown' },
      { code: 'KV_CANCELLED', outcome: 'not_applied' },
    ]);
    const late = endOf(nodes.client.put(keyOf(2), VALUE, { signal }));
    expect(await nodes.end(late)).toMatchObject({ code: 'KV_CANCELLED', outcome: 'not_applied' });
    expect(nodes.requests).toHaveLength(2);
  });

  it('has no effect after it has finished', async () => {
    const nodes = new ScriptedNodes(acknowledged);
    const cancel = new AbortController();
    const put = await nodes.end(nodes.client.put(keyOf(1), VALUE, { signal: cancel.signal }));
    cancel.abort();
    expect(put).toMatchObject({ kind: 'written' });
  });
});

describe('an operation on overloaded nodes', () => {
  it('is retried until its timeout, with no limit on attempts', async () => {
    const busyMs = 25_000;
    const nodes: ScriptedNodes = new ScriptedNodes((request) =>
      nodes.scheduler.nowMs() < busyMs
        ? new KvError('KV_OVERLOADED', 'overloaded')
        : acknowledged(request),
    );
    const put = nodes.client.put(keyOf(1), VALUE, { timeoutMs: 30_000 });
    expect(await nodes.end(put)).toMatchObject({ kind: 'written' });
    expect(nodes.requests.length).toBeGreaterThan(16);
  });
});
