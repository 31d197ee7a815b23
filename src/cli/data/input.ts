import { createHash } from 'node:crypto';
import { createReadStream, fstatSync, type Stats } from 'node:fs';
import { stat } from 'node:fs/promises';
import type { Readable } from 'node:stream';
import { KvError } from '../../core/errors.js';
import { fileError, unlessMissing } from './file-errors.js';
import { Transcoder } from './transcoder.js';

/** The amount of text from which a file's layout is detected. */
const HEAD_BYTES = 64 * 1024;

/** What a first pass learns about a regular file. A pipe allows no such pass. */
interface Survey {
  readonly stats: Stats;
  readonly sha256: string;
  readonly encoding: string;
}

/** A file or pipe, read once as UTF-8. */
export class Input {
  readonly name: string;
  readonly survey: Survey | undefined;
  readonly #stream: Readable;
  readonly #transcoder: Transcoder;
  readonly #text: AsyncGenerator<Buffer>;
  #head: Buffer = Buffer.alloc(0);
  #readBytes = 0;

  constructor(
    name: string,
    stream: Readable,
    { encoding, survey }: { encoding?: string | undefined; survey?: Survey | undefined } = {},
  ) {
    this.name = name;
    this.survey = survey;
    this.#stream = stream;
    this.#transcoder = new Transcoder(name, encoding);
    this.#text = this.#convert();
  }

  /**
   * Opens a path, or standard input for `-`. A regular file is checked for its encoding to the end,
   * so that a late byte cannot stop the work halfway. @throws KvError
   */
  static async open(path: string, encoding: string | undefined): Promise<Input> {
    if (path === '-' || path === '/dev/stdin') {
      if (!process.stdin.isTTY) return new Input('standard input', process.stdin, { encoding });
      throw new KvError('KV_USAGE', 'standard input is a terminal: name a file, or pipe data in');
    }
    const stats = await unlessMissing(stat(path)).catch((cause: unknown) => {
      throw fileError(`read ${path}`, cause);
    });
    if (stats === undefined) throw new KvError('KV_USAGE', `cannot read ${path}: no such file`);
    if (stats.isDirectory())
      throw new KvError('KV_USAGE', `cannot read ${path}: it is a directory`);
    const survey = stats.isFile() ? await surveyFile(path, stats, encoding) : undefined;
    return new Input(path, createReadStream(path), { encoding, survey });
  }

  /** For a pipe, this describes only the text read so far. */
  get encoding(): string {
    return this.survey?.encoding ?? this.#transcoder.encoding;
  }

  /** The share that has been read, from 0 to 1. Undefined for a pipe. */
  get share(): number | undefined {
    return this.survey && Math.min(1, this.#readBytes / Math.max(1, this.survey.stats.size));
  }

  /** Whether this reads the given regular file, by name or through a redirection. */
  reads(file: Stats): boolean {
    if (!file.isFile()) return false;
    const { fd } = this.#stream as { readonly fd?: unknown };
    const own = this.survey?.stats ?? (typeof fd === 'number' ? fstatSync(fd) : undefined);
    return file.ino === own?.ino && file.dev === own.dev;
  }

  /** Returns the start of the text without consuming it. */
  async peek(isEnough?: (head: string) => boolean): Promise<Buffer> {
    while (this.#head.length < HEAD_BYTES && isEnough?.(this.#head.toString()) !== true) {
      const next = await this.#text.next();
      if (next.done === true) break;
      this.#head = Buffer.concat([this.#head, next.value]);
    }
    return this.#head;
  }

  /** Yields the text, except for `skipBytes` of what `peek` returned. */
  async *chunks(skipBytes = 0): AsyncGenerator<Buffer> {
    yield this.#head.subarray(skipBytes);
    yield* this.#text;
  }

  close(): void {
    this.#stream.destroy();
  }

  async *#convert(): AsyncGenerator<Buffer> {
    for await (const chunk of bytesOf(this.name, this.#stream)) {
      this.#readBytes += chunk.length;
      yield this.#transcoder.convert(chunk);
    }
    yield this.#transcoder.convert();
  }
}

async function surveyFile(path: string, stats: Stats, given: string | undefined): Promise<Survey> {
  const hash = createHash('sha256');
  const transcoder = new Transcoder(path, given);
  for await (const chunk of bytesOf(path, createReadStream(path))) {
    hash.update(chunk);
    transcoder.convert(chunk);
  }
  transcoder.convert();
  return { stats, sha256: hash.digest('hex'), encoding: transcoder.encoding };
}

async function* bytesOf(name: string, stream: Readable): AsyncGenerator<Buffer> {
  try {
    yield* stream as AsyncIterable<Buffer>;
  } catch (cause) {
    throw fileError(`read ${name}`, cause);
  }
}
