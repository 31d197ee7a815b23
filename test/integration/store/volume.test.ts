import { statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { statFragmentSize, sizesOf, volumeFor } from '../../../src/host/volume.js';

const MIB = 1024 * 1024;
const COUNTS = { blocks: 1000, bavail: 10 };

it.each([
  { what: 'the fragment size that Node.js reports', bsize: MIB, frsize: 4096, unit: 4096 },
  { what: 'the fragment size that `stat` reports', bsize: MIB, asked: 4096, unit: 4096 },
  { what: 'large blocks if they are real', bsize: MIB, asked: MIB, unit: MIB },
  { what: 'the block size if nothing else is known', bsize: 131_072, unit: 131_072 },
  { what: 'the block size of a usual disk, without asking', bsize: 4096, asked: 1, unit: 4096 },
])('free space is counted in $what', async ({ asked, unit, ...blocks }) => {
  expect(await sizesOf({ ...COUNTS, ...blocks }, () => Promise.resolve(asked))).toEqual({
    totalBytes: 1000 * unit,
    freeBytes: 10 * unit,
  });
});

it('the volume of a directory that does not exist yet is that of its parent', async () => {
  const { blocks, bsize } = statfsSync(tmpdir());
  const unit = (await statFragmentSize(tmpdir())) ?? bsize;
  expect(await volumeFor(join(tmpdir(), 'kv-none', 'data'))).toMatchObject({
    totalBytes: blocks * unit,
  });
});
