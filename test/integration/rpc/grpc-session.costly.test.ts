import { afterEach, describe, expect, it } from 'vitest';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { KvError } from '../../../src/core/errors.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { ClientRequest, ClientResult } from '../../../src/core/operations.js';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { nextTurn } from '../../../src/host/turn.js';
import { GrpcClientServer } from '../../../src/node/io/grpc/grpc-client-server.js';
import { writeClientOp } from '../../../src/rpc/wire/client-frame.js';
import { ProtoWriter } from '../../../src/rpc/wire/proto-writer.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import {
  openClientPort,
  realEnv,
  neverCalled,
  type ClientPort,
  type ClientPortOptions,
} from '../../support/rpc/grpc-fixtures.js';
import { RawStream } from '../../support/rpc/raw-peer.js';
import { TRACE } from '../../support/views/every-field.js';

const VERSION = { ms: 1_767_225_600_123, logical: 7, writerHi: 0xdead_beef, writerLo: 1 };
const BASE = { namespace: 'default', key: utf8Encode('k'), level: 'quorum', trace: false };
const GET: ClientRequest = { kind: 'get', ...BASE };

const put = (size = 3): ClientRequest => ({
  kind: 'put',
  ...BASE,
  value: new Uint8Array(size).fill(7),
  ttlMs: undefined,
  version: VERSION,
});

const FOUND: ClientResult = {
  kind: 'read',
  found: true,
  value: undefined,
  version: undefined,
  expiresAtMs: undefined,
  coordinator: 'n1',
  tookMs: 1,
  trace: undefined,
};

const WRITTEN: ClientResult = {
  kind: 'written',
  version: VERSION,
  acks: ['n1', 'n2'],
  coordinator: 'n1',
  tookMs: 0.75,
  warnings: ['only two members for three replicas'],
  trace: TRACE,
};

