import { statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { volumeFor, volumeOf } from '../../../src/host/volume.js';

it('free space is counted in fragments, whatever the preferred transfer size', async () => {
  const counts = Object.assign(statfsSync(tmpdir()), {
    bsize: 2 ** 20,
    frsize: 4096,
    blocks: 1000,
    bavail: 10,
  });
  expect(await volumeOf(tmpdir(), Promise.resolve(counts))).toEqual({
    totalBytes: 1000 * 4096,
    freeBytes: 10 * 4096,
  });
});

it('the volume of a directory that does not exist yet is that of its parent', async () => {
  const { blocks, frsize } = statfsSync(tmpdir());
  expect(await volumeFor(join(tmpdir(), 'kv-none', 'data'))).toMatchObject({
    totalBytes: blocks * frsize,
  });
});
