import { describe, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { expected, KvError } from '../../../src/core/errors.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { acknowledged, responseAsStore, ScriptedNodes } from './scripted-nodes.js';

const KEY = utf8Encode('k');

describe('a client whose close is not awaited', () => {
  it('does not retry a write and reports an unknown outcome', async () => {
    const nodes: ScriptedNodes = new ScriptedNodes(() => {
      nodes.client.close();
      return new KvError('KV_WRITE_TIMEOUT', 'the link was closed', { outcome: 'unknown' });
    });
    const end = await nodes.end(nodes.client.put(KEY, KEY));
    expect(end).toMatchObject({ code: 'KV_WRITE_TIMEOUT', outcome: 'unknown' });
    expect(nodes.requests).toHaveLength(1);
  });

  it('fails a write that is waiting to be retried', async () => {
    const nodes = new ScriptedNodes(() => new KvError('KV_OVERLOADED', 'overloaded'));
    const write = nodes.client.put(KEY, KEY);
    await nodes.scheduler.advance(2);
    nodes.client.close();
    const end = await nodes.end(write);
    expect(end).toMatchObject({ message: 'the client is closed', outcome: 'not_applied' });
    expect(nodes.requests).toHaveLength(1);
  });

  it('sends none of the writes that it has queued', async () => {
    const nodes = new ScriptedNodes(acknowledged);
    const write = nodes.client.put(KEY, KEY);
    nodes.client.close();
    expect(await nodes.end(write)).toMatchObject({ message: 'the client is closed' });
    expect(nodes.requests).toEqual([]);
  });

  it('opens no connections and tries no other node', async () => {
    const nodes = new ScriptedNodes(() => undefined);
    let calls = 0;
    const request = nodes.client.askAny(() => {
      calls += 1;
      nodes.client.close();
      return Promise.reject(new KvError('KV_UNREACHABLE', 'the link was closed'));
    });
    await expect(request).rejects.toMatchObject({ message: 'the link was closed' });
    expect(calls).toBe(1);
    await expect(nodes.client.describe()).rejects.toMatchObject({
      code: 'KV_UNREACHABLE',
      message: 'the client is closed',
    });
  });
});

describe('an awaited close', () => {
  const entries = (length: number): [string, string][] =>
    Array.from({ length }, (_, i) => [`k${i}`, 'v']);

  it.each<[string, (client: KvClient) => Promise<unknown>]>([
    ['await', async (client) => await client.close()],
    ['Promise.all', (client) => Promise.all([client.close(), client.close()])],
    ['await using', async (client) => await client[Symbol.asyncDispose]()],
  ])('finishes the writes that were not awaited: %s', async (_how, close) => {
    const values = new Map<string, Uint8Array>();
    const nodes = new ScriptedNodes(responseAsStore(values));
    let stored = 0;
    for (const [key, value] of entries(100)) void nodes.client.put(key, value).then(() => stored++);
    const storedByThen = close(nodes.client).then(() => stored);
    const late = nodes.client.put('late', 'v').catch(expected);
    expect([await nodes.end(storedByThen), values.size]).toEqual([100, 100]);
    expect(await late).toMatchObject({ message: 'the client is closed', outcome: 'not_applied' });
  });

  it('finishes a batch and a transaction, whose later steps start after it', async () => {
    const values = new Map<string, Uint8Array>();
    const store = responseAsStore(values);
    const nodes = new ScriptedNodes((request) =>
      request.request.kind === 'transact'
        ? acknowledged({ ...request, request: { ...request.request, kind: 'delete', key: KEY } })
        : store(request),
    );
    const batch = nodes.client.putMany(entries(3_000));
    const transaction = nodes.client.transaction('t', async (t) => {
      await t.get('{t}a');
      t.put('{t}a', (await t.get('{t}b')).text() ?? 'none');
      return 'committed';
    });
    const all = await nodes.end(Promise.all([transaction, batch, nodes.client.close()]));
    expect(all).toMatchObject({ 0: 'committed', 1: { length: 3_000 } });
  });

  it('ends after the timeouts if no node responds, and each write reports its failure', async () => {
    const nodes = new ScriptedNodes(() => undefined);
    const writes = entries(500).map(([key, value]) => nodes.client.put(key, value));
    const ends = Promise.allSettled(writes);
    await nodes.end(Promise.resolve(nodes.client.close()));
    expect(new Set((await ends).map(({ status }) => status))).toEqual(new Set(['rejected']));
  });

  it('ends although a transaction awaits it', async () => {
    const nodes = new ScriptedNodes(responseAsStore(new Map()));
    const transaction = nodes.client.transaction('t', async (t) => {
      t.put('{t}a', 'v');
      await nodes.client.close();
    });
    expect(await nodes.end(transaction)).toMatchObject({ message: 'the client is closed' });
  });
});