describe('a session with a node', () => {
  const closing: (() => void)[] = [];

  afterEach(() => {
    for (const close of closing.splice(0)) close();
  });

  async function open(options: ClientPortOptions = {}): Promise<ClientPort> {
    const port = await openClientPort(options);
    closing.push(() => {
      port.close();
    });
    return port;
  }

  it('is dialled by the first operation', async () => {
    const { connection, get, server } = await open();
    expect(connection.state()).toBe('idle');
    expect(await get('k')).toMatchObject({ kind: 'read', found: true, coordinator: 'n1' });
    expect(connection.state()).toBe('ready');
    expect(server.streams()).toBe(1);
  });

  it('delivers every operation and result unchanged', async () => {
    const requests: ClientRequest[] = [
      GET,
      { ...BASE, kind: 'exists', trace: true, level: 'local-one', namespace: 'other' },
      put(),
      {
        ...BASE,
        kind: 'put',
        value: new Uint8Array(0),
        ttlMs: 0,
        version: undefined,
      },
      { ...BASE, kind: 'delete', version: VERSION },
    ];
    const results: (ClientResult | KvError)[] = [
      {
        kind: 'read',
        found: true,
        value: new Uint8Array(0),
        version: VERSION,
        expiresAtMs: 1_767_225_700_000,
        coordinator: 'n2',
        tookMs: 0,
        trace: undefined,
      },
      {
        kind: 'read',
        found: false,
        value: undefined,
        version: undefined,
        expiresAtMs: undefined,
        coordinator: 'n1',
        tookMs: 1.5,
        trace: TRACE,
      },
      WRITTEN,
      new KvError('KV_UNAVAILABLE', 'write needs 2 of 3 replicas, 1 is alive', {
        outcome: 'not_applied',
        replicas: [
          { node: 'n2', state: 'down', detail: '14 s' },
          { node: 'n3', state: 'down', detail: undefined },
        ],
        hints: ['kv status'],
      }),
      { ...WRITTEN, acks: [], warnings: [], trace: undefined },
    ];
    let next = 0;
    const port = await open({
      execute: (_, done) => {
        done(results[next++]!);
      },
    });
    for (const [index, request] of requests.entries()) {
      const [given, got] = [results[index], await port.operate(request)];
      expect(port.requests[index]!.request).toEqual(request);
      if (given instanceof KvError) expect(facts(got)).toEqual(facts(given));
      else expect(got).toEqual(given);
    }
  });

  it('matches results to 1,000 operations sent in one event-loop turn', async () => {
    const { connection } = await open({
      execute: (request, done) => {
        done({ ...WRITTEN, coordinator: String(request.key.length) });
      },
    });
    const got: string[] = [];
    for (let i = 1; i <= 1000; i++)
      connection.operate({ ...GET, key: new Uint8Array(i) }, 5_000, (result) => {
        assert(!(result instanceof KvError), 'the operation succeeded');
        got[i] = result.coordinator;
      });
    while (Object.keys(got).length < 1000) await nextTurn();
    for (let i = 1; i <= 1000; i++) expect(got[i]).toBe(String(i));
  });

  it.each([300 * 1024, LIMITS.valueBytesHard])(
    'carries values of %i bytes both ways',
    async (size) => {
      const { operate } = await open({
        execute: (request, done) => {
          const value = request.kind === 'put' ? request.value : undefined;
          done({ ...FOUND, value });
        },
      });
      const result = await operate(put(size), 20_000);
      assert(!(result instanceof KvError) && result.kind === 'read', 'the operation succeeded');
      expect(result.value?.length).toBe(size);
      expect(result.value?.every((byte) => byte === 7)).toBe(true);
    },
  );

  it('passes the remaining time and the caller to the node', async () => {
    const port = await open();
    await port.get('k');
    const { caller, remainingMs } = port.requests[0]!.context;
    expect(caller).toMatchObject({ user: undefined, auth: 'none' });
    expect(caller.address).toMatch(/^127\.0\.0\.1:\d+$/);
    expect(remainingMs).toBeGreaterThan(0);
    expect(remainingMs).toBeLessThanOrEqual(5_000);
  });

  it('gives the node more time for a request on many partitions', async () => {
    const port = await open();
    const keys = Array.from({ length: 2_000 }, (_, i) => utf8Encode(`k${i}`));
    await port.operate({ kind: 'snapshot', ...BASE, key: keys[0]!, keys, keysOnly: true }, 20_000);
    expect(port.requests[0]!.context.remainingMs).toBeGreaterThan(2 * LIMITS.requestMs);
  });

  it('times out reads and writes, and reports the outcome of a write as unknown', async () => {
    const { operate, get } = await open({
      execute: (request, done) => {
        if (request.key.length > 1) done(WRITTEN);
      },
    });
    await get('connected');
    expect(await operate(put(), 50)).toMatchObject({
      code: 'KV_WRITE_TIMEOUT',
      outcome: 'unknown',
    });
    expect(await operate(GET, 50)).toMatchObject({ code: 'KV_READ_TIMEOUT' });
  });

  it('fails sent operations when it breaks, and reports unsent ones as not applied', async () => {
    const port = await open({ execute: () => undefined });
    const sent = [port.operate(put(), 60_000), port.operate(GET, 60_000)];
    while (port.requests.length < 2) await nextTurn();
    port.server.close();
    const [write, read] = await Promise.all(sent);
    expect(write).toMatchObject({ code: 'KV_WRITE_TIMEOUT', outcome: 'unknown' });
    expect(read).toMatchObject({ code: 'KV_READ_TIMEOUT' });
    expect(port.connection.state()).toBe('broken');
    expect(await port.operate(put(), 60_000)).toMatchObject({
      code: 'KV_UNREACHABLE',
      outcome: 'not_applied',
    });
  });

  it('reconnects when the node restarts', async () => {
    const port = await open();
    await port.get('k');
    port.server.close();
    while (port.connection.state() !== 'broken') await nextTurn();
    const again = new GrpcClientServer({
      ...realEnv(),
      facade: {
        execute: (_, __, done) => {
          done(WRITTEN);
        },
        ...{
          clusterId: () => '',
          admin: {} as never,
          scan: neverCalled,
          changes: neverCalled,
          lease: neverCalled,
          forward: neverCalled,
        },
      },
    });
    closing.push(() => {
      again.close();
    });
    await again.listen({ host: '127.0.0.1', port: port.port });
    while (port.connection.state() !== 'ready') await nextTurn();
    expect(await port.operate(put())).toEqual(WRITTEN);
  });

  it('bounds its queue when the node stops reading', async () => {
    const { connection, requests } = await open({ execute: () => undefined });
    const size = 1024 * 1024;
    const refused: unknown[] = [];
    let sentAfter = 0;
    // The node stops reading at its in-flight limit. Then the flow-control window and the client's
    // queue fill up.
    while (refused.length === 0) {
      connection.operate(put(size), 60_000, (result) => refused.push(result));
      sentAfter += 1;
      await nextTurn();
      expect(sentAfter * size).toBeLessThan(3 * (LIMITS.sessionQueueBytes + 4 * 1024 * 1024));
    }
    expect(refused).toMatchObject([{ code: 'KV_OVERLOADED', outcome: 'not_applied' }]);
    expect(requests.length * size).toBeLessThanOrEqual(LIMITS.sessionQueueBytes + size);
  });

  it('accepts no more work while the client does not read its responses', async () => {
    const size = 1024 * 1024;
    const port = await open({
      execute: (_, done) => {
        setImmediate(done, { ...FOUND, value: new Uint8Array(size) });
      },
    });
    const stream = new RawStream(port.port, KvService.session.path);
    stream.call.pause();
    const operations = 300;
    for (let i = 1; i <= operations; i++) stream.send(frameOf({ id: i, request: GET }));
    // Round trips on another connection give the server enough event-loop turns to read all of the
    // first.
    for (let i = 0; i < 20; i++) await port.get('k');
    expect(port.requests.length - 20).toBeLessThan((2 * LIMITS.sessionQueueBytes) / size);
    stream.call.resume();
    while (port.requests.length < operations + 20) await nextTurn();
    stream.close();
  });

  it('delivers its pending responses on a drain, which then closes it and the port', async () => {
    const done: ((result: ClientResult) => void)[] = [];
    const port = await open({ execute: (_, response) => void done.push(response) });
    const operation = port.operate(put());
    while (done.length === 0) await nextTurn();
    let drained = false;
    const draining = port.server.drain(60_000).then(() => {
      drained = true;
    });
    await nextTurn();
    expect(drained).toBe(false);
    done[0]!(WRITTEN);
    expect(await operation).toEqual(WRITTEN);
    await draining;
    while (port.connection.state() === 'ready') await nextTurn();
    while (port.server.streams() > 0) await nextTurn();
    const late = new GrpcClientTransport(realEnv()).connect(port.connection.endpoint);
    await expect(late.describe(5_000)).rejects.toMatchObject({ code: 'KV_UNREACHABLE' });
    late.close();
  });
});

function frameOf({ id, request }: { id: number; request: ClientRequest }): Buffer {
  const writer = new ProtoWriter(64);
  writeClientOp(writer, { id, request, remainingMs: 60_000 });
  return writer.finish();
}

/** Returns the fields of an error, without its stack. */
function facts(error: unknown): unknown {
  assert(error instanceof KvError, 'the operation failed');
  const { code, message, outcome, replicas, hints } = error;
  return { code, message, outcome, replicas, hints };
}
