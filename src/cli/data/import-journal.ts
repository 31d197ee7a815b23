import { lstat, readFile, rm } from 'node:fs/promises';
import { uniqueDraft, writeViaDraft } from '../../host/draft-file.js';
import { unlessMissing } from '../../host/file-errors.js';
import { fileError } from './file-errors.js';
import { candidatePaths } from './numbered-paths.js';
import { RejectedFile, type RejectedOptions, type RejectedState } from './rejected-file.js';

/** A checkpoint holds little more than a command line. */
const CHECKPOINT_BYTES_MAX = 4 * 1024 * 1024;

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

interface Checkpoint extends ImportIdentity, ImportCounts, RejectedState {
  /** The input whose file of rejected rows is being written, and the files that are complete. */
  readonly rejectedPart?: number;
  readonly rejectedEarlier?: readonly string[];
}

interface JournalOptions extends Pick<RejectedOptions, 'warn'> {
  /** For each input, where its rejected rows go. Neighbours may share a file. */
  readonly rejected: readonly RejectedOptions[];
  /** Undefined for a pipe, which cannot resume. */
  readonly progressPath: string | undefined;
  readonly identity: ImportIdentity;
}

/**
 * Keeps the two files of an import: the rejected rows, and a checkpoint. The checkpoint holds the
 * length of the other file, so a run that follows a crash lists no row twice. A file that is not a
 * checkpoint is never replaced or removed; the checkpoint then takes the next number.
 */
export class ImportJournal {
  readonly #options: JournalOptions;
  #rejected: RejectedFile | undefined;
  #part = 0;
  #earlier: readonly string[] = [];
  #canResume: boolean;

  constructor(options: JournalOptions) {
    this.#options = options;
    this.#canResume = options.progressPath !== undefined;
  }

  get canResume(): boolean {
    return this.#canResume;
  }

  /** The files that have rejected rows. */
  get rejectedPaths(): readonly string[] {
    return this.#rejected === undefined ? [] : [...this.#earlier, this.#rejected.path];
  }

  /** Lists rejected rows of an input. Inputs come in order. @throws KvError KV_IO_FAILED */
  async reject(part: number, text: Buffer): Promise<void> {
    const { rejected } = this.#options;
    if (
      this.#rejected === undefined ||
      rejected[part]!.rejectedPath !== rejected[this.#part]!.rejectedPath
    ) {
      await this.close();
      this.#earlier = this.rejectedPaths;
      this.#rejected = new RejectedFile(rejected[part]!);
      this.#part = part;
    }
    await this.#rejected.append(text);
  }

  async close(): Promise<void> {
    await this.#rejected?.close();
  }

  /** Returns the counts to continue from. If saved progress does not apply, says why. */
  async load(): Promise<ImportCounts> {
    const { progressPath, warn } = this.#options;
    if (progressPath === undefined) return noCounts();
    let path = progressPath;
    try {
      const place = await placeOf(progressPath);
      path = place.path;
      if (path !== progressPath)
        await warn(`${progressPath} is not the progress of an import, and is kept; using ${path}`);
      return place.saved === undefined ? noCounts() : await this.#adopt(place.saved);
    } catch (error) {
      await warn(fileError(`resume from ${path}`, error, 'starting from the first row').message);
      return noCounts();
    }
  }

  /** Saves a checkpoint. The import does not depend on it, so a failure is only a warning. */
  async save(counts: ImportCounts): Promise<void> {
    const { identity, progressPath, warn } = this.#options;
    if (progressPath === undefined || !this.#canResume) return;
    const checkpoint: Checkpoint = {
      rejectedBytes: 0,
      rejectedPart: this.#part,
      rejectedEarlier: this.#earlier,
      ...this.#rejected?.state,
      ...counts,
      ...identity,
    };
    try {
      const { path } = await placeOf(progressPath);
      const draft = uniqueDraft(path, 'partial');
      await writeViaDraft(path, { draft, mode: 0o600, sync: 'never' }, (file) =>
        file.writeFile(`${JSON.stringify(checkpoint)}\n`),
      );
    } catch (cause) {
      this.#canResume = false;
      const advice = 'this import cannot resume if it stops';
      await warn(fileError(`write ${progressPath}`, cause, advice).message);
    }
  }

  /** Removes the checkpoint. */
  async forget(): Promise<void> {
    const { progressPath, warn } = this.#options;
    if (progressPath === undefined) return;
    try {
      const { path, saved } = await placeOf(progressPath);
      if (saved !== undefined) await unlessMissing(rm(path));
    } catch (cause) {
      await warn(fileError(`remove ${progressPath}`, cause).message);
    }
  }

  async #adopt(checkpoint: Checkpoint): Promise<ImportCounts> {
    const { rows, written, rejected, expired, duplicates, rejectedBytes } = checkpoint;
    const { rejectedNumber = 1, rejectedPart = 0, rejectedEarlier = [] } = checkpoint;
    const numbers = [rows, written, rejected, expired, duplicates, rejectedBytes, rejectedNumber];
    const isValid = numbers.every((one) => Number.isSafeInteger(one) && one >= 0);
    if (!isValid || rows !== written + rejected + expired) throw new Error('it is damaged');
    for (const part of ['file', 'flags', 'cluster', 'namespace'] as const)
      if (checkpoint[part] !== this.#options.identity[part]) throw new Error(`the ${part} changed`);
    const place = this.#options.rejected[rejectedPart];
    if (place === undefined) throw new Error('it is damaged');
    if (rejectedBytes > 0) {
      const file = new RejectedFile(place);
      await file.resume(checkpoint);
      [this.#rejected, this.#part, this.#earlier] = [file, rejectedPart, [...rejectedEarlier]];
    }
    return { rows, written, rejected, expired, duplicates };
  }
}

/** Returns the first path that is free or holds a checkpoint. */
async function placeOf(
  wanted: string,
): Promise<{ readonly path: string; readonly saved?: Checkpoint }> {
  for (const [, path] of candidatePaths(wanted)) {
    const stats = await unlessMissing(lstat(path), 'ENOTDIR');
    if (stats === undefined) return { path };
    if (!stats.isFile() || stats.size > CHECKPOINT_BYTES_MAX) continue;
    const saved = checkpointIn(await readFile(path, 'utf8'));
    if (saved !== undefined) return { path, saved };
  }
  throw new Error('it and its numbered successors are all other files');
}

function checkpointIn(text: string): Checkpoint | undefined {
  let saved: object;
  try {
    saved = Object(JSON.parse(text)) as object;
  } catch {
    // Text that is not JSON is someone else's file.
    return undefined;
  }
  const isOurs = ['rejectedBytes', 'file', 'flags', 'cluster'].every((name) => name in saved);
  return isOurs ? (saved as Checkpoint) : undefined;
}
