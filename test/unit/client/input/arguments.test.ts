import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import { KvClient } from '../../../../src/client/client.js';
import { bytesOf, type BytesLike } from '../../../../src/client/input/arguments.js';
import { utf8Decode, utf8Encode } from '../../../../src/stdx/bytes.js';
import {
  acknowledged,
  responseAsStore,
  ScriptedNodes,
  versionOf,
  type ScriptedOptions,
} from '../scripted-nodes.js';

/** Bypasses type checks, like a plain JavaScript caller. */
const untyped = (value: unknown): never => value as never;

/** Nodes that act as an in-memory store. */
const store = (options?: ScriptedOptions): ScriptedNodes =>
  new ScriptedNodes(responseAsStore(new Map()), options);

const problemOf = async (call: Promise<unknown>): Promise<unknown> =>
  await call.then(
    () => 'no error',
    (error: unknown) => error,
  );

describe('a key or a value', () => {
  it('is encoded as UTF-8 if it is a string, so keys of equal length stay distinct', async () => {
    const nodes = store();
    const { client } = nodes;
    await nodes.end(client.put('alice', 'secret'));
    await nodes.end(client.put('bobby', 'Grüße 👋'));

    expect(await nodes.end(client.get('zzzzz'))).toMatchObject({ found: false });
    expect(await nodes.end(client.get('alice'))).toMatchObject({ value: utf8Encode('secret') });
    expect(await nodes.end(client.get(utf8Encode('bobby')))).toMatchObject({
      value: utf8Encode('Grüße 👋'),
    });
  });

  it.each<readonly [what: string, given: BytesLike]>([
    ['a Buffer', Buffer.from('xabcx').subarray(1, 4)],
    ['an ArrayBuffer', Uint8Array.from([97, 98, 99]).buffer],
    ['a Uint8Array from another realm', runInNewContext('Uint8Array.from([97, 98, 99])') as never],
    [
      'an ArrayBuffer from another realm',
      runInNewContext('Uint8Array.of(97, 98, 99).buffer') as never,
    ],
  ])('is the bytes of %s', async (_what, given) => {
    const nodes = store();
    await nodes.end(nodes.client.put(given, given));
    expect(await nodes.end(nodes.client.get('abc'))).toMatchObject({ value: utf8Encode('abc') });
  });

  it.each([5, 100, 1_000, 10_000])(
    'of %i bytes is copied from a Uint8Array or an ArrayBuffer',
    (length) => {
      const given = new Uint8Array(length).fill(1);
      const copies = [bytesOf('value', given), bytesOf('value', given.buffer)];
      given.fill(2);
      for (const copy of copies) expect(copy).toEqual(new Uint8Array(length).fill(1));
      copies[0]!.fill(3);
      expect(copies[1]).toEqual(new Uint8Array(length).fill(1));
    },
  );

  it('is captured at call time, including for retries', async () => {
    const values: string[] = [];
    const nodes = new ScriptedNodes((request, number) => {
      if (request.request.kind === 'put') values.push(utf8Decode(request.request.value));
      return number === 0 ? undefined : acknowledged(request);
    });
    const buffer = Buffer.from('first');
    const put = nodes.client.put('k', buffer);
    buffer.write('other');
    await nodes.end(put);
    expect(values).toEqual(['first', 'first']);
    expect(new Set(nodes.stamps().map(({ ms }) => ms)).size).toBe(1);
    expect(versionOf(nodes.requests[0]!.request)).toEqual(versionOf(nodes.requests[1]!.request));
  });

  it.each<readonly [given: unknown, message: string]>([
    [5, 'a number: use String(...)'],
    [undefined, 'undefined'],
    [null, 'null'],
    [true, 'a boolean'],
    [{ a: 1 }, 'an object: use JSON.stringify(...)'],
    [['a'], 'an array: use JSON.stringify(...)'],
    [Promise.resolve('a'), 'a Promise: await it first'],
    [new Date(0), 'a Date'],
    [new Map(), 'a Map'],
    [
      Float32Array.of(1.5),
      'a Float32Array: pass its bytes, new Uint8Array(x.buffer, x.byteOffset, x.byteLength)',
    ],
    [() => 'a', 'a function'],
  ])('is rejected before sending if it is %o', async (given, reported) => {
    const nodes = store();
    const { client } = nodes;
    const wanted = 'must be a string, a Uint8Array or an ArrayBuffer, not';
    const aboutKey = new TypeError(`key ${wanted} ${reported}`);
    for (const call of [
      () => client.get(untyped(given)),
      () => client.exists(untyped(given)),
      () => client.put(untyped(given), 'v'),
      () => client.delete(untyped(given)),
    ])
      expect(await problemOf(call())).toEqual(aboutKey);
    const aboutValue = new TypeError(`value ${wanted} ${reported}`);
    expect(await problemOf(client.put('k', untyped(given)))).toEqual(aboutValue);
    expect(nodes.requests).toEqual([]);
  });

  it('is rejected if UTF-8 cannot encode it', async () => {
    const { client } = store();
    const half = '👋'.slice(0, 1);
    await expect(client.put(half, 'v')).rejects.toThrow(/^key contains an unpaired surrogate/);
    await expect(client.put('k', half)).rejects.toThrow(TypeError);
  });
});

