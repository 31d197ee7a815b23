import { open, readFile, rename, rm, stat, writeFile, type FileHandle } from 'node:fs/promises';
import { fileError, unlessMissing } from './file-errors.js';

/** What became of the rows handled so far. `rows` is `written + rejected + expired`. */
export interface ImportCounts {
  rows: number;
  written: number;
  rejected: number;
  expired: number;
  /** Written rows whose key also appears in an earlier row. */
  duplicates: number;
}

export function noCounts(): ImportCounts {
  return { rows: 0, written: 0, rejected: 0, expired: 0, duplicates: 0 };
}

/** Progress applies only to an import that agrees in all of these. */
interface ImportIdentity {
  readonly file: string;
  readonly flags: string;
  readonly cluster: string;
  /** The namespace's id, which differs after a drop and a create. */
  readonly namespace: number;
}

interface Checkpoint extends ImportIdentity, ImportCounts {
  readonly rejectedBytes: number;
}

interface JournalOptions {
  readonly rejectedPath: string;
  readonly rejectedHeader: string;
  /** Undefined for a pipe, which cannot resume. */
  readonly progressPath: string | undefined;
  readonly identity: ImportIdentity;
  /** The permissions of the file of rejected rows, which holds the input's data. */
  readonly mode: number;
  readonly warn: (text: string) => Promise<void>;
}

/**
 * Keeps the two files of an import: the rejected rows, and a checkpoint. The checkpoint holds the
 * length of the other file, so a run that follows a crash lists no row twice.
 */
export class ImportJournal {
  readonly #options: JournalOptions;
  #rejected: FileHandle | undefined;
  #rejectedBytes = 0;
  #progressPath: string | undefined;

  constructor(options: JournalOptions) {
    this.#options = options;
    this.#progressPath = options.progressPath;
  }

  get rejectedPath(): string {
    return this.#options.rejectedPath;
  }

  get canResume(): boolean {
    return this.#progressPath !== undefined;
  }

  /** Returns the counts to continue from. If saved progress does not apply, says why. */
  async load(): Promise<ImportCounts> {
    const path = this.#progressPath;
    if (path === undefined) return noCounts();
    try {
      const text = await unlessMissing(readFile(path, 'utf8'));
      return text === undefined ? noCounts() : await this.#adopt(JSON.parse(text));
    } catch (error) {
      const { message } = fileError(`resume from ${path}`, error, 'starting from the first row');
      await this.#options.warn(message);
      return noCounts();
    }
  }

  /** Appends to the rejected rows. @throws KvError KV_IO_FAILED */
  async reject(text: string): Promise<void> {
    const { rejectedPath, rejectedHeader, mode } = this.#options;
    const isFirst = this.#rejectedBytes === 0;
    const bytes = Buffer.from(isFirst ? rejectedHeader + text : text);
    try {
      if (this.#rejected === undefined) {
        this.#rejected = await open(rejectedPath, isFirst ? 'w' : 'a', mode);
        if (!isFirst) await this.#rejected.truncate(this.#rejectedBytes);
      }
      await this.#rejected.appendFile(bytes);
    } catch (cause) {
      throw fileError(`write ${rejectedPath}`, cause, 'choose another place with --rejected');
    }
    this.#rejectedBytes += bytes.length;
  }

  /** Saves a checkpoint. The import does not depend on it, so a failure is only a warning. */
  async save(counts: ImportCounts): Promise<void> {
    const { identity } = this.#options;
    const checkpoint: Checkpoint = { rejectedBytes: this.#rejectedBytes, ...counts, ...identity };
    const path = this.#progressPath;
    if (path === undefined) return;
    try {
      await writeFile(`${path}.new`, `${JSON.stringify(checkpoint)}\n`);
      await rename(`${path}.new`, path);
    } catch (cause) {
      this.#progressPath = undefined;
      const advice = 'this import cannot resume if it stops';
      await this.#options.warn(fileError(`write ${path}`, cause, advice).message);
    }
  }

  /** Removes the checkpoint. */
  async forget(): Promise<void> {
    const path = this.#options.progressPath;
    if (path === undefined) return;
    try {
      await unlessMissing(rm(path));
    } catch (cause) {
      await this.#options.warn(fileError(`remove ${path}`, cause).message);
    }
  }

  async close(): Promise<void> {
    await this.#rejected?.close();
  }

  async #adopt(saved: unknown): Promise<ImportCounts> {
    const { identity, rejectedPath } = this.#options;
    const checkpoint = Object(saved) as Checkpoint;
    const { rows, written, rejected, expired, duplicates, rejectedBytes } = checkpoint;
    if (![rows, written, rejected, expired, duplicates, rejectedBytes].every(Number.isSafeInteger))
      throw new Error('it is damaged');
    for (const part of ['file', 'flags', 'cluster', 'namespace'] as const)
      if (checkpoint[part] !== identity[part]) throw new Error(`the ${part} changed`);
    const size = (await unlessMissing(stat(rejectedPath)))?.size ?? 0;
    if (size < rejectedBytes) throw new Error(`${rejectedPath} is incomplete`);
    this.#rejectedBytes = rejectedBytes;
    return { rows, written, rejected, expired, duplicates };
  }
}
