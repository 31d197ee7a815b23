import { open, readFile, rm, type FileHandle, statfs } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { KvError } from '../../../core/errors.js';
import {
  SHORTAGES,
  type DamageCut,
  type Disk,
  type LogFolder,
  type Shortage,
  type Storage,
  type StorageOptions,
  type TableCheck,
} from '../../../env/storage.js';
import { StoreDamage } from '../../../env/store-damage.js';
import { awaitedShortage, requireDescriptors, withDescriptor } from '../../../host/descriptors.js';
import { makePrivateDirectory, syncDirectory, SyncUnsupported } from '../../../host/directories.js';
import { writeViaDraft } from '../../../host/draft-file.js';
import { fullDiskAdvice, lackedRoom } from '../../../host/full-disk.js';
import { earlierIo, trackIo } from '../../../host/pending-io.js';
import { lacksInodes, volumeOf } from '../../../host/volume.js';
import { errorCode, errorMessage } from '../../../stdx/as-error.js';
import { TaskQueue } from '../../../stdx/task-queue.js';
import { SHARD_FOLDER } from '../../format.js';
import { FileLogFolder } from '../files/file-log-folder.js';
import { planCut } from './cut-damage.js';
import { clearDamageNote } from './damage-note.js';
import { isHeadless } from './headless.js';
import { LevelStorage } from './level-storage.js';
import { checkTables, repairTables } from './tables/check-tables.js';
import { removeUnlistedTables } from './tables/unlisted-tables.js';

/** The folder of a separate, empty LevelDB that serves as the lock. */
const LOCK = 'LOCK';
const LOCK_HOLDER = 'holder';
const HOLDER = new TextEncoder().encode(`${process.pid}\n`);
const LOCK_OPTIONS: StorageOptions = {
  cacheBytes: 64 * 1024,
  writeBufferBytes: 64 * 1024,
  maxFileBytes: 1024 * 1024,
};

const OPEN_SEGMENTS = 1022;
/** With less free space, a start may need what an unfinished compaction has left. */
const STARTING_BYTES = 128 * 1024 * 1024;

/**
 * A data directory on the file system, used by one process at a time.
 *
 * LevelDB takes an operating system lock on `LOCK/LOCK`. The kernel releases it however the process
 * exits, so there are no stale locks and no process id checks. `LOCK/holder` only identifies the
 * holder for error messages.
 */
export class LevelDisk implements Disk {
  readonly #path: string;
  readonly #openSegments: number;
  #lock: LevelStorage | undefined;
  /** Stays open, so that a probe needs neither a descriptor nor an inode. */
  #holder: FileHandle | undefined;
  #lacksInodes = false;
  /** Open log folders. */
  readonly #logs = new Set<string>();
  /** Two replacements of one file would share a temporary file. */
  readonly #replacements = new TaskQueue();

  /** `openSegments` is the most files of a log folder that stay open for reading. */
  constructor(path: string, openSegments = OPEN_SEGMENTS) {
    this.#openSegments = openSegments;
    this.#path = resolve(path);
  }

