import { once } from 'node:events';
import { connect } from 'node:http2';
import { describe, expect, it, onTestFinished } from 'vitest';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { COMMAND_AGENT } from '../../../src/core/command-agent.js';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import {
  openClientPort,
  realEnv,
  type ClientPortOptions,
} from '../../support/rpc/grpc-fixtures.js';

const GET = { kind: 'get', namespace: '', key: Uint8Array.of(1), level: '', trace: false } as const;
const READ = { kind: 'read' };
const PATIENT = { timeout: 10_000 };

/** Opens a node whose time moves only with `pass`. */
async function limitedTo(maxClients: number, options: ClientPortOptions = {}) {
  let nowMs = 0;
  const clock = Object.assign(new SystemClock(), { monotonicMs: () => nowMs });
  const { server, port, close } = await openClientPort({
    ...options,
    access: { clock, maxClients },
  });
  onTestFinished(close);
  const client = (agent?: string) => {
    const one = new GrpcClientTransport(realEnv(), { agent }).connect({ host: '127.0.0.1', port });
    onTestFinished(() => one.close());
    return {
      state: () => one.state(),
      get: () => new Promise((done) => one.operate(GET, 5_000, done)),
    };
  };
  return { server, port, client, pass: (ms: number) => (nowMs += ms) };
}

describe('a node at its limit on clients', () => {
  it('closes the longest idle client, which returns with its next call', async () => {
    const { server, client, pass } = await limitedTo(2);
    const [a, b, c] = [client(), client(), client()];
    await a.get();
    expect(server.report().clientLimit).toBeUndefined();
    await b.get();
    await a.get();
    pass(1_000);
    expect(await c.get()).toMatchObject(READ);
    await expect.poll(() => server.connections().length, PATIENT).toBe(2);
    expect([a.state(), b.state()]).toEqual(['ready', 'idle']);
    expect(server.report().clientLimit).toEqual({ sessions: 2, limit: 2, isRefusing: false });
    expect(await b.get()).toMatchObject(READ);
  });

  it('still answers the call of a client that it has dismissed', async () => {
    const held: (() => void)[] = [];
    const result = {
      kind: 'read',
      found: false,
      value: new Uint8Array(0),
      version: undefined,
      expiresAtMs: undefined,
      coordinator: 'n1',
      tookMs: 0,
      trace: undefined,
    } as const;
    const { client, pass } = await limitedTo(1, {
      execute: (_, done) => held.push(() => done(result)),
    });
    const slow = client();
    const calls = [slow.get()];
    await expect.poll(() => held.length, PATIENT).toBe(1);
    pass(1_000);
    calls.push(client().get());
    await expect.poll(() => [held.length, slow.state()], PATIENT).toEqual([2, 'idle']);
    for (const answer of held) answer();
    expect(await Promise.all(calls)).toMatchObject([READ, READ]);
  });

  it('names the limit if no client is idle, but lets a command in', async () => {
    const { server, client } = await limitedTo(1);
    await client().get();
    const refusal = await client().get();
    expect(refusal).toMatchObject({ code: 'KV_OVERLOADED' });
    expect(String(refusal)).toMatch(/limit of 1,.*--max-clients/);
    expect(server.report().clientLimit?.isRefusing).toBe(true);
    expect(await client(COMMAND_AGENT).get()).toMatchObject(READ);
  });

  it('keeps clients that ignore their dismissal, up to twice the limit', async () => {
    const { server, port, client, pass } = await limitedTo(2);
    const old = connect(`http://127.0.0.1:${port}`);
    onTestFinished(() => old.destroy());
    const headers = { ':method': 'POST', 'content-type': 'application/grpc', te: 'trailers' };
    for (let i = 0; i < 5; i++) {
      await once(old.request({ ...headers, ':path': KvService.session.path }), 'response');
      pass(1_000);
    }
    expect(server.streams()).toBe(4);
    expect(await client(COMMAND_AGENT).get()).toMatchObject(READ);
  });
});
