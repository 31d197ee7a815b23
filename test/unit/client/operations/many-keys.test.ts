import { describe, expect, it } from 'vitest';
import { KvManyError } from '../../../../src/client/operations/many-keys.js';
import { KvError } from '../../../../src/core/errors.js';
import { utf8Decode, utf8Encode } from '../../../../src/stdx/bytes.js';
import { responseAsStore, ScriptedNodes, viewOf } from '../scripted-nodes.js';

/** Bypasses type checks, like a plain JavaScript caller. */
const untyped = (value: unknown): never => value as never;

/** Nodes that act as an in-memory store but reject keys starting with `bad`. */
function storeIn(values: Map<string, Uint8Array>): ScriptedNodes {
  const response = responseAsStore(values);
  return new ScriptedNodes(
    (request) => {
      const key = utf8Decode(request.request.key);
      return key.startsWith('bad')
        ? new KvError('KV_KEY_INVALID', `${key} is refused`)
        : response(request);
    },
    { describe: (node) => viewOf(node, ['n1', 'n2']) },
  );
}

describe('many keys in one call', () => {
  it('can be written, read in order and deleted', async () => {
    const values = new Map<string, Uint8Array>();
    const nodes = storeIn(values);
    const { client, scheduler } = nodes;
    const products = new Map(Array.from({ length: 5000 }, (_, i) => [`p${i}`, `value ${i}`]));
    await nodes.end(client.putMany(products));
    const read = await scheduler.settle(client.getMany(['never', ...products.keys()]), 60_000);
    expect(read.map((one) => one.text())).toEqual([undefined, ...products.values()]);
    products.delete('p0');
    await nodes.end(client.deleteMany(products.keys()));
    expect([...values.keys()]).toEqual(['p0']);
  });

  it('have an unknown outcome if any failed key has one', async () => {
    const nodes = new ScriptedNodes(({ request }) =>
      utf8Decode(request.key) === 'lost' ? undefined : new KvError('KV_KEY_INVALID', 'refused'),
    );
    const failed = await nodes.end(nodes.client.deleteMany(['first', 'lost', 'last']));
    expect(failed).toMatchObject({ code: 'KV_KEY_INVALID', outcome: 'unknown' });
  });

  it('fail individually, and the error carries both failures and results', async () => {
    const values = new Map<string, Uint8Array>();
    const nodes = storeIn(values);
    const { client } = nodes;
    const bad2 = utf8Encode('bad 2');
    const failed = await nodes.end(
      client.putMany([
        ['a', '1'],
        ['bad 1', '2'],
        [bad2, '3'],
        ['b', '4'],
      ]),
    );
    expect([...values.keys()]).toEqual(['a', 'b']);
    expect(failed).toBeInstanceOf(KvManyError);
    expect(failed).toMatchObject({
      code: 'KV_KEY_INVALID',
      outcome: 'not_applied',
      message: '2 of 4 keys failed: bad 1 is refused',
      failures: [
        { key: 'bad 1', error: { message: 'bad 1 is refused' } },
        { key: bad2, error: { message: 'bad 2 is refused' } },
      ],
      results: [{ kind: 'written' }, undefined, undefined, { kind: 'written' }],
    });
    const read = await nodes.end(client.getMany(['bad', 'b']));
    expect(read).toMatchObject({ results: [undefined, { value: utf8Encode('4') }] });
  });

  it('are all validated before the first is sent', async () => {
    const nodes = storeIn(new Map());
    const { client } = nodes;
    const wanted = 'must be a string, a Uint8Array or an ArrayBuffer, not';
    for (const [call, reported] of [
      [() => client.getMany(untyped(['a', 5])), `keys[1] ${wanted} a number: use String(...)`],
      [() => client.getMany(untyped('abc')), 'keys must be an array or a Set'],
      [() => client.getMany('a', untyped('b')), 'keys must be an array or a Set'],
      [() => client.deleteMany(untyped(null)), 'keys must be an array or a Set'],
      [() => client.deleteMany(untyped(Buffer.from('a'))), 'keys must be an array or a Set'],
      [
        () => client.putMany(untyped([['a', 'b'], ['c']])),
        'entries[1] must be an array [key, value]',
      ],
      [() => client.putMany(untyped([['a', null]])), `the value of entries[0] ${wanted} null`],
      [
        () => client.putMany(untyped({ a: 'b' })),
        'entries must be a Map or an array of [key, value]: use Object.entries(...)',
      ],
    ] as const)
      await expect(call()).rejects.toThrow(new TypeError(reported));
    expect(nodes.requests).toEqual([]);
  });

  it('keep the last value of a duplicate key in any write order', async () => {
    const values = new Map<string, Uint8Array>();
    const nodes = storeIn(values);
    const entries = ['old', 'older', 'new'].map((value) => ['k', value] as const);
    await nodes.end(nodes.client.putMany(entries));
    const written = nodes.requests.map(({ request }) => request.kind === 'put' && request.value);
    expect(written).toEqual(entries.map(() => utf8Encode('new')));
  });

  it('do not each wait for a timeout when no node responds', async () => {
    const nodes = new ScriptedNodes(() => undefined);
    const keys = Array.from({ length: 20_000 }, (_, i) => `k${i}`);
    const beganMs = nodes.scheduler.nowMs();
    const failed = await nodes.end(nodes.client.deleteMany(keys, { timeoutMs: 1000 }));
    expect(nodes.scheduler.nowMs() - beganMs).toBeLessThan(3000);
    expect(failed).toBeInstanceOf(KvManyError);
    expect((failed as KvManyError).failures.map(({ key }) => key)).toEqual(keys);
    expect((failed as KvManyError).failures.at(-1)?.error).toMatchObject({
      code: 'KV_UNAVAILABLE',
      outcome: 'not_applied',
    });
  });

  it('all report cancellation after an abort', async () => {
    const nodes = new ScriptedNodes(() => undefined);
    const keys = Array.from({ length: 5000 }, (_, i) => `k${i}`);
    const failed = await nodes.end(nodes.client.getMany(keys, { signal: AbortSignal.abort() }));
    const codes = (failed as KvManyError).failures.map(({ error }) => error.code);
    expect(codes).toEqual(keys.map(() => 'KV_CANCELLED'));
  });
});
