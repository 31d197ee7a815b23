import { beforeAll, expect, it } from 'vitest';
import { STORE_LIMITS } from '../../../src/core/store-limits.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { addNamespace } from '../../support/redis/data-stage.js';
import { MemoryListener } from '../../support/redis/memory-client.js';

let cluster: BootedCluster;

async function send(commands: readonly string[]): Promise<readonly unknown[]> {
  const client = new MemoryListener(cluster, 'n1').connect();
  client.send(commands);
  client.connection.endInput();
  await client.rest();
  return client.replies.map((reply) => (String(reply).includes('KV_DISK_FULL') ? 'full' : reply));
}

beforeAll(async () => {
  cluster = await BootedCluster.of(3);
  await addNamespace(cluster, { name: 'redis' });
  await send(['SET a 1', 'SET b 1', 'SET c 1 EX 100', 'HSET g x 1 y 2', 'HSET h x 1 y 2']);
  await send(['MSET d 1 e 1 {f}1 1 {f}2 1 i 1', 'HSET j x 1 y 2']);
  for (const name of ['n1', 'n2', 'n3'])
    cluster.machine(name).disk.setFreeBytes(STORE_LIMITS.diskReserveBytes / 2);
  await cluster.scheduler.advance(2 * STORE_LIMITS.diskPollMs);
});

it('full disks take the commands that shrink a value or end it sooner', async () => {
  const commands = [
    'EXPIRE a 100',
    'PEXPIRE a 50000',
    'TTL a',
    'HDEL g x',
    'HLEN g',
    'GETEX b EX 9',
  ];
  expect(await send(commands)).toEqual([1, 1, 50, 1, 1, '1']);
});

it.each([
  'SET c 2',
  'APPEND c 2',
  'INCR c',
  'EXPIRE c 999',
  'PERSIST c',
  'HSET h z 3',
  'RENAME c {c}d',
])('full disks refuse %s', async (command) => {
  expect(await send([command, 'GET c', 'HEXISTS h z'])).toEqual(['full', '1', 0]);
});

it('a refused command does not take a shrinking one of the same key with it', async () => {
  expect(await send(['HSET h long-name 3', 'HDEL h y', 'HLEN h'])).toEqual(['full', 1, 1]);
});

it.each([
  [
    ['EXPIRE d 100', 'EXPIRE e 100'],
    [1, 1],
  ],
  [
    ['EXPIRE {f}1 100', 'EXPIRE {f}2 100'],
    [1, 1],
  ],
  [
    ['HDEL j x', 'GET c', 'DEL i'],
    [1, '1', 1],
  ],
  [['EXPIRE d 50', 'APPEND c 2'], 'full'],
  [['APPEND c 2', 'EXPIRE d 50'], 'full'],
])('full disks take a transaction only if it shrinks all its keys: %j', async (lines, reply) => {
  expect((await send(['MULTI', ...lines, 'EXEC'])).at(-1)).toEqual(reply);
});
