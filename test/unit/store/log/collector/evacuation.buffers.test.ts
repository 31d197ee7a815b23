import { afterEach, expect, it, vi } from 'vitest';
import type { Disk, LogFolder } from '../../../../../src/env/storage.js';
import { MemoryDisk } from '../../../../../src/sim/memory-disk.js';
import { replacing } from '../../../../../src/sim/run/replacing.js';
import { SpareBuffer } from '../../../../../src/stdx/spare-buffer.js';
import {
  contentOf,
  keyOf,
  openLog,
  SMALL_LOG,
  valueOf,
} from '../../../../support/store/log-harness.js';
import { turn } from '../../../../support/store/store-harness.js';

const MIB = 1024 * 1024;
const KEYS = 1_200;
const LIMITS = {
  ...SMALL_LOG,
  segmentBytes: { max: 8 * MIB, min: 8 * MIB },
  checkpoint: { ...SMALL_LOG.checkpoint, bytes: MIB, operations: KEYS },
  moveBytes: 64 * 1024,
  keyFileShare: 0.05,
};

afterEach(() => vi.restoreAllMocks());

/** Fills more than a segment with values of 10 KB, and overwrites every fourth. */
async function written(
  limits = LIMITS,
): Promise<{ disk: MemoryDisk; content: Map<string, number> }> {
  const disk = new MemoryDisk();
  const storage = await openLog(disk, { isStarted: false, limits });
  for (let n = 0; n < 1.25 * KEYS; n++) {
    const key = keyOf(`d${n < KEYS ? n : 4 * (n - KEYS)}`);
    await storage.write([{ type: 'put', key, value: valueOf(key, n, 10_000) }]);
  }
  const content = await contentOf(storage);
  await storage.close();
  return { disk, content };
}

/** Notes the buffers of reads. Its writes are slow, so that the collector's next steps queue up. */
function watched(disk: Disk, buffers: Set<ArrayBufferLike>): Disk {
  const watch = (files: LogFolder): LogFolder =>
    replacing(files, {
      read: async (name, position, length) => {
        const content = await files.read(name, position, length);
        buffers.add(new ArrayBuffer(content.length));
        return content;
      },
      readInto: (name, position, content) => {
        buffers.add(content.buffer);
        return files.readInto(name, position, content);
      },
      write: async (name, position, content) => {
        await turn();
        await files.write(name, position, content);
      },
    });
  return replacing(disk, { openLog: async (folder) => watch(await disk.openLog(folder)) });
}

it.each([false, true])('moved values reuse a few buffers; clients: %s', async (hasClients) => {
  const { disk, content } = await written();
  const buffers = new Set<ArrayBufferLike>();
  const storage = await openLog(watched(disk, buffers), { hasClients, limits: LIMITS });
  const take = vi.spyOn(SpareBuffer.prototype, 'take');
  await storage.reclaim(new AbortController().signal);
  for (const { value } of take.mock.results) buffers.add((value as Uint8Array).buffer);
  const newBytes = [...buffers].reduce((sum, { byteLength }) => sum + byteLength, 0);
  const { movedBytes } = storage.logFigures();
  expect(movedBytes).toBeGreaterThan(4 * MIB);
  expect(newBytes).toBeLessThan(movedBytes / 2);
  expect(await contentOf(storage)).toEqual(content);
  await storage.close();
});

it('the values of many segments share the same few buffers', async () => {
  const limits = { ...LIMITS, segmentBytes: { max: MIB / 2, min: MIB / 2 } };
  const { disk, content } = await written(limits);
  const storage = await openLog(watched(disk, new Set()), { limits });
  const take = vi.spyOn(SpareBuffer.prototype, 'take');
  await storage.reclaim(new AbortController().signal);
  const buffers = new Set(take.mock.results.map(({ value }) => (value as Uint8Array).buffer));
  const { freedSegments } = storage.logFigures();
  expect(freedSegments).toBeGreaterThan(20);
  expect(buffers.size).toBeLessThan(freedSegments);
  expect(await contentOf(storage)).toEqual(content);
  await storage.close();
});
