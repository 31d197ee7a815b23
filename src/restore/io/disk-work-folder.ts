import { createHash, randomUUID } from 'node:crypto';
import {
  lstat,
  mkdir,
  open,
  readdir,
  readFile,
  rename,
  rm,
  unlink,
  writeFile,
  type FileHandle,
} from 'node:fs/promises';
import { join } from 'node:path';
import type { Share } from '../../core/backup/snapshot.js';
import { KvError } from '../../core/errors.js';
import { PRIVATE_FILE, PRIVATE_FOLDER } from '../../host/backup/layout.js';
import { fileFailure, unlessMissing } from '../../host/file-errors.js';
import { assert } from '../../stdx/assert.js';
import type { KeptFile, NewFile, ScratchFile, WorkFolder } from '../work-folder.js';
import { readExactly } from './read-exactly.js';

/** The options that all processes of a restore must agree on, as lines such as `backup ID`. */
type Options = readonly string[];

const OPTIONS_FILE = 'options';
const LEFT = 'left-';

/** The folder in `--temp-dir` that holds the progress of one restore. */
export class DiskWorkFolder implements WorkFolder {
  readonly #tempDir: string;
  readonly #share: Share;
  readonly #open = new Set<FileHandle>();
  #path: string | undefined;

  constructor(tempDir: string, share: Share) {
    this.#tempDir = tempDir;
    this.#share = share;
  }

  /**
   * Creates the folder, or joins the one that has the same options. Workers use one name whatever
   * their options, so that they notice a difference instead of waiting for each other.
   * @returns its path
   * @throws KvError KV_RESTORE_REFUSED, KV_IO_FAILED
   */
  async join(options: Options): Promise<string> {
    const text = options.join('\n');
    const hash = createHash('sha256').update(`${process.getuid?.()} ${text}`).digest('hex');
    const name = this.#share.workers > 1 ? 'workers' : hash.slice(0, 16);
    const path = join(this.#tempDir, `kv-restore-${name}`);
    const held = (await this.#claim(path, text).catch(this.#fail)).split('\n');
    const at = options.findIndex((line, index) => line !== held[index]);
    if (at >= 0)
      throw new KvError(
        'KV_RESTORE_REFUSED',
        `${path} belongs to a restore with ${held[at] ?? 'other options'}, not ${options[at]}: give all workers the same options, or delete it if that restore has ended`,
      );
    return (this.#path = path);
  }

  /** Creates a file without a name, so that a killed process does not leave it behind. */
  readonly scratch = async (): Promise<ScratchFile> => {
    const path = this.#pathOf(randomUUID());
    const file = await this.#track(open(path, 'ax+', PRIVATE_FILE));
    await unlink(path).catch(this.#fail);
    return { append: (bytes) => file.appendFile(bytes).catch(this.#fail), ...this.#reader(file) };
  };

  async create(name: string): Promise<NewFile> {
    const draft = this.#pathOf(`${name}.${randomUUID()}`);
    const file = await this.#track(open(draft, 'ax', PRIVATE_FILE));
    return {
      append: (bytes) => file.appendFile(bytes).catch(this.#fail),
      commit: async () => {
        await file.datasync().catch(this.#fail);
        await this.#reader(file).close();
        await rename(draft, this.#pathOf(name)).catch(this.#fail);
      },
    };
  }

  async open(name: string): Promise<KeptFile | undefined> {
    const file = await unlessMissing(open(this.#pathOf(name), 'r')).catch(this.#fail);
    if (file === undefined) {
      // If the folder is gone, no worker will write the file.
      await lstat(this.#pathOf(OPTIONS_FILE)).catch(this.#fail);
      return undefined;
    }
    this.#open.add(file);
    return { sizeBytes: (await file.stat().catch(this.#fail)).size, ...this.#reader(file) };
  }

  async remove(name: string): Promise<void> {
    await rm(this.#pathOf(name), { force: true }).catch(this.#fail);
  }

  /** Notes that this worker needs the folder no more. The last one deletes it. */
  async leave(): Promise<void> {
    if (this.#path === undefined) return;
    await writeFile(this.#pathOf(`${LEFT}${this.#share.worker}`), '').catch(this.#fail);
    const names = (await unlessMissing(readdir(this.#path)).catch(this.#fail)) ?? [];
    const left = names.filter((name) => name.startsWith(LEFT));
    if (left.length === this.#share.workers) await this.delete();
  }

  /** Renames the folder first, so that no run can find only some of its files. */
  async delete(): Promise<void> {
    await this.close();
    if (this.#path === undefined) return;
    const deleted = `${this.#path}.${randomUUID()}`;
    await unlessMissing(rename(this.#path, deleted)).catch(this.#fail);
    await rm(deleted, { recursive: true, force: true, maxRetries: 3 }).catch(this.#fail);
  }

  async close(): Promise<void> {
    await Promise.all([...this.#open].map((file) => this.#reader(file).close()));
  }

  /** Returns the options in the folder. A rename creates it with them, and only once. */
  async #claim(path: string, options: string): Promise<string> {
    const draft = `${path}.${randomUUID()}`;
    await mkdir(draft, PRIVATE_FOLDER);
    try {
      const { uid } = await lstat(draft);
      await writeFile(join(draft, OPTIONS_FILE), options, { mode: PRIVATE_FILE, flush: true });
      await rename(draft, path).catch(async (error: unknown) => {
        if ((await unlessMissing(lstat(path))) === undefined) throw error;
      });
      // The name is predictable, and the files decide what is restored.
      const found = await lstat(path);
      if (!found.isDirectory() || found.uid !== uid)
        throw new Error(`${path} is not a folder of this user`);
      return await readFile(join(path, OPTIONS_FILE), 'utf8');
    } finally {
      await rm(draft, { recursive: true, force: true });
    }
  }

  async #track(opening: Promise<FileHandle>): Promise<FileHandle> {
    const file = await opening.catch(this.#fail);
    this.#open.add(file);
    return file;
  }

  #reader(file: FileHandle): Omit<KeptFile, 'sizeBytes'> {
    return {
      read: (position, length) => readExactly(file.fd, position, length).catch(this.#fail),
      close: async () => {
        if (this.#open.delete(file)) await file.close().catch(this.#fail);
      },
    };
  }

  #pathOf(name: string): string {
    assert(this.#path !== undefined, 'the folder is joined first');
    return join(this.#path, name);
  }

  readonly #fail = (cause: unknown): never => {
    const { message } = fileFailure(`use a temporary file in ${this.#tempDir}`, cause);
    throw new KvError('KV_IO_FAILED', `${message}; choose another directory with --temp-dir`, {
      cause,
    });
  };
}