describe('an option', () => {
  it.each<readonly [options: unknown, message: string]>([
    [{ timeoutMs: '5s' }, 'timeoutMs must be a number of milliseconds, not the string "5s"'],
    [{ timeoutMs: NaN }, 'timeoutMs must be a number of milliseconds, not the number NaN'],
    [{ level: 5 }, 'level must be a string, not the number 5'],
    [{ namespace: ['a'] }, 'namespace must be a string, not an array'],
    [{ trace: 'yes' }, 'trace must be true or false, not the string "yes"'],
    [
      { signal: new AbortController() },
      'signal must be an AbortSignal, such as controller.signal, not an AbortController',
    ],
    [{ timeoutms: 5 }, 'unknown option "timeoutms": use timeoutMs'],
    [
      { consistency: 'one' },
      'unknown option "consistency": valid options are level, namespace, trace, timeoutMs, signal',
    ],
    [null, 'the options must be an object, not null'],
    ['quorum', 'the options must be an object, not the string "quorum"'],
  ])('of an operation is rejected if invalid: %o', async (options, reported) => {
    const nodes = store();
    const { client } = nodes;
    for (const call of [
      () => client.get('k', untyped(options)),
      () => client.exists('k', untyped(options)),
      () => client.put('k', 'v', untyped(options)),
      () => client.delete('k', untyped(options)),
    ])
      expect(String(await problemOf(call()))).toContain(`TypeError: ${reported}`);
    expect(nodes.requests).toEqual([]);
  });

  it('may be undefined or null', async () => {
    const nodes = store();
    const options = { level: undefined, namespace: untyped(null), timeoutMs: 1000 };
    await nodes.end(nodes.client.put('k', 'v', options));
    expect(await nodes.end(nodes.client.get('k', options))).toMatchObject({ found: true });
  });

  it.each<readonly [options: object, message: string]>([
    [
      { endpoints: ['127.0.0.1:7401'] },
      'endpoints[0] must be an object such as { host: "127.0.0.1", port: 7400 }, not the string "127.0.0.1:7401"',
    ],
    [
      { endpoints: [{ host: '127.0.0.1', port: 'http' }] },
      'endpoints[0].port must be a number from 1 to 65535, not the string "http"',
    ],
    [{ endpoints: undefined }, 'endpoints must be an array, not undefined'],
    [{ clock: undefined }, 'clock must be the clock from systemEnv(), not undefined'],
    [{ routing: 'ring' }, 'routing must be "token" or "any", not the string "ring"'],
    [{ timeout: 5 }, 'unknown option "timeout": use timeoutMs'],
  ])('of a client is rejected if invalid: %o', (options, reported) => {
    const { process } = store();
    const good = { endpoints: [], transport: {}, clock: process, random: {} };
    expect(() => new KvClient(untyped({ ...good, ...options }))).toThrow(new TypeError(reported));
  });
});
