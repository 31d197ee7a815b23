import { expect, it } from 'vitest';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { acknowledged, ScriptedNodes } from './scripted-nodes.js';

it.each([0, -1, 1.5, Number.NaN, 2 ** 48, 86_400_000 * 999_999_999])(
  'a TTL of %d ms is rejected before anything is sent',
  async (ttlMs) => {
    const nodes = new ScriptedNodes(acknowledged);
    const put = nodes.client.put(utf8Encode('k'), utf8Encode('v'), { ttlMs });
    expect(await nodes.end(put)).toMatchObject({ code: 'KV_USAGE' });
    expect(nodes.requests).toEqual([]);
  },
);

it('the error for an invalid TTL describes valid values', async () => {
  const { client } = new ScriptedNodes(acknowledged);
  await expect(client.put('k', 'v', { ttlMs: 1.5 })).rejects.toThrow(
    'a time to live of 1.5 ms is invalid: use a whole number of milliseconds, at least 1',
  );
});

it('the maximum TTL is accepted', async () => {
  const nodes = new ScriptedNodes(acknowledged);
  const ttlMs = 2 ** 48 - 1 - nodes.process.wallMs();
  const put = nodes.client.put(utf8Encode('k'), utf8Encode('v'), { ttlMs });
  expect(await nodes.end(put)).toMatchObject({ kind: 'written' });
});

it('the TTL of a transaction applies to the puts and additions without their own', async () => {
  const nodes = new ScriptedNodes(acknowledged);
  const writes = [
    { kind: 'put', key: '{t}a', value: 'v' },
    { kind: 'put', key: '{t}b', value: 'v', ttlMs: 9 },
    { kind: 'add', key: '{t}c', amount: 1 },
    { kind: 'add', key: '{t}d', amount: 1, ttlMs: 1 },
  ] as const;
  await nodes.end(nodes.client.transact({ writes }, { ttlMs: 5 }));
  expect(nodes.requests[0]?.request).toMatchObject({
    writes: [5, 9, 5, 1].map((ttlMs) => ({ ttlMs })),
  });
});

it('an addition keeps the TTL of an earlier write in its transaction, unless it has one', async () => {
  const nodes = new ScriptedNodes(acknowledged);
  await nodes.end(
    nodes.client.transaction('t', (t) => {
      for (const key of ['{t}a', '{t}b']) t.put(key, '1', { ttlMs: 5 });
      t.add('{t}a', 1);
      t.add('{t}b', 1, { ttlMs: 9 });
    }),
  );
  expect(nodes.requests[0]?.request).toMatchObject({ writes: [{ ttlMs: 5 }, { ttlMs: 9 }] });
});
