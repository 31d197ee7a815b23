import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { ScriptedNodes } from './scripted-nodes.js';

const KEY = utf8Encode('k');

describe('a closed client', () => {
  it('does not retry a write and reports an unknown outcome', async () => {
    const nodes: ScriptedNodes = new ScriptedNodes(() => {
      nodes.client.close();
      return new KvError('KV_WRITE_TIMEOUT', 'the link was closed', { outcome: 'unknown' });
    });
    const end = await nodes.end(nodes.client.put(KEY, KEY));
    expect(end).toMatchObject({ code: 'KV_WRITE_TIMEOUT', outcome: 'unknown' });
    expect(nodes.asked).toHaveLength(1);
  });

  it('fails a write that is waiting to be retried', async () => {
    const nodes = new ScriptedNodes(() => new KvError('KV_OVERLOADED', 'overloaded'));
    const write = nodes.client.put(KEY, KEY);
    await nodes.scheduler.advance(2);
    nodes.client.close();
    const end = await nodes.end(write);
    expect(end).toMatchObject({ message: 'the client is closed', outcome: 'not_applied' });
    expect(nodes.asked).toHaveLength(1);
  });

  it('opens no connections and tries no other node', async () => {
    const nodes = new ScriptedNodes(() => undefined);
    let asked = 0;
    const question = nodes.client.askAny(() => {
      asked += 1;
      nodes.client.close();
      return Promise.reject(new KvError('KV_UNREACHABLE', 'the link was closed'));
    });
    await expect(question).rejects.toMatchObject({ message: 'the link was closed' });
    expect(asked).toBe(1);
    await expect(nodes.client.describe()).rejects.toMatchObject({
      code: 'KV_UNREACHABLE',
      message: 'the client is closed',
    });
  });
});
