import { fdatasync, read, readSync, write } from 'node:fs';
import { open, readdir, stat, unlink, type FileHandle } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { KvError } from '../../../core/errors.js';
import type { LogFile, LogFolder } from '../../../env/storage.js';
import { StoreDamage } from '../../../env/store-damage.js';
import { withDescriptor, withRoom } from '../../../host/descriptors.js';
import { makePrivateDirectory, syncDirectory } from '../../../host/directories.js';
import { lackedRoom, withLimitAdvice } from '../../../host/full-disk.js';
import { OpenFiles, WRITES_ARE_SYNCED } from '../../../host/open-files.js';
import { beginIo, trackIo } from '../../../host/pending-io.js';
import { errorCode, errorMessage } from '../../../stdx/as-error.js';
import type { Eventually } from '../../../stdx/eventually.js';
import { InlineReads } from './inline-reads.js';

/** Longer reads are background work or large values, and always use the thread pool. */
const INLINE_BYTES = 64 * 1024;

/** How often a write checks that its file still exists. */
const STAT_MS = 1_000;

const syncData = promisify(fdatasync);
const writeAt = promisify(write);

/** A log folder on the file system. */
export class FileLogFolder implements LogFolder {
  readonly #path: string;
  readonly #closed: () => void;
  readonly #files: OpenFiles;
  readonly #inline = new InlineReads();
  readonly #removed = new SpaceRelease();
  /**
   * The first failure. After a failed sync the state on disk is unknown, so all later changes are
   * rejected.
   */
  #failed: KvError | undefined;
  #open = true;
  #changing = 0;
  #nextStatMs = 0;
  #idle: PromiseWithResolvers<void> | undefined;

  private constructor(path: string, closed: () => void, readFiles: number) {
    this.#path = path;
    this.#closed = closed;
    this.#files = new OpenFiles(path, readFiles);
  }

  /**
   * Opens a folder, creating it if necessary. Calls `closed` when the folder closes or fails to
   * open. At most `readFiles` files stay open for reading.
   * @throws KvError KV_STORE_FAILED
   */
  static async open(path: string, closed: () => void, readFiles: number): Promise<FileLogFolder> {
    try {
      await makePrivateDirectory(path);
      // A previous process may have been killed before it synced the directory entries.
      await syncDirectory(path);
      await syncDirectory(dirname(path));
    } catch (error) {
      closed();
      throw failure(`The log folder ${path} cannot be opened`, error);
    }
    return new FileLogFolder(path, closed, readFiles);
  }

