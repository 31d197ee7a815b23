import { readdir, realpath } from 'node:fs/promises';
import { basename, dirname, join, relative, sep } from 'node:path';
import { unlessMissing } from '../../../host/file-errors.js';

/** The node may empty these folders of its data directory. */
const STORE_FOLDER = /^(LOCK|meta|(log|shard)-\d+)$/;

/**
 * Whether a path leads into a folder of the node's store, even one that does not exist yet. The
 * path, the data directory and the store's folders may all be symbolic links.
 */
export async function isInsideStore(path: string, dataDir: string): Promise<boolean> {
  const real = await withoutLinks(path);
  const firstStep = async (from: string): Promise<string> =>
    relative(await withoutLinks(from), real).split(sep)[0]!;
  if (STORE_FOLDER.test(await firstStep(dataDir))) return true;
  for (const name of (await unlessMissing(readdir(dataDir))) ?? [])
    if (STORE_FOLDER.test(name) && (await firstStep(join(dataDir, name))) !== '..') return true;
  return false;
}

/** Resolves the links in the part of a path that exists. */
async function withoutLinks(path: string): Promise<string> {
  const real = await unlessMissing(realpath(path));
  if (real !== undefined || dirname(path) === path) return real ?? path;
  return join(await withoutLinks(dirname(path)), basename(path));
}
