import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promiseHooks } from 'node:v8';
import { expect, it, onTestFinished } from 'vitest';
import { openStoreIn } from '../../../bench/size/filled-store.js';
import { LevelDisk } from '../../../src/store/io/level/level-disk.js';
import { coordinates, mutation } from '../../support/store/store-harness.js';

/** Returns the fewest promises that one run created, because background work creates some too. */
async function fewestPromises(run: (n: number, done: () => void) => void): Promise<number> {
  let created = 0;
  let fewest = Infinity;
  const stop = promiseHooks.onInit(() => void (created += 1)) as () => void;
  for (let n = 1; n <= 50; n++)
    fewest = await new Promise((resolve) => {
      created = 0;
      run(n, () => resolve(Math.min(fewest, created)));
    });
  stop();
  return fewest;
}

it('a lone write passes few promises, and a read from memory none', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'kv-promises-'));
  const opened = await openStoreIn(new LevelDisk(folder));
  onTestFinished(async () => {
    await opened.close();
    await rm(folder, { recursive: true });
  });
  const { store } = opened;
  const value = new Uint8Array(10_000);
  const writes = await fewestPromises((n, done) => {
    store.apply(mutation({ ms: Date.UTC(2026, 0) + n, value }), done);
  });
  const reads = await fewestPromises((_, done) => {
    store.read(coordinates('k'), done);
  });
  expect(writes).toBeLessThanOrEqual(12);
  expect(reads).toBe(0);
});
