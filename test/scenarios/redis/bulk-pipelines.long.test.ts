import { beforeAll, describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { ClientRequest } from '../../../src/core/operations.js';
import type { CallerAccess } from '../../../src/env/caller-access.js';
import { LOG_LIMITS } from '../../../src/store/log/log-limits.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { overriding } from '../../support/overriding.js';
import { addNamespace } from '../../support/redis/data-stage.js';
import { MemoryListener } from '../../support/redis/memory-client.js';

const TIMEOUT_MS = 2_500;
const KEYS = 100;
let cluster: BootedCluster;

beforeAll(async () => {
  cluster = await BootedCluster.of(1, 1, (one) => {
    one.logLimits = LOG_LIMITS;
  });
  await addNamespace(cluster, { name: 'redis' });
});

const nowMs = (): number => cluster.at('n1').process.monotonicMs();
const keysOf = (client: number): string[] =>
  Array.from({ length: KEYS }, (_, i) => `${client}:${i}`);
const setsOf = (keys: readonly string[]): string[] => keys.map((key) => `SET ${key} 1`);
const errorsIn = (replies: readonly unknown[]): unknown[] =>
  replies.flat().filter((reply) => String(reply).startsWith('-'));

function keyCountOf(request: ClientRequest): number {
  if (request.kind === 'snapshot') return request.keys.length;
  return request.kind === 'transact' ? request.writes.length : 1;
}

/** Eight clients send at once to a cluster that serves one key in `eachMs`. */
function load(eachMs: number, commandsOf: (keys: string[]) => string[], isUnordered = false) {
  const listener = new MemoryListener(cluster, 'n1', { isUnordered });
  const access = listener.openAccess();
  const seen = { requests: 0, busyUntilMs: 0 };
  const execute: CallerAccess['execute'] = (request, remainingMs, done) => {
    seen.requests += 1;
    seen.busyUntilMs = Math.max(seen.busyUntilMs, nowMs()) + eachMs * keyCountOf(request);
    const waitMs = seen.busyUntilMs - nowMs();
    cluster.scheduler.after(Math.min(waitMs, remainingMs), () => {
      if (waitMs < remainingMs) access.execute(request, remainingMs - waitMs, done);
      else done(new KvError('KV_UNAVAILABLE', 'too slow'));
    });
  };
  const connect = () => listener.connect(() => overriding(listener.openAccess(), { execute }));
  const clients = Array.from({ length: 8 }, connect);
  for (const [at, client] of clients.entries()) {
    client.send(commandsOf(keysOf(at)));
    client.connection.endInput();
  }
  const replies = async () => {
    for (const client of clients) await client.rest();
    return clients.flatMap((client) => client.replies);
  };
  return { listener, clients, connect, replies, seen };
}

const asOne = (keys: string[]): string[] => [`MSET ${keys.join(' 1 ')} 1`];

describe('more work than the cluster can do within the timeout', () => {
  it.each<[string, (keys: string[]) => string[]]>([
    ['pipelines', setsOf],
    ['several commands on each key', (keys) => keys.flatMap((k) => [`SET ${k} 1`, `INCR ${k}`])],
    ['MSET', asOne],
    ['MGET', (keys) => [`MGET ${keys.join(' ')}`]],
    ['MULTI', (keys) => ['MULTI', ...setsOf(keys), 'EXEC']],
    ['flushes', () => ['FLUSHDB']],
  ])('waits, and does not fail: %s', async (_, commandsOf) => {
    const replies = await load(8, commandsOf).replies();
    expect(errorsIn(replies).length).toBe(0);
    expect(replies).toHaveLength(8 * commandsOf(keysOf(0)).length);
  });

  it('lets a single command pass', async () => {
    const { clients, connect, replies } = load(8, setsOf);
    await cluster.scheduler.advance(3_000);
    expect(await connect().call('SET single 2')).toBe('+OK');
    expect(clients.some((client) => client.replies.length < KEYS)).toBe(true);
    await replies();
  });

  it('is shared in turn if unordered, and lets a single command pass, even on a waiting key', async () => {
    const { clients, connect, replies } = load(8, setsOf, true);
    await cluster.scheduler.advance(3_000);
    expect(await connect().call(`SET 7:${KEYS - 1} 2`)).toBe('+OK');
    for (const client of clients) expect(client.replies.length).toBeGreaterThan(KEYS / 4);
    expect(clients[7]?.replies.length).toBeLessThan(0.75 * KEYS);
    await replies();
  });

  it('still shares large batches on a hot key', async () => {
    const { replies, seen } = load(8, (keys) => keys.map(() => 'INCR hot'));
    expect(new Set(await replies()).size).toBe(8 * KEYS);
    expect(seen.requests).toBeLessThan(10);
  });

  it('fails together in an outage', async () => {
    const startMs = nowMs();
    expect(errorsIn(await load(Infinity, asOne).replies())).toHaveLength(8);
    expect(nowMs() - startMs).toBeLessThan(1.1 * TIMEOUT_MS);
  });

  it('is answered before a draining listener closes', async () => {
    const { listener, replies } = load(15, asOne);
    await cluster.scheduler.advance(100);
    await cluster.run(listener.server.drain());
    expect(await replies()).toHaveLength(8);
  });
});
