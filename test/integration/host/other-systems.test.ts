import { chmodSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import fs, { type FileHandle } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { specOf } from '../../../src/cli/backup/backup-flags.js';
import { writeAtomically } from '../../../src/cli/data/atomic-file.js';
import { Authority } from '../../../src/cli/security/authority.js';
import { saveFile } from '../../../src/cli/security/save-file.js';
import { openTarget } from '../../../src/host/backup/backup-target.js';
import { deleteParts } from '../../../src/host/backup/delete-parts.js';
import { parsePath } from '../../../src/host/paths.js';
import { LevelDisk } from '../../../src/store/io/level/level-disk.js';
import { temporaryDir } from '../../support/temporary-dir.js';

const real = { ...fs };
const failure = (code: string): Error => Object.assign(new Error(`${code}: failed`), { code });
const refuse = (code: string) => () => Promise.reject(failure(code));

/** Replaces functions of `node:fs/promises`, as another system would behave. */
function replace(functions: Partial<typeof fs>): void {
  Object.assign(fs, functions);
  syncBuiltinESMExports();
}

/** Changes every file or directory that is opened from now on. */
function onOpen(change: (file: FileHandle, isDirectory: boolean, path: string) => void): void {
  replace({
    open: async (path, ...rest) => {
      const file = await real.open(path, ...rest);
      change(file, (await file.stat()).isDirectory(), String(path));
      return file;
    },
  });
}

function failSync(code: string, of: 'directories' | 'files'): void {
  onOpen((file, isDirectory) => {
    if (isDirectory === (of === 'directories')) file.sync = refuse(code);
  });
}

function onWindows(): void {
  vi.spyOn(process, 'platform', 'get').mockReturnValue('win32');
}

const exportTo = (path: string): Promise<void> => writeAtomically(path, (write) => write('new'));
const WRITERS = [
  ['a saved file', (path: string) => saveFile(path, 'new')],
  ['an export', exportTo],
] as const;

afterEach(() => {
  const { open, link, rename, mkdir } = real;
  replace({ open, link, rename, mkdir });
});

describe('where a directory cannot be synced', () => {
  it.each(['EPERM', 'EINVAL', 'ENOTSUP', 'EBADF'])('commands work despite %s', async (code) => {
    failSync(code, 'directories');
    const dir = temporaryDir();

    await Authority.create(join(dir, 'a', 'b'), 'prod');
    await deleteParts((await openTarget(dir)).folder('.'), ['20260301-023000-9f3a']);

    expect(readdirSync(join(dir, 'a', 'b')).sort()).toEqual(['ca.crt', 'ca.key']);
  });

  it.each(['EISDIR', 'EACCES'])('commands work if opening it fails with %s', async (code) => {
    const dir = temporaryDir();
    replace({
      open: (path, ...rest) => (path === dir ? refuse(code)() : real.open(path, ...rest)),
    });

    await saveFile(join(dir, 'file'), 'new');

    expect(readFileSync(join(dir, 'file'), 'utf8')).toBe('new');
  });

  it.each(['EIO', 'ENOSPC'])('commands still report %s', async (code) => {
    failSync(code, 'directories');
    await expect(saveFile(join(temporaryDir(), 'file'), 'new')).rejects.toThrow(code);
  });

  it.each(['EPERM', 'EINVAL'])('a node refuses its data directory at %s', async (code) => {
    failSync(code, 'directories');
    await expect(new LevelDisk(temporaryDir()).lock()).rejects.toMatchObject({
      code: 'KV_DATA_DIR_UNUSABLE',
      message: expect.stringMatching(/cannot sync.*power cut.*--data-dir.*local/) as unknown,
    });
  });
});

describe('where there are no hard links', () => {
  it.each(['EPERM', 'ENOTSUP', 'EISDIR'])('%s does not stop a new file', async (code) => {
    replace({ link: refuse(code) });
    const dir = temporaryDir();

    await saveFile(join(dir, 'file'), 'first', 'create');
    await expect(saveFile(join(dir, 'file'), 'second', 'create')).rejects.toThrow('EEXIST');

    expect(readFileSync(join(dir, 'file'), 'utf8')).toBe('first');
    expect(readdirSync(dir)).toEqual(['file']);
  });

  it.each([{ link: refuse('EIO') }, { link: refuse('EPERM'), rename: refuse('EIO') }])(
    'a real error leaves no file',
    async (functions) => {
      replace(functions);
      const dir = temporaryDir();
      await expect(saveFile(join(dir, 'file'), 'new', 'create')).rejects.toThrow('EIO');
      expect(readdirSync(dir)).toEqual([]);
    },
  );
});

describe.each(WRITERS)('%s', (_, write) => {
  /** Writes over an existing file, and returns the texts of all files beside it too. */
  async function overwritten(): Promise<string[]> {
    const dir = temporaryDir();
    writeFileSync(join(dir, 'file'), 'old', { mode: 0o600 });
    await write(join(dir, 'file')).catch((error: unknown) => {
      expect(error).toMatchObject({ code: 'KV_IO_FAILED' });
    });
    return readdirSync(dir).map((name) => readFileSync(join(dir, name), 'utf8'));
  }

  it('is closed before it is renamed', async () => {
    const opened: FileHandle[] = [];
    onOpen((file) => opened.push(file));
    replace({
      rename: (from, to) =>
        opened.some(({ fd }) => fd !== -1) ? refuse('ETXTBSY')() : real.rename(from, to),
    });
    expect(await overwritten()).toEqual(['new']);
  });

  it('waits for a virus scanner on Windows', async () => {
    onWindows();
    const codes = ['EPERM', 'EBUSY'];
    replace({
      rename: (from, to) => {
        const code = codes.pop();
        return code === undefined ? real.rename(from, to) : refuse(code)();
      },
    });
    expect(await overwritten()).toEqual(['new']);
  });

  it.each([
    ['EINVAL', 'new'],
    ['EIO', 'old'],
  ])('whose sync fails with %s has the %s content', async (code, content) => {
    failSync(code, 'files');
    expect(await overwritten()).toEqual([content]);
  });

  it('keeps the old content if closing reports a lost write', async () => {
    onOpen((file, isDirectory) => {
      const close = file.close.bind(file);
      if (!isDirectory) file.close = () => close().then(refuse('EIO'));
    });
    expect(await overwritten()).toEqual(['old']);
  });

  it('needs no change of owner or mode when they are right', async () => {
    onOpen((file) => Object.assign(file, { chown: refuse('EPERM'), chmod: refuse('EPERM') }));
    expect(await overwritten()).toEqual(['new']);
  });
});

describe('a saved file', () => {
  it('is not blocked by what a crashed process with the same id left', async () => {
    const path = join(temporaryDir(), 'file');
    writeFileSync(`${path}.${process.pid}.new`, '');
    await expect(saveFile(path, 'new')).resolves.toBeUndefined();
  });

  it('can go in the root of a drive, where mkdir fails with EPERM', async () => {
    const dir = temporaryDir();
    replace({ mkdir: refuse('EPERM') });
    await expect(saveFile(join(dir, 'file'), 'new')).resolves.toBeUndefined();
  });
});

describe('where files have no modes', () => {
  it("an authority's key is not written, so that another try can succeed", async () => {
    onOpen((_, isDirectory, path) => {
      if (!isDirectory) chmodSync(path, 0o777);
    });
    const dir = temporaryDir();
    await expect(Authority.create(dir, 'prod')).rejects.toThrow('umask=077');
    expect(readdirSync(dir)).toEqual([]);
  });
});

describe('a path on Windows', () => {
  const flags = { to: '/mnt/nfs/kv', namespace: undefined, rate: undefined };

  it('may follow ~ with a backslash', () => {
    onWindows();
    expect(parsePath('~\\kv', '/home/ana')).toBe(join('/home/ana', '\\kv'));
  });

  it("names a node's directory as the node does", () => {
    onWindows();
    expect(specOf('/var/backups/kv/', flags)).toMatchObject({
      dir: '/var/backups/kv',
      to: '/mnt/nfs/kv',
    });
    for (const local of ['backups', 'C:/backups'])
      expect(() => specOf(local, flags)).toThrow('is not an absolute path on the nodes');
  });
});
