import { constants, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { FileLogFolder } from '../../../src/store/io/files/file-log-folder.js';

declare const WebAssembly: { Memory: new (size: { initial: number }) => { buffer: ArrayBuffer } };

const VALUES = 512;
const VALUE_BYTES = 10 * 1024;
/** One Wasm page. */
const APART_BYTES = 64 * 1024;

/** Leaves the file out of the page cache, if the file system has direct I/O. */
async function writeUncached(path: string): Promise<void> {
  const aligned = new Uint8Array(new WebAssembly.Memory({ initial: VALUES }).buffer).fill(7);
  const flag = constants.O_WRONLY | constants.O_CREAT | constants.O_DIRECT;
  await writeFile(path, aligned, { flag }).catch(() => writeFile(path, aligned));
}

it('values are read in the thread pool while they are cold, and inline once cached', async () => {
  const path = await mkdtemp(join(tmpdir(), 'kv-cold-'));
  const folder = await FileLogFolder.open(path, () => undefined, 4);
  onTestFinished(async () => {
    await folder.close();
    await rm(path, { recursive: true });
  });
  await writeUncached(join(path, 'values'));

  let blocking = 0;
  for (let at = VALUES - 1; at >= 0; at--) {
    const { fsRead } = process.resourceUsage();
    const value = folder.read('values', at * APART_BYTES, VALUE_BYTES);
    if (!(value instanceof Promise) && process.resourceUsage().fsRead > fsRead) blocking += 1;
    expect(await value).toHaveLength(VALUE_BYTES);
  }
  if (process.platform === 'linux') expect(blocking).toBeLessThanOrEqual(2);

  let value = folder.read('values', 0, VALUE_BYTES);
  for (; value instanceof Promise; value = folder.read('values', 0, VALUE_BYTES)) await value;
  expect(value[0]).toBe(7);
});
