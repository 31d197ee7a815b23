import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { BatchOperation, Storage } from '../../../src/env/storage.js';
import { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { readMarkers, SequenceMarkers } from '../../../src/store/sequence-markers.js';
import { markerKey, sequenceOf } from '../../../src/store/system-keys.js';
import { formatOneRecords } from '../../support/store/format-one.js';

const OPTIONS = { cacheBytes: 1, writeBufferBytes: 1, maxFileBytes: 1 };

/** Applies marker operations to a plain set, as the storage does. */
function applyTo(present: Set<number>, operations: readonly BatchOperation[]): void {
  for (const { type, key } of operations) {
    if (type === 'put') present.add(sequenceOf(key));
    else present.delete(sequenceOf(key));
  }
}

it('stored markers stay contiguous across restarts, and a long window shrinks to one', async () => {
  const runs = fc.array(fc.nat(20), { maxLength: 3 });
  await fc.assert(
    fc.property(fc.nat(40), runs, (stored, batchesOfRuns) => {
      const present = new Set(Array.from({ length: stored }, (_, i) => i + 1));
      let last = stored;
      for (const batches of [...batchesOfRuns, 20]) {
        const markers = new SequenceMarkers({ low: Math.min(last, ...present), last });
        for (let i = 0; i < batches; i++) {
          applyTo(present, markers.stamp());
          expect(markers.last).toBe(++last);
          expect(present.size).toBe(last - Math.min(...present) + 1);
        }
      }
      expect([...present]).toEqual([last]);
    }),
  );
});

/** Returns a format 1 storage, which keeps a marker for each batch. */
async function storageWith(batches: number, missing: readonly number[]): Promise<Storage> {
  const disk = new MemoryDisk();
  const written = await formatOneRecords(disk).open(OPTIONS);
  const markers = new SequenceMarkers({ low: 0, last: 0 });
  for (let i = 0; i < batches; i++) await written.write(markers.stamp(), { sync: true });
  await written.close();
  const storage = await disk.openStorage(SHARD_FOLDER, OPTIONS);
  const holes: BatchOperation[] = missing.map((at) => ({ type: 'del', key: markerKey(at) }));
  await storage.write(holes, { sync: true });
  return storage;
}

it('a complete window reads back, and a batch missing from it is detected', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 40 }), fc.nat(), async (batches, pick) => {
      const whole = await readMarkers(await storageWith(batches, []));
      expect(whole.last).toBe(batches);
      const hole = whole.low + (pick % (batches - whole.low + 1));
      // Losing the newest marker only shortens the sequence. Peers detect that case.
      if (hole === batches) return;
      await expect(readMarkers(await storageWith(batches, [hole]))).rejects.toMatchObject({
        code: 'KV_STORE_FAILED',
        message: expect.stringContaining(`Batch ${hole} is missing`) as string,
      });
    }),
    { numRuns: 60 },
  );
});