  async list(): Promise<readonly LogFile[]> {
    this.#requireOpen();
    try {
      const entries = await withDescriptor('change', () =>
        readdir(this.#path, { withFileTypes: true }),
      );
      const names = entries.filter((entry) => entry.isFile()).map(({ name }) => name);
      return await Promise.all(
        names.sort().map(async (name) => {
          const { size: bytes } = await stat(join(this.#path, name));
          return { name, bytes };
        }),
      );
    } catch (error) {
      throw failure(`The log folder ${this.#path} cannot be listed`, error);
    }
  }

  create(name: string, content: Uint8Array): Promise<void> {
    return this.#change('create', name, async () => {
      const file = await openToChange(join(this.#path, name), 'wx');
      try {
        for (let at = 0; at < content.length;)
          at += await trackIo(writeSome(file.fd, content.subarray(at), at));
        await trackIo(file.sync());
      } finally {
        await file.close();
      }
      await withDescriptor('change', () => syncDirectory(this.#path));
    });
  }

  /** Bypasses `#change`, whose extra promises would delay every client write. */
  async write(name: string, position: number, content: Uint8Array): Promise<void> {
    this.#beginChange();
    const file = this.#files.take(name, 'write');
    const io = beginIo();
    try {
      const descriptor = file.opened ?? (await file.descriptor);
      for (let written = 0; written < content.length;)
        written += await writeSome(descriptor, content.subarray(written), position + written);
      if (!WRITES_ARE_SYNCED) await syncData(descriptor);
      if (performance.now() >= this.#nextStatMs) await this.#requireFile(name);
    } catch (error) {
      throw this.#fail(`write ${name}`, error);
    } finally {
      io.end();
      this.#files.release(file, 'write');
      this.#endChange();
    }
  }

  /** Fails if the file was deleted. Writes to it would succeed, and vanish when it closes. */
  async #requireFile(name: string): Promise<void> {
    this.#nextStatMs = performance.now() + STAT_MS;
    await stat(join(this.#path, name));
  }

  read(name: string, position: number, length: number): Eventually<Uint8Array> {
    // Unpooled, so that one value does not pin the memory of others. Also skips zero-filling.
    const content = new Uint8Array(Buffer.allocUnsafeSlow(length).buffer);
    const found = this.readInto(name, position, content);
    if (typeof found === 'number') return content;
    return found.then((bytes) => (bytes === length ? content : content.slice(0, bytes)));
  }

  readInto(name: string, position: number, content: Uint8Array): Eventually<number> {
    const { length } = content;
    if (length > INLINE_BYTES || !this.#open) return this.#readInPool(name, position, content);
    if (this.#readInline(name, position, content)) return length;
    return this.#inline.pooled(() => this.#readInPool(name, position, content));
  }

  #readInline(name: string, position: number, content: Uint8Array): boolean {
    const descriptor = this.#files.peek(name);
    if (descriptor === undefined || !this.#inline.begin()) return false;
    try {
      return readSync(descriptor, content, 0, content.length, position) === content.length;
    } catch {
      // The caller reads again in the thread pool, and reports the error from there.
      return false;
    } finally {
      this.#inline.end();
    }
  }

  async #readInPool(name: string, position: number, content: Uint8Array): Promise<number> {
    this.#requireOpen();
    const file = this.#files.take(name, 'read');
    const io = beginIo();
    try {
      const descriptor = file.opened ?? (await file.descriptor);
      for (let found = 0; found < content.length;) {
        const some = await readSome(descriptor, content.subarray(found), position + found);
        if (some === 0) return found;
        found += some;
      }
      return content.length;
    } catch (error) {
      const what = `${join(this.#path, name)} cannot be read`;
      throw isDamage(error)
        ? new StoreDamage(`${what}: ${errorMessage(error)}`, error)
        : failure(what, error);
    } finally {
      io.end();
      this.#files.release(file, 'read');
    }
  }

  async isLinked(name: string): Promise<boolean> {
    const path = join(this.#path, name);
    try {
      return (await stat(path)).nlink > 1;
    } catch (error) {
      if (isDamage(error)) return false;
      throw failure(`${path} cannot be examined`, error);
    }
  }

  cut(name: string, bytes: number): Promise<void> {
    return this.#change('shorten', name, async () => {
      const file = await openToChange(join(this.#path, name), 'r+');
      try {
        await trackIo(file.truncate(bytes).then(() => file.sync()));
      } finally {
        await file.close();
      }
    });
  }

  remove(name: string): Promise<void> {
    return this.#change('remove', name, async () => {
      const path = join(this.#path, name);
      const file = await openToChange(path, 'r+');
      // Let reads that have already started open the file before it is unlinked.
      await this.#files.opened(name);
      await trackIo(unlink(path)).finally(() => {
        void this.#removed.add(file, this.#files.forget(name));
      });
      await withDescriptor('change', () => syncDirectory(this.#path));
    });
  }

  async close(): Promise<void> {
    if (!this.#open) return;
    this.#open = false;
    if (this.#changing > 0) await (this.#idle = Promise.withResolvers()).promise;
    await this.#files.close();
    await this.#removed.close();
    this.#closed();
  }

  async #change(what: string, name: string, change: () => Promise<void>): Promise<void> {
    this.#beginChange();
    try {
      await change();
    } catch (error) {
      throw this.#fail(`${what} ${name}`, error);
    } finally {
      this.#endChange();
    }
  }

  #beginChange(): void {
    this.#requireOpen();
    if (this.#failed !== undefined) throw this.#failed;
    this.#changing += 1;
  }

  #endChange(): void {
    if (--this.#changing === 0) this.#idle?.resolve();
  }

  #fail(what: string, cause: unknown): KvError {
    return (this.#failed ??= failure(`The log folder ${this.#path} cannot ${what}`, cause));
  }

  #requireOpen(): void {
    if (!this.#open)
      throw new KvError('KV_STORE_FAILED', `The log folder ${this.#path} is closed.`);
  }
}

function openToChange(path: string, flags: string): Promise<FileHandle> {
  return withDescriptor('change', () => open(path, flags));
}

/** Writes at a position and returns the byte count, which may be short. On a full disk it waits for room. */
function writeSome(descriptor: number, content: Uint8Array, position: number): Promise<number> {
  return new Promise((resolve, reject) => {
    write(descriptor, content, 0, content.length, position, (error, bytes) => {
      if (error === null) resolve(bytes);
      else if (lackedRoom(error) === undefined) reject(error);
      else resolve(writeWithRoom(descriptor, content, position));
    });
  });
}

async function writeWithRoom(
  descriptor: number,
  content: Uint8Array,
  position: number,
): Promise<number> {
  const written = await withRoom(() => writeAt(descriptor, content, 0, content.length, position));
  return written.bytesWritten;
}

/** Reads at a position and returns the byte count, which may be short and is 0 at end of file. */
function readSome(descriptor: number, content: Uint8Array, position: number): Promise<number> {
  return new Promise((resolve, reject) => {
    read(descriptor, content, 0, content.length, position, (error, bytes) => {
      if (error === null) resolve(bytes);
      else reject(error);
    });
  });
}

/**
 * True for a missing file or an unreadable block, but not for descriptor limits or permission
 * errors.
 */
function isDamage(error: unknown): boolean {
  const code = errorCode(error);
  return code === 'ENOENT' || code === 'EIO';
}

function failure(what: string, cause: unknown): KvError {
  const message = withLimitAdvice(`${what}: ${errorMessage(cause)}`, cause);
  return new KvError('KV_STORE_FAILED', message, { cause });
}

/**
 * Freeing a 256 MiB file in one call stalls other syncs for 140 ms. Steps of this size cause no
 * noticeable delay.
 */
const STEP_BYTES = 16 * 1024 * 1024;
const PAUSE_MS = 20;

/** Frees the space of unlinked files gradually, one file at a time. */
export class SpaceRelease {
  #last: Promise<void> = Promise.resolve();
  #closing = false;

  /**
   * Takes ownership of a file and resolves once it is freed and closed. `unread` resolves when its
   * readers have finished.
   */
  add(file: FileHandle, unread: Promise<void>): Promise<void> {
    this.#last = Promise.all([this.#last, unread])
      .then(() => this.#shorten(file))
      // Closing the file, or process exit, frees the rest.
      .catch(() => undefined)
      .then(() => file.close())
      .catch(() => undefined);
    return this.#last;
  }

  /** Frees all remaining space immediately. */
  async close(): Promise<void> {
    this.#closing = true;
    await this.#last;
  }

  async #shorten(file: FileHandle): Promise<void> {
    const { nlink, size } = await file.stat();
    // A backup may hold a hard link to the file.
    if (nlink > 0) return;
    for (let left = size - STEP_BYTES; left > 0 && !this.#closing; left -= STEP_BYTES) {
      await file.truncate(left);
      await sleep(PAUSE_MS);
    }
  }
}
