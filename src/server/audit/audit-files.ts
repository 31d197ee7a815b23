import { open, readdir, rm, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { makePrivateDirectory, syncDirectory } from '../../host/directories.js';
import { unlessMissing } from '../../host/file-errors.js';
import { volumeOf } from '../../host/volume.js';
import { errorCode } from '../../stdx/as-error.js';

/** A position is `file number * FILE_SPAN + offset`. Files are never renamed, so it stays valid. */
const FILE_SPAN = 2 ** 28;
/** Bytes per read: far more than the longest line, and parsed in a few milliseconds. */
const CHUNK_BYTES = 256 * 1024;
const NEWLINE = 0x0a;

export interface AuditFilesOptions {
  readonly folder: string;
  /** The files are called `NAME-000001.jsonl` and so on. */
  readonly name: string;
  readonly fileBytes: number;
  readonly filesKept: number;
  /** Whether `append` waits until the lines are durable. */
  readonly syncs: boolean;
  /** `append` fails while the disk has less free space than this. */
  readonly reserveBytes: number;
}

/** Consecutive whole lines of one file. */
export interface Chunk {
  readonly lines: readonly string[];
  readonly start: number;
  readonly end: number;
  /** Whether the log continues in the direction of the read. */
  readonly more: boolean;
  /** The file of the requested position has been deleted. */
  readonly overtaken?: boolean;
}

/**
 * A rotating series of files of lines that only their owner can read. No file stays open, so an
 * operator can move or delete any of them while the node runs.
 */
export class AuditFiles {
  readonly #options: AuditFilesOptions;
  #current: number | undefined;

  constructor(options: AuditFilesOptions) {
    this.#options = options;
  }

  /** Appends whole lines, or none of them. Calls must not overlap. */
  async append(text: string): Promise<void> {
    const { folder, reserveBytes, filesKept } = this.#options;
    await makePrivateDirectory(folder);
    if (reserveBytes > 0 && (await volumeOf(folder)).freeBytes < reserveBytes)
      throw new Error('free space is below --disk-reserve');
    this.#current ??= (await this.#numbers()).at(-1) ?? 1;
    const bytes = Buffer.from(text);
    while (!(await this.#appendTo(this.#current, bytes))) {
      const next: number = this.#current + 1;
      for (const number of await this.#numbers())
        if (number <= next - filesKept) await rm(this.#pathOf(number), { force: true });
      this.#current = next;
    }
  }

  /** Reads the lines that end at a position, or the last lines of the log. */
  async before(position = Number.POSITIVE_INFINITY): Promise<Chunk> {
    const earlier = (await this.#numbers()).filter((one) => one * FILE_SPAN < position);
    const number = earlier.at(-1);
    if (number === undefined) return { lines: [], start: 0, end: 0, more: false };
    const base = number * FILE_SPAN;
    const { bytes, from } = await this.#read(number, (size) => {
      const to = Math.min(size, position - base);
      return [Math.max(0, to - CHUNK_BYTES), to];
    });
    const last = bytes.lastIndexOf(NEWLINE) + 1;
    const cut = from === 0 ? 0 : bytes.indexOf(NEWLINE) + 1;
    // Damage can leave a line longer than a chunk, which must not stall the reader.
    const first = cut === last ? 0 : cut;
    return {
      lines: linesIn(bytes.subarray(first, last)),
      start: base + from + first,
      end: base + from + last,
      more: from > 0 || earlier.length > 1,
    };
  }

  /** Reads the lines that start at a position. 0 is the start of the log. */
  async after(position: number): Promise<Chunk> {
    const wanted = Math.floor(position / FILE_SPAN);
    const numbers = await this.#numbers();
    // After a rollback, the position may be in a file that does not exist yet.
    const first = Math.min(wanted, numbers.at(-1) ?? 0);
    const [number, following] = numbers.filter((one) => one >= first);
    if (number === undefined) return { lines: [], start: position, end: position, more: false };
    const offset = number === wanted ? position % FILE_SPAN : 0;
    const { bytes, from } = await this.#read(number, (size) => {
      // A shorter file has been emptied or replaced since the last read.
      const start = offset > size ? 0 : offset;
      return [start, Math.min(size, start + CHUNK_BYTES)];
    });
    const isFull = bytes.length === CHUNK_BYTES;
    const whole = bytes.lastIndexOf(NEWLINE) + 1;
    const last = whole === 0 && isFull ? bytes.length : whole;
    const start = number * FILE_SPAN + from;
    return {
      lines: linesIn(bytes.subarray(0, last)),
      start,
      end: isFull || following === undefined ? start + last : following * FILE_SPAN,
      more: isFull || following !== undefined,
      overtaken: position > 0 && number > wanted,
    };
  }

  /** Returns false if the file has no room. */
  async #appendTo(number: number, bytes: Buffer): Promise<boolean> {
    const { folder, fileBytes, syncs } = this.#options;
    const file = await open(this.#pathOf(number), 'a+', 0o600);
    try {
      const { size } = await file.stat();
      if (size > 0 && size + bytes.length > fileBytes) return false;
      if (size === 0) await syncDirectory(folder);
      try {
        if (await endsMidLine(file, size)) await file.appendFile('\n');
        await file.appendFile(bytes);
        if (syncs) await file.datasync();
      } catch (error) {
        // The caller retries with the same lines.
        await file.truncate(size);
        throw error;
      }
      return true;
    } finally {
      await file.close();
    }
  }

  async #read(
    number: number,
    spanOf: (size: number) => readonly [from: number, to: number],
  ): Promise<{ readonly bytes: Buffer; readonly from: number }> {
    await using file = await unlessMissing(open(this.#pathOf(number), 'r'));
    if (file === undefined) return { bytes: Buffer.alloc(0), from: 0 };
    const [from, to] = spanOf((await file.stat()).size);
    const { buffer, bytesRead } = await file.read(Buffer.alloc(to - from), 0, to - from, from);
    return { bytes: buffer.subarray(0, bytesRead), from };
  }

  async #numbers(): Promise<readonly number[]> {
    const pattern = new RegExp(`^${this.#options.name}-(\\d{6,7})\\.jsonl$`);
    // A stale NFS handle is no empty folder: the numbers would start again.
    const names = await readdir(this.#options.folder).catch((error: unknown) => {
      if (errorCode(error) === 'ENOENT') return [];
      throw error;
    });
    return names
      .flatMap((name) => pattern.exec(name)?.[1] ?? [])
      .map(Number)
      .sort((a, b) => a - b);
  }

  #pathOf(number: number): string {
    const { folder, name } = this.#options;
    return join(folder, `${name}-${String(number).padStart(6, '0')}.jsonl`);
  }
}

async function endsMidLine(file: FileHandle, size: number): Promise<boolean> {
  if (size === 0) return false;
  const { buffer } = await file.read(Buffer.alloc(1), 0, 1, size - 1);
  return buffer[0] !== NEWLINE;
}

function linesIn(bytes: Buffer): readonly string[] {
  return bytes
    .toString()
    .split('\n')
    .filter((line) => line !== '');
}
