// ioredis with redlock and rate-limiter-flexible.
import { setTimeout as pause } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { RateLimiterRedis, RateLimiterRes } from 'rate-limiter-flexible';
import Redlock from 'redlock';
import { ports, repeat, report, setAndCount } from './workers.mjs';

let holders = 0;

async function lockOnce(redlock, worker) {
  const lock = await redlock.lock('ioredis:lock', 4000).catch((error) => {
    if (error.name !== 'LockError') throw error;
  });
  if (lock === undefined) return;
  if (lock.expiration - Date.now() > 1000) {
    report('holders', worker, ++holders);
    await pause(30);
    holders--;
  }
  await lock.unlock();
}

async function consumeOnce(limiter, worker, round) {
  // Each round has its own key, so that every phase of the drill meets the limit.
  const key = `user-${Math.floor(round / 10)}`;
  try {
    await limiter.consume(key);
    report('admitted', worker, key);
  } catch (error) {
    if (!(error instanceof RateLimiterRes)) throw error;
    report('limited', worker, key);
  }
}

for (const [worker, port] of ports.entries()) {
  const redis = new Redis(port, '127.0.0.1');
  redis.on('error', (error) => report('error', worker, error.message));
  const redlock = new Redlock([redis], { retryCount: 0 });
  const limiter = new RateLimiterRedis({ storeClient: redis, points: 5, duration: 600 });
  void repeat(worker, async (round) => {
    await setAndCount(redis, { name: 'ioredis', worker, round });
    await consumeOnce(limiter, worker, round);
    await lockOnce(redlock, worker);
  });
}
