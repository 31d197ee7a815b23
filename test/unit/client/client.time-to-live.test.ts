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
