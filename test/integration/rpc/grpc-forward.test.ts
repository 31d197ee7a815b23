import { afterEach, describe, expect, it } from 'vitest';
import { KvClient } from '../../../src/client/client.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import type { AdminCalls } from '../../../src/core/admin-calls.js';
import { KvError } from '../../../src/core/errors.js';
import type { AdminCall } from '../../../src/core/messages.js';
import type { WatchTick } from '../../../src/core/views/event-views.js';
import { AdminService } from '../../../src/generated/kv/v1/admin.js';
import type { ForwardResult } from '../../../src/node/reports/admin-forwarder.js';
import { assert } from '../../../src/stdx/assert.js';
import {
  openClientPort,
  realEnv,
  type ClientPort,
  type ClientPortOptions,
} from '../../support/rpc/grpc-fixtures.js';
import { EVENTS, GOSSIP, RING, STATUS } from '../../support/views/every-field.js';
import { exampleStorage } from '../../support/views/example-storage.js';

const STORAGE = exampleStorage[2]!;
const TICK: WatchTick = { status: STATUS, ring: RING, gossip: GOSSIP, events: EVENTS };
const LOOPBACK = '127.0.0.1';
const DRAINED = { node: 'n3', drained: true, queuedBytes: 0 };

/** Returns admin calls that the node at this port forwards to n3. */
function through({ connection }: ClientPort): AdminCalls {
  assert(connection.through !== undefined, 'gRPC supports forwarding');
  return connection.through('n3');
}

describe('forwarded admin calls', () => {
  const closing: (() => void)[] = [];

  afterEach(() => {
    for (const close of closing.splice(0)) close();
  });

  async function open(options: ClientPortOptions): Promise<ClientPort> {
    const port = await openClientPort(options);
    closing.push(port.close);
    return port;
  }

  /** Opens a node that forwards calls to `far` and records them. */
  async function openEntry(
    far: ClientPort,
  ): Promise<ClientPort & { readonly passed: AdminCall[] }> {
    const passed: AdminCall[] = [];
    const forward = async (_: string, call: AdminCall, ms: number): Promise<ForwardResult> => {
      passed.push(call);
      try {
        return { kind: 'response', response: await far.server.handleAdmin(call, ms) };
      } catch (error) {
        if (error instanceof KvError) return { kind: 'failed', error };
        throw error;
      }
    };
    return { ...(await open({ forward })), passed };
  }

  function clientOf(...ports: readonly number[]): KvClient {
    const env = realEnv();
    const client = new KvClient({
      clock: env.clock,
      random: env.random,
      timeoutMs: 4_000,
      endpoints: ports.map((port) => ({ host: LOOPBACK, port })),
      transport: new GrpcClientTransport(env),
      routing: 'any',
    });
    closing.push(() => void client.close());
    return client;
  }

  it('return the responses, errors and ticks of the target node', async () => {
    const refusal = new KvError('KV_PLAN_REFUSED', 'no plan is running', {
      hints: ['kv job list'],
    });
    const far = await open({
      admin: {
        storage: async () => STORAGE,
        topology: () => Promise.reject(refusal),
        drain: async (drained) => ({ ...DRAINED, drained }),
        tick: async (after = 6) => ({ tick: TICK, lastEvent: after + 1 }),
      },
    });
    const entry = await openEntry(far);
    const n3 = through(entry);
    expect(await n3.storage(5_000)).toEqual(STORAGE);
    expect(await n3.drain(true, 5_000)).toEqual(DRAINED);
    await expect(n3.topology(5_000)).rejects.toMatchObject({
      code: 'KV_PLAN_REFUSED',
      message: 'no plan is running',
      outcome: 'not_applied',
      hints: ['kv job list'],
    });
    const abort = new AbortController();
    const ticks: WatchTick[] = [];
    for await (const tick of n3.watch({ intervalMs: 1 }, abort.signal))
      if (ticks.push(tick) === 2) abort.abort();
    expect(ticks).toEqual([TICK, TICK]);
    const afterEvents = entry.passed
      .filter(({ method }) => method === 'Tick')
      .map(({ request }) => AdminService.tick.requestDeserialize(Buffer.from(request)).afterEvent);
    expect(afterEvents).toEqual([undefined, 7]);
    expect(entry.passed.map(({ method, order }) => `${method} ${String(order)}`)).toEqual([
      'Storage false',
      'Drain true',
      'Topology false',
      'Tick false',
      'Tick false',
    ]);
  });

  it('are never forwarded twice', async () => {
    const far = await open({});
    for (const method of ['Forward', 'forward', 'Watch', 'constructor', ''])
      await expect(
        far.server.handleAdmin({ method, request: new Uint8Array(0), order: false }, 5_000),
      ).rejects.toMatchObject({ code: 'KV_USAGE' });
  });

  it('give the target node a shorter timeout than the client has', async () => {
    const seen: number[] = [];
    const storage = (ms: number): Promise<never> => {
      seen.push(ms);
      return new Promise(() => undefined);
    };
    const entry = await openEntry(await open({ admin: { storage } }));
    await expect(through(entry).storage(300)).rejects.toMatchObject({
      code: 'KV_READ_TIMEOUT',
    });
    expect(seen).toHaveLength(1);
    expect(seen[0]).toBeGreaterThan(0);
    expect(seen[0]).toBeLessThan(300);
  });

  it('report an unknown outcome for a change whose response is lost', async () => {
    const drain = (): Promise<never> => new Promise(() => undefined);
    const far = await open({ admin: { drain } });
    const client = clientOf((await openEntry(far)).port);
    const n3 = { host: LOOPBACK, port: far.port, node: 'n3' };
    await expect(client.askNode(n3, (node) => node.drain(true, 300))).rejects.toMatchObject({
      code: 'KV_ANSWER_LOST',
      outcome: 'unknown',
    });
  });

  it('fall back to a direct call if the other nodes cannot reach the target', async () => {
    const error = new KvError('KV_UNREACHABLE', 'n3 did not respond (10.0.0.3:8400: no response)');
    const entry = await open({ forward: async () => ({ kind: 'failed', error }) });
    const far = await open({ admin: { storage: async () => STORAGE } });
    const client = clientOf(entry.port);
    const n3 = { host: LOOPBACK, port: far.port, node: 'n3' };
    expect(await client.askNode(n3, (node, ms) => node.storage(ms))).toEqual(STORAGE);
    far.close();
    await expect(client.askNode(n3, (node, ms) => node.storage(ms))).rejects.toMatchObject({
      code: 'KV_UNREACHABLE',
      message: error.message,
    });
  });

  it('try the next endpoint if one does not know the target', async () => {
    const unknown = new KvError('KV_USAGE', 'node n3 does not exist');
    const foreign = await open({ forward: () => Promise.reject(unknown) });
    const entry = await openEntry(await open({ admin: { storage: async () => STORAGE } }));
    const client = clientOf(foreign.port, entry.port);
    // Nothing listens on this port.
    const n3 = { host: LOOPBACK, port: 1, node: 'n3' };
    expect(await client.askNode(n3, (node, ms) => node.storage(ms))).toEqual(STORAGE);
  });

  it('try the next endpoint if one does not respond', async () => {
    const silent = await open({ forward: () => new Promise(() => undefined) });
    const entry = await openEntry(await open({ admin: { storage: async () => STORAGE } }));
    const n3 = { host: LOOPBACK, port: 1, node: 'n3' };
    const client = clientOf(silent.port, entry.port);
    expect(await client.askNode(n3, (node, ms) => node.storage(ms))).toEqual(STORAGE);
  });
});
