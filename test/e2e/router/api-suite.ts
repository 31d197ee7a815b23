import { Client, credentials, status as codes, type MethodDefinition } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { connect } from '../../../src/client/grpc/connect.js';
import { HealthService } from '../../../src/generated/grpc/health/v1/health.js';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { versionToBytes } from '../../../src/rpc/wire/version-bytes.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';

const NONE = new Uint8Array(0);

/** Makes a unary call as any gRPC client would: without retries of its own. */
export function unaryCall<Q, R>(
  client: Client,
  { path, requestSerialize, responseDeserialize }: MethodDefinition<Q, R>,
  request: Q,
): Promise<R> {
  return new Promise((resolve, reject) => {
    const options = { deadline: Date.now() + 20_000 };
    client.makeUnaryRequest(
      path,
      requestSerialize,
      responseDeserialize,
      request,
      options,
      (error, response) => {
        if (response === undefined) reject(error ?? new Error('no response'));
        else resolve(response);
      },
    );
  });
}

/** The fields that all unary requests have. */
export function addressed(key: string, namespace = '') {
  return { namespace, key: utf8Encode(key), level: '', trace: false };
}

/** The client API, on a server whose cluster has the namespaces `serial` and `siblings`, with feeds. */
export function describeApi(server: string, address: () => string): void {
  describe(`the client API of ${server}`, () => {
    const key = (name: string): string => `{${server}}${name}`;
    let kv: KvClient;
    let grpc: Client;

    beforeAll(async () => {
      kv = await connect(address(), { timeoutMs: 20_000 });
      grpc = new Client(address(), credentials.createInsecure());
    });

    afterAll(async () => {
      grpc.close();
      await kv.close();
    });

    it('writes, reads and deletes, at any level and with a trace', async () => {
      const { version } = await kv.put(key('a'), 'one', { ttlMs: 600_000 });
      const read = await kv.get(key('a'), { level: 'local-quorum', trace: true });
      expect([read.text(), read.version, read.trace?.coordinator]).toEqual(['one', version, 'n1']);
      expect(read.expiresAtMs).toBeGreaterThan(version.ms);
      await kv.delete(key('a'));
      expect((await kv.exists(key('a'))).found).toBe(false);
    });

    it('carries a value of many frames', async () => {
      const value = Buffer.alloc(1_000_000, 'large');
      await kv.put(key('large'), value);
      expect(value.equals((await kv.get(key('large'))).bytes() ?? NONE)).toBe(true);
    });

    it('runs transactions, and applies an id once', async () => {
      const options = { namespace: 'serial' };
      await kv.add(key('n'), 2, { ...options, id: key('first') });
      expect(await kv.add(key('n'), 2, { ...options, id: key('first') })).toMatchObject({
        value: 2n,
        repeated: true,
      });
      await kv.transaction(
        server,
        async (t) => t.put(key('copy'), (await t.get(key('n'))).text() ?? ''),
        options,
      );
      const refusal = kv.put(key('copy'), '', { ...options, ifAbsent: true });
      await expect(refusal).rejects.toMatchObject({
        code: 'KV_CONDITION_FAILED',
        outcome: 'not_applied',
        condition: { index: 0 },
      });
    });

    it('tests ranges and returns the keys of appends, in a session and in a unary call', async () => {
      const [options, prefix] = [{ namespace: 'serial' }, key('jobs:')];
      const first = await kv.transaction(
        async (t) => t.append(prefix, String(await t.scan({ prefix }).count())),
        options,
      );
      const { version } = await kv.get(first.key, options);
      const keys = [{ key: first.key, version: versionToBytes(version) }];
      const range = { prefix: utf8Encode(prefix), from: NONE, to: NONE, keys };
      const part = { key: utf8Encode(prefix), value: NONE };
      const append = () =>
        unaryCall(grpc, KvService.transact, {
          ...addressed('', 'serial'),
          version: NONE,
          transaction: {
            conditions: [{ ...part, kind: 'range', version: NONE, operand: '', range }],
            writes: [{ ...part, kind: 'append', value: utf8Encode('1'), amount: '' }],
          },
        });
      const [second = NONE] = (await append()).serial?.appendedKeys ?? [];
      const jobs = await kv.getMany([first.key, second], options);
      expect(jobs.map((job) => job.text())).toEqual(['0', '1']);
      await expect(append()).rejects.toThrow('is new');
    });

    it('keeps siblings until a write has seen them', async () => {
      const options = { namespace: 'siblings' };
      for (const value of ['x', 'y']) await kv.put(key('s'), value, options);
      const { values, context } = await kv.get(key('s'), options);
      expect(values).toHaveLength(2);
      await kv.put(key('s'), 'z', { ...options, context });
      expect((await kv.get(key('s'), options)).text()).toBe('z');
    });

    it('scans in pages', async () => {
      const keys = ['p1', 'p2', 'p3'].map(key);
      await kv.putMany(keys.map((one) => [one, 'v']));
      const found: string[] = [];
      for await (const entry of kv.scan({ prefix: key('p'), pageSize: 2 }))
        found.push(entry.keyText());
      expect(found).toEqual(keys);
    });

    it.each([
      ['KV_NAMESPACE_UNKNOWN', 'v', { namespace: 'missing' }],
      ['KV_LEVEL_UNKNOWN', 'v', { level: 'most' }],
      ['KV_WRONG_MODE', 'v', { ifAbsent: true }],
      ['KV_VALUE_TOO_LARGE', new Uint8Array(2_000_000), {}],
    ])('refuses a write with %s', async (code, value, options) => {
      await expect(kv.put(key('bad'), value, options)).rejects.toMatchObject({
        code,
        outcome: 'not_applied',
      });
    });

    it('stamps a unary write above a newer version, but never one that has its own', async () => {
      const put = (value: string, ms?: number) =>
        unaryCall(grpc, KvService.put, {
          ...addressed(key('u')),
          value: utf8Encode(value),
          version:
            ms === undefined ? NONE : versionToBytes({ ms, logical: 0, writerHi: 1, writerLo: 1 }),
        });
      await put('ahead', Date.now() + 3_000);
      await expect(put('behind', Date.now() - 1_000)).rejects.toMatchObject({
        code: codes.FAILED_PRECONDITION,
      });
      await put('last');
      const { value, etag } = await unaryCall(grpc, KvService.get, addressed(key('u')));
      expect(utf8Decode(value ?? NONE)).toBe('last');
      const again = await unaryCall(grpc, KvService.get, { ...addressed(key('u')), etag });
      expect(again).toMatchObject({ notModified: true, value: undefined });
    });

    it('follows the changes of a namespace, and resumes from a cursor', async () => {
      const options = { namespace: 'siblings', prefix: key('feed') };
      const feed = kv.changes(options);
      await feed.ready();
      await kv.put(key('feed1'), 'one', { namespace: 'siblings' });
      const first = await feed[Symbol.asyncIterator]().next();
      expect(first.value?.text()).toBe('one');
      await kv.put(key('feed2'), 'two', { namespace: 'siblings' });
      const keys: string[] = [];
      for await (const change of kv.changes({ cursor: feed.cursor, follow: false, ...options }))
        keys.push(change.keyText());
      expect(keys).toEqual([key('feed2')]);
    });

    it('shows the cluster, also as a stream, and passes its health check', async () => {
      expect((await kv.status()).nodes.map(({ name }) => name)).toEqual(['n1']);
      const [host = '', port] = address().split(':');
      const ticks = kv.watch(
        { host, port: Number(port) },
        { intervalMs: 100 },
        new AbortController().signal,
      );
      let count = 0;
      for await (const { status } of ticks) if ((count += status.nodes.length) === 2) break;
      expect(count).toBe(2);
      expect(await unaryCall(grpc, HealthService.check, { service: '' })).toEqual({ status: 1 });
    });
  });
}
