import { beforeAll, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { KvError } from '../../../src/core/errors.js';
import type { ClientResult } from '../../../src/core/operations.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

let cluster: BootedCluster;
beforeAll(async () => {
  cluster = await BootedCluster.of(3, 39);
});

async function readWith(key: string, etag: Uint8Array | undefined) {
  const request = { key: utf8Encode(key), namespace: 'default', level: '', trace: false, etag };
  const result = await cluster.run(
    new Promise<ClientResult | KvError>((resolve) => {
      cluster.at('n1').node.execute({ kind: 'get', ...request }, 2_000, resolve);
    }),
  );
  assert(!(result instanceof KvError) && result.kind === 'read', 'the read succeeds');
  return result;
}

it("a cached read shows another client's write after its bound, and its own at once", async () => {
  const [reader, writer] = [cluster.client('reader').client, cluster.client('writer').client];
  const read = async (): Promise<string | undefined> =>
    (await cluster.run(reader.get('post', { maxStaleMs: 500 }))).text();
  expect(await read()).toBeUndefined();
  await cluster.run(writer.put('post', 'a'));
  expect(await read()).toBeUndefined();
  await cluster.scheduler.advance(500);
  expect(await read()).toBe('a');
  await cluster.scheduler.advance(500);
  expect(await read()).toBe('a');
  await cluster.run(reader.put('post', 'b'));
  expect(await read()).toBe('b');
  await cluster.run(writer.put('post', 'c'));
  await cluster.run(reader.scan({ prefix: 'post' }).count());
  expect(await read()).toBe('c');
  expect(reader.stats()).toMatchObject({ cacheHits: 1, cacheMisses: 5, cacheNotModified: 1 });
});

it('a copy expires with its value, even if the clock of the client is an hour behind', async () => {
  const { client, process } = cluster.client('behind');
  process.jumpClock(-3_600_000);
  await cluster.run(client.put('lease', 'v', { ttlMs: 1_000 }));
  const isFound = async (): Promise<boolean> =>
    (await cluster.run(client.get('lease', { maxStaleMs: Infinity }))).found;
  expect([await isFound(), await isFound()]).toEqual([true, true]);
  await cluster.scheduler.advance(1_000);
  expect(await isFound()).toBe(false);
  expect(client.stats().cacheHits).toBe(1);
});

it('a node leaves out the value for a current etag, and judges expiry first', async () => {
  await cluster.execute('n1', { kind: 'put', key: 'page', value: 'v', ttlMs: 1_000 });
  expect((await readWith('page', undefined)).etag).toBeUndefined();
  const { etag } = await readWith('page', new Uint8Array(0));
  expect(await readWith('page', etag)).toMatchObject({
    found: true,
    notModified: true,
    value: undefined,
  });
  await cluster.scheduler.advance(1_000);
  expect(await readWith('page', etag)).toMatchObject({ found: false, notModified: false });
});

it("a router's copy serves other clients, but not one that has seen a newer value", async () => {
  await cluster.routers.start('r1');
  await cluster.routers.start('r2');
  const through = (name: string, ...routers: string[]) =>
    cluster.client(name, { endpoints: routers.map(clientAddressOf) }).client;
  const [first, second, writer] = [
    through('a', 'r1'),
    through('b', 'r1'),
    through('c', 'r2', 'r1'),
  ];
  const read = (client: KvClient) => cluster.run(client.get('shared', { maxStaleMs: 60_000 }));
  cluster.network.cut('c', 'r1');
  await cluster.run(writer.put('shared', 'old'));
  await read(first);
  await cluster.scheduler.advance(100);
  expect((await read(second)).ageMs).toBeGreaterThanOrEqual(100);
  await cluster.execute('n1', { kind: 'put', key: 'shared', value: 'new' });
  expect((await cluster.run(writer.get('shared'))).text()).toBe('new');
  cluster.network.heal('c', 'r1');
  cluster.routers.kill('r2');
  expect((await read(writer)).text()).toBe('new');
});

it.each([-1, Number.NaN, '500'])('maxStaleMs of %o is refused', async (given) => {
  const { client } = cluster.client(`bound ${given}`);
  await expect(client.get('k', { maxStaleMs: given as number })).rejects.toThrow(
    /^maxStaleMs must be a number of milliseconds, 0 or more/,
  );
});
