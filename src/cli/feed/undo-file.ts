import { access, constants, open, rm, stat, statfs, type FileHandle } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { badUsage } from '../../core/errors.js';
import { stateDir } from '../../host/dev-state.js';
import { makePrivateDirectory, trySyncDirectory } from '../../host/directories.js';
import { unlessMissing } from '../../host/file-errors.js';
import { errorCode } from '../../stdx/as-error.js';
import type { Variables } from '../../stdx/variables.js';
import { exportWriter } from '../data/export.js';
import { fileError } from '../data/file-errors.js';
import { candidatePaths } from '../data/numbered-paths.js';
import type { KeyRecord } from '../data/records.js';

const ADVICE = 'choose another place with --undo-file, or go without one with --no-undo-file';

/** What a default file leaves free on its disk, where the mirror may have to save its cursor. */
const CURSOR_ROOM_BYTES = 64 * 1024;

interface UndoOptions {
  /** The file that the user has named. It has no fallback. */
  readonly path: string | undefined;
  /** The name of the file otherwise. */
  readonly name: string;
  /** The namespace that the values come from. */
  readonly namespace: string;
  readonly cursorPath: string | undefined;
  readonly env: Variables;
  /** `full` is the file that took no more records, if this one continues it. */
  readonly onCreated: (path: string, full: string | undefined) => Promise<void>;
}

interface OpenFile {
  readonly path: string;
  readonly handle: FileHandle;
  sizeBytes: number;
}

/**
 * Keeps the values that a mirror overwrites or deletes, as records that `kv import` reads. The first
 * of them creates the file, under a name that nothing else has. If a default place fills up, the
 * records go on in the next one.
 */
export class UndoFile {
  readonly #options: UndoOptions;
  readonly #waiting: KeyRecord[] = [];
  /** The places that have not been tried yet. */
  readonly #places: (() => Promise<string>)[];
  readonly #paths: string[] = [];
  #file: OpenFile | undefined;
  #records = 0;
  #flushed = Promise.resolve();
  #isClosed = false;

  /** Checks a named file now, because its first value may be hours away. @throws KvError */
  static async prepare(options: UndoOptions): Promise<UndoFile> {
    const { path, cursorPath } = options;
    if (path === undefined) return new UndoFile(options);
    if (cursorPath !== undefined && resolve(path) === resolve(cursorPath))
      throw badUsage('--undo-file names the cursor file: choose another');
    const old = await access(dirname(path), constants.W_OK)
      .then(() => unlessMissing(stat(path)))
      .catch((cause: unknown) => {
        throw fileError(`write ${path}`, cause, ADVICE);
      });
    if (old?.isFile() === false) throw badUsage(`${path} is not a regular file: ${ADVICE}`);
    return new UndoFile(options);
  }

  private constructor(options: UndoOptions) {
    this.#options = options;
    this.#places = placesOf(options);
  }

  /** What is on the disk. Undefined until a record is. */
  get saved() {
    const [file] = this.#paths;
    return file === undefined ? undefined : { file, files: [...this.#paths], keys: this.#records };
  }

  /**
   * Resolves once the record is synced. Records that wait together share a sync. After a failure,
   * every call fails. @throws KvError KV_IO_FAILED
   */
  save(record: KeyRecord): Promise<void> {
    if (this.#isClosed) return Promise.reject(fileError('write the undo file', 'it is closed'));
    if (this.#waiting.push(record) === 1)
      this.#flushed = this.#flushed.then(() => this.#flush(this.#waiting.splice(0)));
    return this.#flushed;
  }

  /** Waits for the saves in progress. Their callers get their errors. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled([this.#flushed]);
    await this.#file?.handle.close();
  }

  async #flush(records: readonly KeyRecord[]): Promise<void> {
    const file = this.#file;
    const failures: unknown[] = [];
    if (file !== undefined) {
      try {
        await this.#append(file, records);
        return;
      } catch (error) {
        failures.push(error);
      }
      this.#file = undefined;
      // Half a line would make an import of the file report an error.
      await file.handle
        .truncate(file.sizeBytes)
        .finally(() => file.handle.close())
        .catch((error: unknown) => failures.push(error));
    }
    await this.#begin(records, failures);
  }

  /** Takes the next place that stores the records, which a full disk does not. */
  async #begin(records: readonly KeyRecord[], failures: unknown[]): Promise<void> {
    for (let place; (place = this.#places.shift()) !== undefined;) {
      this.#file = await this.#create(place, records).catch(
        (error: unknown) => void failures.push(error),
      );
      if (this.#file === undefined) continue;
      this.#paths.push(this.#file.path);
      await this.#options.onCreated(this.#file.path, this.#paths.at(-2));
      return;
    }
    const file = this.#paths.at(-1) ?? this.#options.path ?? 'an undo file';
    throw fileError(`write ${file}`, failures[0], ADVICE);
  }

  async #create(place: () => Promise<string>, records: readonly KeyRecord[]) {
    for (const [, path] of candidatePaths(await place())) {
      const handle = await open(path, 'wx', 0o600).catch((error: unknown) => {
        if (errorCode(error) !== 'EEXIST') throw error;
      });
      if (handle === undefined) continue;
      try {
        await trySyncDirectory(dirname(path));
        const file = { path, handle, sizeBytes: 0 };
        await this.#append(file, records);
        return file;
      } catch (error) {
        await handle.close().finally(() => rm(path, { force: true }));
        throw error;
      }
    }
    throw new Error('it and its numbered successors all exist');
  }

  /** Encodes one record at a time, because an escaped value can have six times its size. */
  async #append(file: OpenFile, records: readonly KeyRecord[]): Promise<void> {
    const { path, cursorPath, namespace } = this.#options;
    let bytes = 0;
    for (const record of records) {
      const line = Buffer.from(exportWriter('jsonl', namespace).records([record], false));
      await file.handle.appendFile(line);
      bytes += line.length;
    }
    await file.handle.datasync();
    if (path === undefined && cursorPath !== undefined) await requireCursorRoom(file.path);
    file.sizeBytes += bytes;
    this.#records += records.length;
  }
}

/** Each place is looked up only if it is needed, because a process may have no home. */
function placesOf({ path, name, cursorPath, env }: UndoOptions): (() => Promise<string>)[] {
  if (path !== undefined) return [async () => resolve(path)];
  const inState = async (): Promise<string> => {
    await makePrivateDirectory(stateDir(env), trySyncDirectory);
    return join(stateDir(env), name);
  };
  const places = [async () => resolve(name), inState];
  if (cursorPath !== undefined) places.push(async () => resolve(dirname(cursorPath), name));
  return places;
}

async function requireCursorRoom(path: string): Promise<void> {
  const { blocks, bavail, bsize } = await statfs(path);
  // Some network file systems report no size.
  if (blocks > 0 && bavail * bsize < CURSOR_ROOM_BYTES) throw new Error('the disk is almost full');
}
