// ioredis in cluster mode. Prints the events that cluster-mode.test.ts reads.
import { readFileSync } from 'node:fs';
import { Cluster } from 'ioredis';
import { ports, repeat, report } from './workers.mjs';

const [ca, cert, key] = process.argv.slice(3).map((file) => readFileSync(file));
// By default, ioredis waits for a paused server without end.
const socketTimeout = process.env.EXPECT_PAUSE ? 3000 : undefined;
const redisOptions = { socketTimeout, tls: ca && { ca, cert, key } };
const redis = new Cluster([{ host: '127.0.0.1', port: ports[0] }], { redisOptions });
redis.on('error', (error) => report('notice', error.message));

let listed;
await repeat(0, async (round) => {
  if (listed === undefined) {
    listed = await redis.keys('first:*');
    report('listed', listed.length);
  }
  const name = `ioredis:${round}`;
  await redis.set(name, name);
  report('set', name);
});
