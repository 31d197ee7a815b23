import {
  Client,
  credentials,
  Metadata,
  status as codes,
  type MethodDefinition,
} from '@grpc/grpc-js';
import { service as healthService } from 'grpc-health-check';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { ClientResult } from '../../../src/core/operations.js';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { PauseWatch } from '../../../src/measures/pause-watch.js';
import { decodeError } from '../../../src/rpc/wire/error-message.js';
import { versionToBytes } from '../../../src/rpc/wire/version-bytes.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import {
  openClientPort,
  type ClientPort,
  type ClientPortOptions,
} from '../../support/rpc/grpc-fixtures.js';
import { STATUS } from '../../support/views/every-field.js';

const VERSION = { ms: 1_767_225_600_123, logical: 7, writerHi: 0xdead_beef, writerLo: 1 };
const KEY = utf8Encode('k');
const ADDRESSED = { namespace: '', key: KEY, level: '', trace: false };

const FOUND: Extract<ClientResult, { kind: 'read' }> = {
  kind: 'read',
  found: true,
  value: undefined,
  version: VERSION,
  expiresAtMs: 1_767_225_700_000,
  coordinator: 'n1',
  tookMs: 1,
  trace: undefined,
};

/** The bytes of the error that a failed call carries. */
function trailerOf(failed: unknown): Buffer {
  assert(failed instanceof Error && 'metadata' in failed, 'the call failed');
  assert(failed.metadata instanceof Metadata, 'a failed call has trailers');
  const trailer = failed.metadata.get('kv-error-bin')[0];
  assert(trailer instanceof Buffer, 'the trailer is there');
  return trailer;
}

const WRITTEN: ClientResult = {
  kind: 'written',
  version: VERSION,
  acks: ['n1', 'n2'],
  coordinator: 'n1',
  tookMs: 0.75,
  warnings: [],
  trace: undefined,
};

