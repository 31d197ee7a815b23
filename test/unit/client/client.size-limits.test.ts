import { describe, expect, it } from 'vitest';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { acknowledged, ScriptedNodes } from './scripted-nodes.js';

describe('a key or value outside the hard size limits', () => {
  const nodes = new ScriptedNodes(acknowledged);

  it('is rejected by the client, with the limit and the actual size', async () => {
    const value = new Uint8Array(20_000_000);
    await expect(nodes.client.put(utf8Encode('k'), value)).rejects.toMatchObject({
      code: 'KV_VALUE_TOO_LARGE',
      outcome: 'not_applied',
      message: 'a value can have at most 16 MiB (16777216 bytes); this one has 20000000 bytes',
    });
    await expect(nodes.client.get(new Uint8Array(2_049))).rejects.toMatchObject({
      code: 'KV_KEY_INVALID',
      message: 'a key must have 1 to 2048 bytes; this one has 2049',
    });
    await expect(nodes.client.delete(new Uint8Array(0))).rejects.toMatchObject({
      code: 'KV_KEY_INVALID',
    });
    expect(nodes.requests).toEqual([]);
  });
});