  async lock(): Promise<void> {
    const folder = join(this.#path, LOCK);
    if (await lacksInodes(this.#path))
      throw new KvError(
        'KV_DATA_DIR_UNUSABLE',
        `${this.#path} cannot be used: ${SHORTAGES.inodes}`,
      );
    try {
      await makePrivateDirectory(this.#path);
      await makePrivateDirectory(folder);
      // A directory that already exists may have been copied to a system that cannot sync it.
      await syncDirectory(this.#path);
      await this.#takeLock(folder);
    } catch (error) {
      throw await this.#lockError(error);
    }
    await this.replaceFile(join(LOCK, LOCK_HOLDER), HOLDER);
    this.#holder = await withDescriptor('change', () => open(join(folder, LOCK_HOLDER), 'r+'));
  }

  /** Makes room on a full disk. LevelDB locks before it writes, so a lack of room shows that nobody has the lock. */
  async #takeLock(folder: string): Promise<void> {
    const makeRoom = (): Promise<void> => removeUnlistedTables(join(this.#path, SHARD_FOLDER));
    this.#lock = await LevelStorage.open(folder, LOCK_OPTIONS).catch(async (error: unknown) => {
      if (lackedRoom(error) === undefined) throw error;
      await makeRoom();
      return await LevelStorage.open(folder, LOCK_OPTIONS);
    });
    if (((await this.freeBytes()) ?? Infinity) < STARTING_BYTES) await makeRoom();
  }

  async unlock(): Promise<void> {
    const holder = this.#holder;
    this.#holder = undefined;
    await holder?.close();
    await this.#lock?.close();
    this.#lock = undefined;
  }

  async readFile(name: string): Promise<Uint8Array | undefined> {
    try {
      return new Uint8Array(await withDescriptor('change', () => readFile(join(this.#path, name))));
    } catch (error) {
      if (errorCode(error) === 'ENOENT') return undefined;
      throw unusable(`${join(this.#path, name)} cannot be read`, error);
    }
  }

  async replaceFile(name: string, content: Uint8Array): Promise<void> {
    const path = join(this.#path, name);
    try {
      await this.#replacements.run(() => withDescriptor('change', () => replace(path, content)));
    } catch (cause) {
      const advice = fullDiskAdvice(cause);
      const message = `${path} cannot be replaced: ${errorMessage(cause)}`;
      throw new KvError('KV_STORE_FAILED', advice ? `${message}. ${advice}` : message, { cause });
    }
  }

  async openStorage(folder: string, options: StorageOptions): Promise<Storage> {
    const path = join(this.#path, folder);
    if (await isHeadless(path, options.mustExist))
      throw new StoreDamage(`The store in ${path} cannot be opened: its CURRENT file is missing`);
    // LevelDB would create the folder for everyone to read. Its name is synced below.
    await makePrivateDirectory(path, async () => undefined).catch((cause: unknown) => {
      const message = `The store in ${path} cannot be created: ${errorMessage(cause)}`;
      const advice = fullDiskAdvice(cause);
      throw new KvError('KV_STORE_FAILED', advice ? `${message}. ${advice}` : message, { cause });
    });
    const storage = await LevelStorage.open(path, options);
    // Make the store's existence durable before anything depends on it.
    await syncDirectory(path);
    await syncDirectory(this.#path);
    return storage;
  }

  async salvageStorage(folder: string): Promise<void> {
    const path = join(this.#path, folder);
    try {
      // LevelDB's repair reads damaged blocks unchecked, which can abort the process.
      await repairTables(path);
      await ClassicLevel.repair(path);
      await clearDamageNote(path);
    } catch (cause) {
      const message = `The store in ${path} cannot be repaired: ${errorMessage(cause)}`;
      throw new KvError('KV_STORE_FAILED', message, { cause });
    }
  }

  planCut(folder: string): Promise<DamageCut | undefined> {
    return planCut(join(this.#path, folder));
  }

  checkTables(folder: string, after?: string): AsyncIterable<TableCheck> {
    return checkTables(join(this.#path, folder), after);
  }

  async openLog(folder: string): Promise<LogFolder> {
    if (this.#logs.has(folder))
      throw new KvError('KV_DATA_DIR_LOCKED', `${join(this.#path, folder)} is already open`);
    this.#logs.add(folder);
    const closed = (): void => void this.#logs.delete(folder);
    return await FileLogFolder.open(join(this.#path, folder), closed, this.#openSegments);
  }

  async clearStorage(folder: string): Promise<void> {
    const path = join(this.#path, folder);
    try {
      await rm(path, { recursive: true, force: true });
      await syncDirectory(this.#path);
    } catch (cause) {
      const message = `The store in ${path} cannot be deleted: ${errorMessage(cause)}`;
      throw new KvError('KV_STORE_FAILED', message, { cause });
    }
  }

  async probe(): Promise<void> {
    const opened = withDescriptor('change', async () => requireDescriptors(1));
    await Promise.all([opened, trackIo(this.#rewriteHolder()), earlierIo()]);
  }

  async #rewriteHolder(): Promise<void> {
    try {
      await this.#holder?.write(HOLDER, 0, HOLDER.length, 0);
      await this.#holder?.datasync();
    } catch (error) {
      // A full copy-on-write file system has responded, and the disk reserve reports it.
      if (fullDiskAdvice(error) === undefined) throw error;
    }
  }

  shortage(): Shortage | undefined {
    const awaited = awaitedShortage();
    // The system has one error for a lack of space and of inodes.
    return this.#lacksInodes && (awaited ?? 'space') === 'space' ? 'inodes' : awaited;
  }

  async freeBytes(): Promise<number | undefined> {
    const counts = statfs(this.#path);
    this.#lacksInodes = await lacksInodes(this.#path, counts);
    try {
      const { totalBytes, freeBytes } = await volumeOf(this.#path, counts);
      return totalBytes === 0 ? undefined : freeBytes;
    } catch {
      // Some file systems do not report free space. The caller shows it as unknown.
      return undefined;
    }
  }

  async #lockError(error: unknown): Promise<KvError> {
    if (!(error instanceof KvError) || error.code !== 'KV_DATA_DIR_LOCKED')
      return unusable(`The data directory ${this.#path} cannot be used`, error);
    // The holder is optional detail. Report the lock even if this file is unreadable.
    const holder = await this.readFile(join(LOCK, LOCK_HOLDER)).catch(() => undefined);
    const pid = holder === undefined ? '' : new TextDecoder().decode(holder).trim();
    const who = /^\d+$/.test(pid) ? `process ${pid}` : 'another process';
    const message = `The data directory ${this.#path} is in use by ${who}: stop it, or give this node its own --data-dir.`;
    return new KvError('KV_DATA_DIR_LOCKED', message, { cause: error.cause });
  }
}

async function replace(path: string, content: Uint8Array): Promise<void> {
  await writeViaDraft(path, { sync: 'always' }, (file) => file.writeFile(content));
  // The rename survives a power failure only once the directory is synced.
  await syncDirectory(dirname(path));
}

function unusable(what: string, error: unknown): KvError {
  const cause = error instanceof KvError ? (error.cause ?? error) : error;
  const wanted =
    cause instanceof SyncUnsupported
      ? 'a local file system on Linux or macOS'
      : 'a writable directory';
  const advice = fullDiskAdvice(cause) ?? `Set --data-dir to ${wanted}.`;
  const message = `${what}: ${errorMessage(cause)}. ${advice}`;
  return new KvError('KV_DATA_DIR_UNUSABLE', message, { cause });
}
