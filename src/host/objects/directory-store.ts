import { opendir, rm, stat, unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { KvError } from '../../core/errors.js';
import { UncachedFile } from '../backup/uncached-file.js';
import { makeDirectory, syncDirectory } from '../directories.js';
import { writeViaDraft } from '../draft-file.js';
import { fileFailure, unlessMissing } from '../file-errors.js';
import type { Content, ObjectEntry, ObjectStore, ReadOptions, Removed } from './object-store.js';

export const CHUNK_BYTES = 512 * 1024;
/** Syncing a whole segment at once would stall the store's syncs on a shared disk. */
export const SYNC_BYTES = 16 * CHUNK_BYTES;
const PAGE_ENTRIES = 2048;

/** Objects as private files. */
export class DirectoryStore implements ObjectStore {
  readonly #root: string;
  readonly #draftOf: (path: string) => string;

  /** @param draftOf names a file until it is whole */
  constructor(root: string, draftOf = (path: string): string => `${path}.new`) {
    this.#root = root;
    this.#draftOf = draftOf;
  }

  locate(name: string): string {
    return join(this.#root, name);
  }

  async *list(folder: string): AsyncGenerator<readonly ObjectEntry[], void, undefined> {
    const page: ObjectEntry[] = [];
    try {
      const dir = await unlessMissing(opendir(this.locate(folder), { bufferSize: PAGE_ENTRIES }));
      for await (const entry of dir ?? [])
        if (page.push({ name: entry.name, isFolder: !entry.isFile() }) === PAGE_ENTRIES)
          yield page.splice(0);
    } catch (error) {
      this.#failing('read', folder)(error);
    }
    yield page;
  }

  async read<T>(
    name: string,
    use: (content: Content) => Promise<T>,
    { maxBytes = Infinity, isUncached = false }: ReadOptions = {},
  ): Promise<T | undefined> {
    const path = this.locate(name);
    const fail = this.#failing('read', name);
    const found = await unlessMissing(stat(path)).catch(fail);
    // Opening a pipe would block.
    if (found?.isFile() === false) throw new KvError('KV_BACKUP_DAMAGED', `${path} is not a file`);
    const file = await unlessMissing(UncachedFile.open(path, isUncached)).catch(fail);
    if (file === undefined) return undefined;
    try {
      const bytes = await file.size().catch(fail);
      return await use({ bytes, chunks: chunksOf(file, Math.min(bytes, maxBytes), fail) });
    } finally {
      await file.close().catch(fail);
    }
  }

  async write(name: string, { bytes, chunks }: Content, signal?: AbortSignal): Promise<void> {
    const path = this.locate(name);
    const draft = this.#draftOf(path);
    try {
      await makeDirectory(dirname(path));
      await rm(draft, { force: true });
      await writeViaDraft(path, { draft, mode: 0o600, sync: 'always' }, async (file) => {
        let at = 0;
        for await (const chunk of chunks) {
          signal?.throwIfAborted();
          await file.writeFile(chunk);
          at += chunk.length;
          if (at % SYNC_BYTES < chunk.length) await file.datasync();
        }
        signal?.throwIfAborted();
        if (at !== bytes) this.#failing('write', name)(`it got ${at} of its ${bytes} bytes`);
      });
      await syncDirectory(dirname(path));
    } catch (error) {
      throw error instanceof Error && 'syscall' in error
        ? fileFailure(`write ${path}`, error)
        : error;
    }
  }

  async remove(names: readonly string[]): Promise<Removed> {
    for (const name of names)
      await unlessMissing(unlink(this.locate(name))).catch(this.#failing('delete', name));
    return { keepsVersions: false };
  }

  #failing(action: string, name: string): (cause: unknown) => never {
    return (cause) => {
      throw fileFailure(`${action} ${this.locate(name)}`, cause);
    };
  }
}

async function* chunksOf(
  file: UncachedFile,
  bytes: number,
  fail: (cause: unknown) => never,
): AsyncGenerator<Uint8Array, void, undefined> {
  for (let at = 0; at < bytes;) {
    const chunk = await file.borrow(at, Math.min(CHUNK_BYTES, bytes - at)).catch(fail);
    if (chunk.length === 0) fail('the file is truncated');
    at += chunk.length;
    yield chunk;
  }
}
