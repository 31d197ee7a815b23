import { setTimeout as pause } from 'node:timers/promises';

/** The ports of the listeners, one for each worker. The last one belongs to the node that dies. */
export const ports = process.argv.slice(2).map(Number);

/** Prints one event, as `test/redis/clients.test.ts` reads them. */
export function report(...words) {
  process.stdout.write(`${words.join(' ')}\n`);
}

/** Runs `step` again and again. A step that throws is reported, and the next one follows. */
export async function repeat(worker, step) {
  for (let round = 0; ; round++) {
    try {
      await step(round);
    } catch (error) {
      report('error', worker, error.message);
    }
    await pause(40);
  }
}

/** Writes a key and increments a counter. The workers of live nodes share their counter. */
export async function setAndCount(redis, { name, worker, round }) {
  const key = `${name}:${worker}:${round}`;
  await redis.set(key, key);
  report('set', worker, key);
  const counter = `${name}:${worker === ports.length - 1 ? 'resent' : 'shared'}`;
  report('counting', worker, counter);
  report('count', worker, counter, await redis.incr(counter));
}
