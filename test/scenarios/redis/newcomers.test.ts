import { beforeAll, describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { CallerAccess } from '../../../src/env/caller-access.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { overriding } from '../../support/overriding.js';
import { MemoryListener } from '../../support/redis/memory-client.js';

const EMPTY = '# Keyspace\r\n';

let cluster: BootedCluster;

beforeAll(async () => {
  cluster = await BootedCluster.of(1);
});

async function open(namespace: string) {
  const listener = new MemoryListener(cluster, 'n1', { namespace });
  const client = listener.connect();
  await client.pipeline(['SELECT 2', 'SET a 1', 'SELECT 0', 'SET a 1', 'SET b 1 EX 1000']);
  const connectWith = (own: Partial<CallerAccess>) =>
    listener.connect(() => overriding(listener.openAccess(), own));
  return { listener, client, connectWith };
}

describe('the keyspace of INFO', () => {
  it('counts each database, at most once a minute', async () => {
    const { client } = await open('counted');
    expect(await client.call('INFO keyspace')).toMatch(
      /db0:keys=2,expires=1,avg_ttl=(?:99\d{4}|1000\d{3})\r\ndb2:keys=1,expires=0,avg_ttl=0\r\n$/,
    );
    await client.call('SET c 1');
    expect(await client.call('INFO keyspace')).toContain('db0:keys=2,');
    await cluster.scheduler.advance(60_000);
    expect(await client.call('INFO keyspace')).toContain('db0:keys=3,');
    await client.call('FLUSHALL');
    expect(await client.call('INFO keyspace')).toBe(EMPTY);
  });

  it('delays no client that connects, and is counted after that client has left', async () => {
    const { listener, client } = await open('background');
    const [first] = await client.pipeline(['INFO', 'QUIT']);
    expect(first).not.toContain('db0');
    await cluster.scheduler.advance(5_000);
    expect(await listener.connect().call('INFO')).toContain('db0:keys=2,');
  });

  it('hides a database that the caller may not read', async () => {
    const { client, connectWith } = await open('hidden');
    await client.call('INFO keyspace');
    const other = connectWith({ mayRead: (name) => name === 'hidden-2' });
    expect(await other.call('INFO keyspace')).toMatch(/^# Keyspace\r\ndb2:/);
  });

  it('does not give a new namespace the count of a dropped one', async () => {
    const { client, connectWith } = await open('dropped');
    await client.call('INFO keyspace');
    await client.call('DEL b');
    expect(await connectWith({ idOf: () => 999 }).call('INFO keyspace')).toContain('db0:keys=1,');
  });

  it('answers although the count fails', async () => {
    const { connectWith } = await open('failing');
    const scan = () => Promise.reject(new KvError('KV_UNAVAILABLE', 'no quorum'));
    expect(await connectWith({ scan }).call('INFO keyspace')).toBe(EMPTY);
  });
});

describe('a refusal', () => {
  it.each([
    ['LPUSH BRPOPLPUSH lrange SADD SUNIONSTORE ZADD BZPOPMIN XADD PSUBSCRIBE', /no lists, sets/],
    ['RESTORE REPLICAOF', /Moving in from Redis/],
    ['SENTINEL', /cluster mode/],
    ['SETT LATENCY', /with: 'k' $/],
  ])('of %s starts as in Redis, and then says %s', async (names, advice) => {
    const client = new MemoryListener(cluster, 'n1').connect();
    for (const name of names.split(' ')) {
      const reply = await client.call(`${name} k`);
      expect(reply).toContain(`-ERR unknown command '${name}', with args beginning with: 'k' `);
      expect(reply).toMatch(advice);
    }
  });
});
