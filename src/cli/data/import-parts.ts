import { badUsage, KvError } from '../../core/errors.js';
import { nearest, quoted } from '../../stdx/nearest.js';
import { invalidInput, Undecided } from './file-errors.js';
import { checkRows, openSource, type ImportSource, type SourceOptions } from './import-source.js';
import type { FileProfile, Input } from './input.js';
import { allRefusals } from './missing-flags.js';
import type { Row } from './rows.js';

/** The ending of the files that an import leaves beside its input. */
const LEFT_BEHIND = /\.(?:rejected|progress)(?:\.\d+)?(?:\.\w+\.partial)?$/;

/** A file that has been checked. */
interface Part {
  readonly name: string;
  readonly profile: FileProfile | undefined;
  readonly rejectedHeader: string;
  /** Kept for the first file, and for a pipe, which cannot be opened again. */
  readonly source: ImportSource | undefined;
}

/** A row with its file, and the index of that file. */
export interface PartRow extends Row {
  readonly source: ImportSource;
  readonly part: number;
}

type Progress = (rows: number, share: number | undefined) => Promise<void>;
type Open = (path: string, profile?: FileProfile, encoding?: string) => Promise<Input>;

/** The files of one import, read as one sequence of rows. Each has its own layout. */
export class ImportParts {
  /** The files that are not empty. */
  parts: Part[] = [];
  options: SourceOptions;
  emptyRows = 0;
  readonly #open: Open;
  readonly #inputs = new Set<Input>();
  /** What a repeated check reuses: the profile of a file, and the text of a pipe. */
  readonly #profiles = new Map<string, FileProfile>();
  readonly #pipes = new Map<string, Input>();
  #current: Input | undefined;
  #checkedRows = 0;
  #doneBytes = 0;
  #totalBytes = 0;

  constructor(open: Open, options: SourceOptions) {
    this.#open = open;
    this.options = options;
  }

  /** The share that has been read, from 0 to 1. Undefined with a pipe. */
  get share(): number | undefined {
    const { share = 0, profile } = this.#current ?? {};
    const readBytes = this.#doneBytes + share * (profile?.stats.size ?? 0);
    return this.#totalBytes < Infinity ? readBytes / Math.max(1, this.#totalBytes) : undefined;
  }

  /**
   * Checks every row of each file, and the first rows of a pipe. Returns the first source with
   * content. @throws KvError that names every missing flag
   */
  async check(paths: readonly string[], progress?: Progress): Promise<ImportSource> {
    try {
      return await this.#check(paths, progress);
    } catch (error) {
      if (!(error instanceof Undecided)) throw error;
      throw await allRefusals(error, this.options, (options) => {
        this.options = options;
        this.parts = [];
        this.#checkedRows = 0;
        return this.#check(paths, progress);
      });
    } finally {
      for (const pipe of this.#pipes.values()) pipe.keepsText = false;
    }
  }

  async #check(paths: readonly string[], progress?: Progress): Promise<ImportSource> {
    const given = new Set(paths);
    let leftBehind: string | undefined;
    if (given.size < paths.length) throw badUsage('a file is named twice: name each once');
    for (const path of paths) {
      // A repeated `parts/*` also matches the files of the earlier run.
      if (LEFT_BEHIND.test(path) && given.has(path.replace(LEFT_BEHIND, ''))) leftBehind ??= path;
      else await this.#add(path, paths.length > 1, progress);
    }
    if (this.parts.length === 0 && this.options.key === undefined)
      await this.#add(paths[0]!, false);
    const first = this.parts[0]?.source;
    if (first === undefined) throw invalidInput(`all ${paths.length} files are empty`);
    if (this.#checkedRows > 0) requireNamedColumns(first);
    if (leftBehind !== undefined)
      first.input.warn(
        'left',
        `the files of an earlier import, such as ${leftBehind}, are skipped`,
      );
    return first;
  }

  /** Can be iterated once. @throws KvError */
  async *rows(): AsyncGenerator<readonly PartRow[]> {
    for (const [part, { name, profile, source: kept }] of this.parts.entries()) {
      const source = kept ?? (await this.#reopen(name, profile));
      const input = (this.#current = source.input);
      for await (const rows of source.table.rows)
        yield rows.map((row) => ({ source, part, ...row }));
      this.emptyRows += source.table.emptyRows();
      this.#doneBytes += profile?.stats.size ?? 0;
      this.#current = undefined;
      if (kept === undefined) this.#release(input);
    }
  }

  close(): void {
    for (const input of this.#inputs) this.#release(input);
  }

  async #add(path: string, isOneOfMany: boolean, progress?: Progress): Promise<void> {
    const input =
      this.#pipes.get(path) ??
      (await this.#open(path, this.#profiles.get(path), this.options.encoding));
    const { name, profile } = input;
    input.keepsText = profile === undefined;
    if (profile === undefined) this.#pipes.set(path, input);
    else this.#profiles.set(path, profile);
    this.#inputs.add(input);
    if (isOneOfMany && (await input.isBlank())) {
      this.#release(input);
      return;
    }
    const source = await openSource(input, this.options).catch((error: unknown) => {
      if (!isOneOfMany || !(error instanceof KvError) || error.message.startsWith(name))
        throw error;
      const message = `${name}: ${error.message}`;
      if (error instanceof Undecided) throw new Undecided(message, error.assumed, error.code);
      throw new KvError(error.code, message, { cause: error });
    });
    for await (const rows of profile === undefined ? [source.table.firstRows] : source.table.rows) {
      checkRows(source, rows);
      this.#checkedRows += rows.length;
      await progress?.(this.#checkedRows, isOneOfMany ? undefined : input.share);
    }
    let kept = profile === undefined ? source : undefined;
    if (kept === undefined) this.#release(input);
    if (this.parts.length === 0) kept ??= await this.#reopen(name, profile);
    // The copy does not keep the text in memory that the header was cut from.
    const rejectedHeader = Buffer.from(source.table.rejectedHeader).toString();
    this.parts.push({ name, profile, rejectedHeader, source: kept });
    this.#totalBytes += profile?.stats.size ?? Infinity;
  }

  async #reopen(name: string, profile: FileProfile | undefined): Promise<ImportSource> {
    const input = await this.#open(name, profile, this.options.encoding);
    this.#inputs.add(input);
    // The first pass has searched every row for such a column.
    return await openSource(input, { ...this.options, noExpiryColumn: true });
  }

  #release(input: Input): void {
    input.close();
    this.#inputs.delete(input);
  }
}

/** @throws KvError KV_USAGE if a flag names a field that no row has */
function requireNamedColumns({ input, table }: ImportSource): void {
  for (const [column, isFound] of input.sample.hasColumn ?? []) {
    if (isFound) continue;
    const near = nearest(column, table.layout.columns);
    const problem =
      input.profile === undefined
        ? `the first rows have no field ${quoted(column)}: check its name, or import a file instead of a pipe`
        : `no row has the field ${quoted(column)}: check its name, or leave out its flag`;
    throw badUsage(near === undefined ? problem : `${problem}; did you mean ${quoted(near)}?`);
  }
}
