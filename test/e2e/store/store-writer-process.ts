/**
 * Writes to a store until it is killed, and prints the number of each acknowledged write.
 *
 * Usage: `node --import tsx store-writer-process.ts DIRECTORY`. Prints `refused` and the error if
 * another process holds the lock.
 */
import { KvError } from '../../../src/core/errors.js';
import { LevelDisk } from '../../../src/store/io/level/level-disk.js';
import { openSmallWithTree } from '../../support/store/store-env.js';
import { mutation } from '../../support/store/store-harness.js';

const IN_FLIGHT = 16;

async function main(path: string): Promise<void> {
  const disk = new LevelDisk(path);
  try {
    await disk.lock();
  } catch (error) {
    console.log(error instanceof KvError ? `refused ${error.code} ${error.message}` : error);
    return;
  }
  const { store } = await openSmallWithTree(disk);
  console.log('open');
  let next = 0;
  const write = (): void => {
    const index = next;
    next += 1;
    store.apply(mutation({ key: `k${index}`, ms: index + 1 }), ({ kind }) => {
      console.log(`${kind} ${index}`);
      write();
    });
  };
  for (let i = 0; i < IN_FLIGHT; i++) write();
}

await main(process.argv[2] ?? '');
