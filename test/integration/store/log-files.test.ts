import { readSync } from 'node:fs';
import {
  link,
  mkdir,
  mkdtemp,
  open,
  rename,
  rm,
  writeFile,
  type FileHandle,
} from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { OpenFiles } from '../../../src/host/open-files.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { SpaceRelease } from '../../../src/store/io/files/file-log-folder.js';
import { LevelDisk } from '../../../src/store/io/level/level-disk.js';

const MIB = 1024 * 1024;

let path: string;

beforeEach(async () => {
  path = await mkdtemp(join(tmpdir(), 'kv-log-'));
});
afterEach(async () => {
  await rm(path, { recursive: true, force: true });
});

describe('the open files of a folder', () => {
  let files: OpenFiles;

  beforeEach(async () => {
    files = new OpenFiles(path, 2);
    for (const name of ['a', 'b', 'c']) await writeFile(join(path, name), 'old');
  });
  afterEach(async () => {
    await files.close();
  });

  /** Replaces every file. Open descriptors still see the old content. */
  async function replaceAll(): Promise<void> {
    for (const name of ['a', 'b', 'c']) {
      await writeFile(join(path, 'new'), 'new');
      await rename(join(path, 'new'), join(path, name));
    }
  }

  function contentOf(name: string): Promise<string> {
    return files.use(name, 'read', async (descriptor) => textOf(descriptor));
  }

  function textOf(descriptor: number): string {
    const content = new Uint8Array(3);
    readSync(descriptor, content, 0, 3, 0);
    return utf8Decode(content);
  }

  it('stay open up to a limit, beyond which the least recently used is closed', async () => {
    for (const name of ['a', 'b', 'a', 'c']) await contentOf(name);
    await replaceAll();
    expect(await Promise.all(['a', 'c'].map(contentOf))).toEqual(['old', 'old']);
    expect(await contentOf('b')).toBe('new');
  });

  it('are never closed during a read', async () => {
    const end = Promise.withResolvers<undefined>();
    const opened = Promise.withResolvers<undefined>();
    const reading = files.use('a', 'read', async (descriptor) => {
      opened.resolve(undefined);
      await end.promise;
      return textOf(descriptor);
    });
    await opened.promise;
    for (const name of ['b', 'c', 'b', 'c']) await contentOf(name);
    const forgotten = files.forget('a');
    await replaceAll();
    expect(await contentOf('a')).toBe('new');
    end.resolve(undefined);
    expect(await reading).toBe('old');
    await forgotten;
  });

  it('do not cache a failure to open', async () => {
    await expect(contentOf('d')).rejects.toMatchObject({ code: 'ENOENT' });
    await writeFile(join(path, 'd'), 'now');
    expect(await contentOf('d')).toBe('now');
  });
});

describe('the space of a removed file', () => {
  let file: FileHandle;
  let witness: FileHandle;
  const release = new SpaceRelease();

  beforeEach(async () => {
    file = await open(join(path, 'a'), 'w+');
    await file.truncate(40 * MIB);
    witness = await open(join(path, 'a'), 'r');
  });
  afterEach(async () => {
    await witness.close();
  });

  async function size(): Promise<number> {
    return (await witness.stat()).size / MIB;
  }

  it('is freed in steps after its last reader finishes', async () => {
    await rm(join(path, 'a'));
    const unread = Promise.withResolvers<undefined>();
    const freed = release.add(file, unread.promise);
    // Wait as long as it takes to free another file that has no readers.
    const other = await open(join(path, 'b'), 'w+');
    await other.truncate(40 * MIB);
    await rm(join(path, 'b'));
    await new SpaceRelease().add(other, Promise.resolve());
    expect(await size()).toBe(40);
    unread.resolve(undefined);
    await freed;
    expect(await size()).toBe(8);
  });

  it('is not freed while the file has another hard link', async () => {
    await link(join(path, 'a'), join(path, 'backup'));
    await rm(join(path, 'a'));
    await release.add(file, Promise.resolve());
    expect(await size()).toBe(40);
  });
});

describe('a log folder', () => {
  it('after a failed write, rejects changes to every file', async () => {
    const log = await new LevelDisk(path).openLog('log');
    await log.create('b', utf8Encode('1'));
    await mkdir(join(path, 'log', 'a'));
    const failed = { code: 'KV_STORE_FAILED' };
    await expect(log.write('a', 0, utf8Encode('1'))).rejects.toMatchObject(failed);
    await expect(log.write('b', 1, utf8Encode('2'))).rejects.toMatchObject(failed);
    expect(await log.read('b', 0, 9)).toEqual(utf8Encode('1'));
    await log.close();
  });

  it('can be opened after a failed attempt', async () => {
    const disk = new LevelDisk(path);
    await writeFile(join(path, 'log'), 'a file');
    await expect(disk.openLog('log')).rejects.toMatchObject({ code: 'KV_STORE_FAILED' });
    await rm(join(path, 'log'));
    await (await disk.openLog('log')).close();
  });
});

it('a log whose file was deleted stops confirming writes', async () => {
  const files = await new LevelDisk(path).openLog('log');
  await files.create('a', utf8Encode('a'));
  await files.write('a', 1, utf8Encode('b'));
  await rm(join(path, 'log', 'a'));
  vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 1_000);
  await expect(files.write('a', 2, utf8Encode('c'))).rejects.toMatchObject({
    code: 'KV_STORE_FAILED',
  });
  await files.close();
});
