import { createHash, type Hash } from 'node:crypto';
import { createReadStream, type Stats } from 'node:fs';
import { open, rm, stat, truncate, type FileHandle } from 'node:fs/promises';
import { unlessMissing } from '../../host/file-errors.js';
import { fileError } from './file-errors.js';
import { candidatePaths, numberedPath } from './numbered-paths.js';

/** The part of a file of rejected rows that a checkpoint covers. */
export interface RejectedState {
  readonly rejectedBytes: number;
  readonly rejectedSha256?: string;
  readonly rejectedNumber?: number;
}

export interface RejectedOptions {
  readonly rejectedPath: string;
  readonly rejectedHeader: string;
  readonly isInput: (file: Stats) => boolean;
  readonly warn: (text: string) => Promise<void>;
}

/**
 * Writes the rejected rows. It replaces only a file that an import wrote and that has not changed
 * since; otherwise it takes the next number.
 *
 * The file must stay plain CSV or JSON, so the proof is a seal outside its content: the microseconds
 * of its modification time come from its hash. A copy or a file system that loses them only makes
 * the file look edited. The journal cannot hold this proof: a pipe has none, a finished import
 * removes its own, and a crash leaves rows that no checkpoint covers.
 */
export class RejectedFile {
  readonly #options: RejectedOptions;
  #number = 1;
  #file: FileHandle | undefined;
  #hash = createHash('sha256');
  #sizeBytes = 0;

  constructor(options: RejectedOptions) {
    this.#options = options;
  }

  get path(): string {
    return numberedPath(this.#options.rejectedPath, this.#number);
  }

  get state(): RejectedState {
    const rejectedSha256 = this.#hash.copy().digest('hex');
    return { rejectedBytes: this.#sizeBytes, rejectedSha256, rejectedNumber: this.#number };
  }

  /** @throws KvError KV_IO_FAILED */
  async append(text: Buffer): Promise<void> {
    const start = this.#sizeBytes === 0 ? this.#options.rejectedHeader : '';
    try {
      await this.#write(Buffer.concat([Buffer.from(start), text]));
    } catch (cause) {
      throw fileError(`write ${this.path}`, cause, 'choose another place with --rejected');
    }
  }

  /** Continues after the rows that a checkpoint covers. @throws Error if they have changed */
  async resume({
    rejectedBytes,
    rejectedSha256,
    rejectedNumber = 1,
  }: RejectedState): Promise<void> {
    const path = numberedPath(this.#options.rejectedPath, rejectedNumber);
    const stats = await unlessMissing(stat(path));
    if (stats === undefined || stats.size < rejectedBytes) throw new Error(`${path} is incomplete`);
    const hash = await hashOf(path, rejectedBytes);
    if (rejectedSha256 !== hash.copy().digest('hex')) throw new Error(`${path} was edited`);
    if (stats.size === rejectedBytes || (await isSealed(path, stats))) {
      // Windows cannot truncate a file through a handle that only appends.
      await truncate(path, rejectedBytes);
      const file = (this.#file = await open(path, 'a'));
      [this.#number, this.#hash, this.#sizeBytes] = [rejectedNumber, hash, rejectedBytes];
      await this.#seal(file);
      return;
    }
    // What follows those rows may be someone's addition, so the rows move to another file.
    for await (const chunk of createReadStream(path, { end: rejectedBytes - 1 }))
      await this.#write(chunk as Buffer);
  }

  async close(): Promise<void> {
    await this.#file?.close();
  }

  async #write(bytes: Buffer): Promise<void> {
    const file = (this.#file ??= await this.#create());
    await file.appendFile(bytes);
    this.#hash.update(bytes);
    this.#sizeBytes += bytes.length;
    await this.#seal(file);
  }

  async #create(): Promise<FileHandle> {
    const { rejectedPath, isInput, warn } = this.#options;
    for (const [number, path] of candidatePaths(rejectedPath)) {
      const old = await unlessMissing(stat(path));
      const hasContent = old?.isFile() === true && old.size > 0;
      if (hasContent && (isInput(old) || !(await isSealed(path, old)))) continue;
      this.#number = number;
      if (number > 1)
        await warn(
          `${rejectedPath} is kept, because it may hold your edits; rejected rows go to ${path}`,
        );
      // The old file may be readable by others.
      if (hasContent) await rm(path);
      return await open(path, 'w', 0o600);
    }
    throw new Error('it and its numbered successors may all hold edits');
  }

  async #seal(file: FileHandle): Promise<void> {
    const stats = await file.stat();
    if (!stats.isFile()) return;
    const seconds = Math.floor(stats.mtimeMs / 1000) - 1;
    // Half a microsecond more, because the system call rounds down.
    const time = seconds + (sealOf(this.#hash) + 0.5) / 1e6;
    // Without a seal, as on another user's file, it is merely never replaced.
    await file.utimes(stats.atime, time).catch(() => undefined);
  }
}

/** Never 0, which a file system without microseconds gives every file. */
function sealOf(hash: Hash): number {
  return 1 + (hash.copy().digest().readUInt32BE() % 999_999);
}

async function isSealed(path: string, { size }: Stats): Promise<boolean> {
  const { mtimeNs } = await stat(path, { bigint: true });
  return Number((mtimeNs / 1000n) % 1_000_000n) === sealOf(await hashOf(path, size));
}

async function hashOf(path: string, sizeBytes: number): Promise<Hash> {
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(path, { end: sizeBytes - 1 }))
    hash.update(chunk as Buffer);
  return hash;
}
