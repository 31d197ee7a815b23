import { mkdir, mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { LevelDisk } from '../../../src/store/io/level/level-disk.js';

const OPTIONS = { cacheBytes: 1 << 16, writeBufferBytes: 1 << 16, maxFileBytes: 1 << 20 };
const FULL = /no space left on device.*\. The disk is full: free some space.*--disk-reserve/i;

let path: string;
let disk: LevelDisk;

beforeEach(async () => {
  path = await mkdtemp(join(tmpdir(), 'kv-full-'));
  disk = new LevelDisk(path);
});

afterEach(async () => {
  await rm(path, { recursive: true, force: true });
});

/** Every write to this file fails with ENOSPC. */
async function fill(name: string): Promise<void> {
  await mkdir(dirname(join(path, name)), { recursive: true });
  await symlink('/dev/full', join(path, name));
}

describe('a data directory on a full disk', () => {
  it('fails to lock with its usual code, and names the cause and the reserve', async () => {
    // It tries twice, and LevelDB deletes the file on which it has failed.
    await fill('LOCK/MANIFEST-000001');
    await fill('LOCK/000001.dbtmp');
    const message = expect.stringMatching(FULL) as unknown;
    await expect(disk.lock()).rejects.toMatchObject({ code: 'KV_DATA_DIR_UNUSABLE', message });
  });

  it('reports the same cause when replacing a file or creating a store', async () => {
    await fill('identity.json.new');
    await fill('shard-0/000001.dbtmp');
    await expect(disk.replaceFile('identity.json', new Uint8Array(9))).rejects.toThrow(FULL);
    await expect(disk.openStorage('shard-0', OPTIONS)).rejects.toThrow(FULL);
  });
});

it('the error for a data path that is not a directory advises a writable one', async () => {
  await expect(new LevelDisk('/dev/null/data').lock()).rejects.toThrow(
    /ENOTDIR.*\. Set --data-dir to a writable directory\.$/,
  );
});
