import { cpSync, mkdirSync, mkdtempSync, renameSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { directoryBirth } from '../../../src/node/io/directory-birth.js';

/** Changes a directory, as a start does, until the file system's coarse clock shows it. */
function use(dir: string): void {
  const { ctimeNs } = statSync(dir, { bigint: true });
  while (statSync(dir, { bigint: true }).ctimeNs === ctimeNs) mkdtempSync(join(dir, 'file'));
}

it('the birth of a data directory survives its use and a rename, but not a copy', async () => {
  const root = mkdtempSync(join(tmpdir(), 'kv-birth-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const [first, renamed, copy] = [join(root, 'a'), join(root, 'b'), join(root, 'c')];
  mkdirSync(join(first, 'meta'), { recursive: true });
  use(first);
  const birth = await directoryBirth(first);
  use(join(first, 'meta'));
  renameSync(first, renamed);
  expect(await directoryBirth(renamed)).toBe(birth);
  cpSync(renamed, copy, { recursive: true, preserveTimestamps: true });
  use(copy);
  // A file system without birth times gives none for either.
  expect((await directoryBirth(copy)) === birth).toBe(birth === undefined);
});
