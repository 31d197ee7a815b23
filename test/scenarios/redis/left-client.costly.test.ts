import { beforeAll, describe, expect, it } from 'vitest';
import { isWrite, type ClientRequest } from '../../../src/core/operations.js';
import { highestOf } from '../../../src/core/version/hlc.js';
import type { CallerAccess } from '../../../src/env/caller-access.js';
import { execute, snapshotRequest } from '../../../src/redis/data/requests.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { overriding } from '../../support/overriding.js';
import { addNamespace } from '../../support/redis/data-stage.js';
import { MemoryListener, type MemoryClient } from '../../support/redis/memory-client.js';

let cluster: BootedCluster;

beforeAll(async () => {
  cluster = await BootedCluster.of(3, 1, withLittleUpkeep);
  await addNamespace(cluster, { name: 'redis' });
});

const keysOf = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${i}`);
const increments = (keys: readonly string[]): string[] => [
  'MULTI',
  ...keys.map((key) => `INCR ${key}`),
  'EXEC',
];

/** Connects a client whose requests reach the engine after a delay. */
function connect(listener: MemoryListener, delayOf: (request: ClientRequest) => number) {
  const access = listener.openAccess();
  const delayed: CallerAccess['execute'] = (request, ms, done) => {
    const delayMs = delayOf(request);
    if (delayMs === 0) return access.execute(request, ms, done);
    cluster.scheduler.after(delayMs, () => access.execute(request, ms - delayMs, done));
    return undefined;
  };
  return listener.connect(() => overriding(access, { execute: delayed }));
}

async function valuesOf(keys: readonly string[]): Promise<Set<unknown>> {
  await cluster.scheduler.advance(3_000);
  const client = new MemoryListener(cluster, 'n2').connect();
  return new Set((await client.call(['MGET', ...keys])) as unknown[]);
}

describe.each<[string, (client: MemoryClient) => void]>([
  ['closed', ({ connection }) => connection.endInput()],
  ['reset', ({ connection }) => connection.destroy()],
])('a client that has waited, and then %s its connection', (how, leave) => {
  it.each([1, 2, 130])('leaves no write of %i keys that was still reading', async (count) => {
    const keys = keysOf(`${how}:read${count}:`, count);
    const client = connect(new MemoryListener(cluster, 'n1'), (one) => (isWrite(one) ? 0 : 800));
    client.send(['MULTI', 'GET other', ...increments(keys).slice(1)]);
    await cluster.scheduler.advance(500);
    leave(client);
    expect(await valuesOf(keys)).toEqual(new Set([null]));
  });

  it.each([0, 5, 19])('cancels a commit that has not been decided by key %i', async (busiest) => {
    const keys = keysOf(`${how}:commit${busiest}:`, 20);
    const listener = new MemoryListener(cluster, 'n1');
    const client = listener.connect();
    // The busiest key decides.
    await client.call(`MSET ${keys[busiest]!} 0 other 0`);
    await client.call(`DEL ${keys[busiest]!}`);
    // The commit waits for this turn on its last key.
    const turn = { age: highestOf(1), holdMs: 1_000 };
    const request = { turn, ...snapshotRequest('redis', [utf8Encode(keys[19]!)], true) };
    await cluster.run(execute(listener.openAccess(), request, { remainingMs: 1_000 }));
    client.send(increments(keys));
    await cluster.scheduler.advance(500);
    leave(client);
    expect(await valuesOf(keys)).toEqual(new Set([null]));
  });
});

it('a client that closes its sending side at once gets its slow transaction', async () => {
  const keys = keysOf('piped', 200);
  const client = connect(new MemoryListener(cluster, 'n1'), () => 1_500);
  client.send(increments(keys));
  client.connection.endInput();
  expect((await client.rest()).at(-1)).toEqual(keys.map(() => 1));
});

it('a drain waits for a large transaction that has started', async () => {
  const keys = keysOf('drained', 1_025);
  const listener = new MemoryListener(cluster, 'n1');
  const client = connect(listener, (request) => (isWrite(request) ? 7_000 : 0));
  client.send(increments(keys));
  await cluster.scheduler.advance(100);
  await cluster.run(listener.server.drain());
  expect(client.replies.at(-1)).toEqual(keys.map(() => 1));
});