describe('the client port, called by a generic gRPC client,', () => {
  const closing: (() => void)[] = [];

  afterEach(() => {
    for (const close of closing.splice(0)) close();
  });

  async function open(options: ClientPortOptions = {}): Promise<{ port: ClientPort; kv: Client }> {
    const port = await openClientPort(options);
    const kv = new Client(`127.0.0.1:${port.port}`, credentials.createInsecure());
    closing.push(
      () => {
        port.close();
      },
      () => {
        kv.close();
      },
    );
    return { port, kv };
  }

  function call<Q, R>(client: Client, method: MethodDefinition<Q, R>, request: Q): Promise<R> {
    return callWithin(10_000, client, { method, request });
  }

  function callWithin<Q, R>(
    timeoutMs: number,
    client: Client,
    { method, request }: { method: MethodDefinition<Q, R>; request: Q },
  ): Promise<R> {
    return new Promise((resolve, reject) => {
      client.makeUnaryRequest<Q, R>(
        method.path,
        method.requestSerialize,
        method.responseDeserialize,
        request,
        new Metadata(),
        { deadline: Date.now() + timeoutMs },
        (error, response) => {
          if (error === null && response !== undefined) resolve(response);
          else reject(error ?? new Error('empty response'));
        },
      );
    });
  }

  it.each([30, 40, 3650, 365_000])(
    'gives a call with a deadline of %i days its full time',
    async (days) => {
      const budgets: number[] = [];
      const { kv } = await open({
        execute: (_, done, { remainingMs }) => {
          budgets.push(remainingMs);
          done(FOUND);
        },
      });
      await callWithin(days * 86_400_000, kv, { method: KvService.get, request: ADDRESSED });
      expect(budgets).toEqual([60_000]);
    },
  );

  it('serves reads and views that waited through a pause, but no write', async () => {
    const paused = vi.spyOn(PauseWatch.prototype, 'longestSince').mockReturnValue(60_000);
    closing.push(() => paused.mockRestore());
    const { port, kv } = await open({
      execute: (_, done) => done(FOUND),
      admin: { status: async () => STATUS },
    });
    expect(await call(kv, KvService.get, ADDRESSED)).toMatchObject({ found: true });
    expect(await call(kv, KvService.exists, ADDRESSED)).toMatchObject({ found: true });
    expect(await port.connection.status(5_000)).toEqual(STATUS);
    const deleted = call(kv, KvService.delete, { ...ADDRESSED, version: new Uint8Array(0) });
    await expect(deleted).rejects.toThrow('stood still');
    await expect(port.connection.hints('purge', 'n2', 5_000)).rejects.toThrow('stood still');
  });

  it('serves unary reads and writes in the default namespace at its default level', async () => {
    const { port, kv } = await open({
      execute: (request, done) => {
        if (request.kind === 'put' || request.kind === 'delete') done(WRITTEN);
        else done({ ...FOUND, value: request.kind === 'get' ? utf8Encode('v') : undefined });
      },
    });
    const write = { ...ADDRESSED, version: new Uint8Array(0) };
    const put = { ...write, value: utf8Encode('v'), ttlMs: 5, version: versionToBytes(VERSION) };
    expect(await call(kv, KvService.put, put)).toMatchObject({
      acks: ['n1', 'n2'],
      coordinator: 'n1',
    });
    const deleted = await call(kv, KvService.delete, write);
    expect([...deleted.version]).toEqual([...versionToBytes(VERSION)]);
    const got = await call(kv, KvService.get, ADDRESSED);
    expect(got.found).toBe(true);
    expect([...(got.value ?? [])]).toEqual([...utf8Encode('v')]);
    expect(got.expiresAtMs).toBe(1_767_225_700_000);
    expect(await call(kv, KvService.exists, ADDRESSED)).toMatchObject({
      found: true,
      value: undefined,
    });
    expect(port.requests.map(({ request }) => request)).toMatchObject([
      { kind: 'put', namespace: 'default', level: '', ttlMs: 5, version: VERSION },
      { kind: 'delete', namespace: 'default', version: undefined },
      { kind: 'get', namespace: 'default' },
      { kind: 'exists', namespace: 'default' },
    ]);
    for (const { context } of port.requests) {
      expect(context.remainingMs).toBeGreaterThan(0);
      expect(context.remainingMs).toBeLessThanOrEqual(10_000);
    }
  });

  it('returns the newer version when a write with an explicit version is superseded', async () => {
    const { kv } = await open({
      execute: (_, done) => {
        done(new KvError('KV_SUPERSEDED', 'a newer version exists', { supersededBy: VERSION }));
      },
    });
    const older = { ...VERSION, ms: VERSION.ms - 1 };
    const put = { ...ADDRESSED, value: utf8Encode('v'), ttlMs: undefined };
    const failed: unknown = await call(kv, KvService.put, {
      ...put,
      version: versionToBytes(older),
    }).catch((reason: unknown) => reason);
    expect(failed).toMatchObject({ code: codes.FAILED_PRECONDITION });
    expect(decodeError(trailerOf(failed))).toMatchObject({
      code: 'KV_SUPERSEDED',
      supersededBy: VERSION,
    });
  });

  it('reports a failure as a status code, a message and a trailer with the full error', async () => {
    const error = new KvError('KV_UNAVAILABLE', 'write needs 2 of 3 replicas, 1 is alive', {
      outcome: 'not_applied',
      replicas: [{ node: 'n2', state: 'down', detail: '14 s' }],
      hints: ['kv status'],
    });
    const { kv } = await open({
      execute: (_, done) => {
        done(error);
      },
    });
    const failed: unknown = await call(kv, KvService.get, ADDRESSED).catch(
      (reason: unknown) => reason,
    );
    expect(failed).toMatchObject({
      code: codes.UNAVAILABLE,
      details: 'KV_UNAVAILABLE: write needs 2 of 3 replicas, 1 is alive',
    });
    const { code, message, outcome, replicas, hints } = decodeError(trailerOf(failed));
    expect({ code, message, outcome, replicas, hints }).toEqual({
      code: error.code,
      message: error.message,
      outcome: error.outcome,
      replicas: error.replicas,
      hints: error.hints,
    });
  });

  it('rejects a malformed version', async () => {
    const { kv, port } = await open();
    const odd = { ...ADDRESSED, version: Uint8Array.of(1, 2, 3) };
    await expect(call(kv, KvService.delete, odd)).rejects.toMatchObject({
      code: codes.INVALID_ARGUMENT,
    });
    expect(port.requests).toEqual([]);
  });

  it('reports the readiness of the node through the health service', async () => {
    const { port, kv } = await open();
    const method: MethodDefinition<object, object> | undefined = healthService['Check'];
    assert(method !== undefined, 'the health service has a check');
    const check = (service: string): Promise<object> => call(kv, method, { service });
    for (const service of ['', 'kv.v1.Kv', 'kv.v1.Admin'])
      expect(await check(service)).toMatchObject({ status: 'NOT_SERVING' });
    port.server.setServing(true);
    for (const service of ['', 'kv.v1.Kv', 'kv.v1.Admin'])
      expect(await check(service)).toMatchObject({ status: 'SERVING' });
    await expect(check('kv.peer.v1.Peer')).rejects.toMatchObject({ code: codes.NOT_FOUND });
  });

  it('tells a health watcher of each change, and lists every service', async () => {
    const { port, kv } = await open();
    const { path, requestSerialize, responseDeserialize } = healthService['Watch']!;
    const watch = (service: string): AsyncIterator<unknown> =>
      kv
        .makeServerStreamRequest(path, requestSerialize, responseDeserialize, { service })
        .on('error', () => undefined)
        [Symbol.asyncIterator]();
    const known = watch('kv.v1.Kv');
    expect((await known.next()).value).toEqual({ status: 'NOT_SERVING' });
    expect((await watch('other').next()).value).toEqual({ status: 'SERVICE_UNKNOWN' });
    for (const serving of [false, true, true, false]) port.server.setServing(serving);
    expect((await known.next()).value).toEqual({ status: 'SERVING' });
    expect((await known.next()).value).toEqual({ status: 'NOT_SERVING' });
    expect(await call(kv, healthService['List']!, {})).toMatchObject({
      statuses: { '': { status: 'NOT_SERVING' }, 'kv.v1.Users': { status: 'NOT_SERVING' } },
    });
  });
});
