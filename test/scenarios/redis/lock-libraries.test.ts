import { beforeAll, expect, it } from 'vitest';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { MemoryListener, type MemoryClient } from '../../support/redis/memory-client.js';

const CHANNEL = 'redisson_lock__channel:{job}';

let cluster: BootedCluster;

beforeAll(async () => {
  cluster = await BootedCluster.of(1);
});

function connect(): MemoryClient {
  return new MemoryListener(cluster, 'n1').connect();
}

it('publishing gets the replies of a server without subscribers', async () => {
  const commands = ['PUBLISH a b', 'SPUBLISH a b', 'PUBSUB CHANNELS', 'PUBSUB NUMSUB a b'];
  expect(await connect().pipeline(commands)).toEqual([0, 0, [], ['a', 0, 'b', 0]]);
  expect(await connect().call('PUBLISH a')).toMatch(/^-ERR wrong number/);
  expect((await connect().pipeline(['MULTI', 'PUBLISH a b', 'EXEC'])).at(-1)).toEqual([0]);
});

it.each(['', 's'])('%ssubscribe wakes the waiters of a lock until they leave', async (s) => {
  const client = connect();
  const channels = [CHANNEL, 'redisson_rwlock:{job}'];
  expect(await client.pipeline(channels.map((one) => `${s}subscribe ${one}`))).toEqual(
    channels.map((one, at) => [`${s}subscribe`, one, at + 1]),
  );
  const round = channels.map((one, at) => [`${s}message`, one, String(at)]);
  expect(await client.take(4)).toEqual([...round, ...round]);
  await client.pipeline(channels.map((one) => `${s}unsubscribe ${one}`));
  await cluster.scheduler.advance(1_000);
  expect(client.replies).toEqual([]);
});

it('wake-ups do not pile up for a client that does not read', async () => {
  const client = connect();
  await client.call(`SUBSCRIBE ${CHANNEL}`);
  client.setReading(false);
  await cluster.scheduler.advance(10_000);
  client.setReading(true);
  await cluster.scheduler.advance(1);
  expect(client.replies).toHaveLength(1);
});

it('no other channel can be subscribed to, and a connection has at most 32', async () => {
  expect(await connect().call('SUBSCRIBE news')).toMatch(/^-ERR unknown command .*pub\/sub/);
  const many = Array.from({ length: 33 }, (_, i) => `SUBSCRIBE ${CHANNEL}${i}`);
  expect((await connect().pipeline(many)).at(-1)).toMatch(/^-ERR .* at most 32 locks/);
});
