import { createHash } from 'node:crypto';
import { createReadStream, fstatSync, type Stats } from 'node:fs';
import { stat } from 'node:fs/promises';
import { extname } from 'node:path';
import type { Readable } from 'node:stream';
import { badUsage } from '../../core/errors.js';
import { unlessMissing } from '../../host/file-errors.js';
import { requireInput } from '../shell/standard-input.js';
import { fileError } from './file-errors.js';
import { unpacked } from './gunzip.js';
import { Transcoder } from './transcoder.js';

/** The amount of text from which a file's format is detected. */
const HEAD_CHARACTERS = 64 * 1024;

/** What a first pass learns about a regular file. A pipe allows no such pass. */
export interface FileProfile {
  readonly stats: Stats;
  readonly sha256: string;
  readonly encoding: string;
}

interface InputOptions {
  readonly encoding?: string | undefined;
  readonly profile?: FileProfile | undefined;
  /** Receives the warnings by topic. The files of one import share it. */
  readonly warnings?: Map<string, string>;
  /** The files of one import share it. */
  readonly sample?: Input['sample'];
}

/** Whether text starts like the output of `kv changes`. Its next line may take hours, so no reader waits for more. */
export function isChanges(text: string): boolean {
  return /^\{"change":"(?:put|delete)","key":"/.test(text);
}

/** A file or pipe, unpacked if necessary and read once as text. */
export class Input {
  readonly name: string;
  readonly profile: FileProfile | undefined;
  /** How the first lifetime is read, and whether any row has each column that a flag names. */
  readonly sample: { text?: string | undefined; hasColumn?: Map<string, boolean> };
  /** While this is set, `chunks` consumes nothing, so that the start of a pipe can be read again. */
  keepsText = false;
  readonly #stream: Readable;
  readonly #transcoder: Transcoder;
  readonly #text: AsyncGenerator<string>;
  readonly #ahead: string[] = [];
  readonly #warnings: Map<string, string>;
  #isGzip = false;
  #readBytes = 0;

  constructor(
    name: string,
    stream: Readable,
    { encoding, profile, sample = {}, warnings = new Map() }: InputOptions = {},
  ) {
    this.#warnings = warnings;
    this.name = name;
    this.profile = profile;
    this.#stream = stream;
    this.sample = sample;
    this.#transcoder = new Transcoder(name, encoding);
    this.#text = this.#convert();
  }

  /**
   * Opens a path, or standard input for `-`. A regular file's compression and encoding are checked
   * to the end, so that a late byte cannot stop the work halfway. @throws KvError
   */
  static async open(path: string, options: InputOptions = {}): Promise<Input> {
    if (path === '-' || path === '/dev/stdin') {
      requireInput('name a file');
      if (!process.stdin.isTTY) return new Input('standard input', process.stdin, options);
      throw badUsage('standard input is a terminal: name a file, or pipe data in');
    }
    const stats = await unlessMissing(stat(path), 'ENOTDIR').catch((cause: unknown) => {
      throw fileError(`read ${path}`, cause);
    });
    if (stats === undefined) throw badUsage(`cannot read ${path}: no such file`);
    if (stats.isDirectory()) throw badUsage(`cannot read ${path}: it is a directory`);
    const profile =
      options.profile ?? (stats.isFile() ? await profileFile(path, stats, options) : undefined);
    return new Input(path, createReadStream(path), { ...options, profile });
  }

  /** For a pipe, this describes only the text read so far. */
  get encoding(): string {
    return this.profile?.encoding ?? this.#transcoder.encoding;
  }

  /** The share that has been read, from 0 to 1. Undefined for a pipe. */
  get share(): number | undefined {
    return this.profile && Math.min(1, this.#readBytes / Math.max(1, this.profile.stats.size));
  }

  /** Whether this reads the given regular file, by name or through a redirection. */
  reads(file: Stats): boolean {
    if (!file.isFile()) return false;
    const own = this.#stats();
    return file.ino === own?.ino && file.dev === own.dev;
  }

  /** Whether this reads a regular file, so that all its lines are there from the start. */
  get isFile(): boolean {
    return this.#stats()?.isFile() === true;
  }

  #stats(): Stats | undefined {
    const { fd } = this.#stream as { readonly fd?: unknown };
    return this.profile?.stats ?? (typeof fd === 'number' ? fstatSync(fd) : undefined);
  }

  /** The extension in lower case, such as `.csv` for `A.CSV.gz`. */
  get extension(): string {
    return extname(this.name.toLowerCase().replace(/\.gz$/, ''));
  }

  get isGzip(): boolean {
    return this.#isGzip;
  }

  /** The warnings about the text read so far. */
  get warnings(): readonly string[] {
    return [...this.#warnings.values()];
  }

  /** Records a warning. Only the first of each topic is kept. */
  warn(topic: string, message: string, line?: number): void {
    if (this.#warnings.has(topic)) return;
    const where = line === undefined ? this.name : `${this.name}, line ${line}`;
    this.#warnings.set(topic, `${where}: ${message}`);
  }

  /** Returns the start of the text without consuming it. */
  async peek(isEnough?: (head: string) => boolean): Promise<string> {
    let head = '';
    for await (const chunk of this.ahead()) {
      head += chunk;
      if (head.length >= HEAD_CHARACTERS || isChanges(head) || isEnough?.(head) === true) break;
    }
    return head;
  }

  /** Whether the whole text is at most a little white space. */
  async isBlank(): Promise<boolean> {
    const head = await this.peek();
    return head.length < HEAD_CHARACTERS && head.trim() === '';
  }

  /** Yields the text from its start without consuming it. All that is read stays in memory. */
  async *ahead(): AsyncGenerator<string> {
    for (let i = 0; ; i++) {
      if (i === this.#ahead.length) {
        const next = await this.#text.next();
        if (next.done === true) return;
        this.#ahead.push(next.value);
      }
      yield this.#ahead[i]!;
    }
  }

  /** Yields the text. No character is split between chunks. */
  async *chunks(): AsyncGenerator<string> {
    let given = 0;
    for await (const chunk of this.keepsText ? this.ahead() : []) {
      yield chunk;
      given += 1;
      if (!this.keepsText) break;
    }
    if (this.keepsText) return;
    yield* this.#ahead.splice(0).slice(given);
    yield* this.#text;
  }

  close(): void {
    this.#stream.destroy();
  }

  async *#convert(): AsyncGenerator<string> {
    const bytes = bytesOf(this.name, this.#stream, (chunk) => (this.#readBytes += chunk.length));
    for await (const chunk of unpacked(this.name, bytes, () => (this.#isGzip = true)))
      yield this.#transcoder.convert(chunk);
    yield this.#transcoder.convert();
  }
}

async function profileFile(
  path: string,
  stats: Stats,
  { encoding }: InputOptions,
): Promise<FileProfile> {
  const hash = createHash('sha256');
  const transcoder = new Transcoder(path, encoding);
  const bytes = bytesOf(path, createReadStream(path), (chunk) => hash.update(chunk));
  for await (const chunk of unpacked(path, bytes)) transcoder.convert(chunk);
  transcoder.convert();
  return { stats, sha256: hash.digest('hex'), encoding: transcoder.encoding };
}

async function* bytesOf(
  name: string,
  stream: Readable,
  onRead: (chunk: Buffer) => void,
): AsyncGenerator<Buffer> {
  try {
    for await (const chunk of stream as AsyncIterable<Buffer>) {
      onRead(chunk);
      yield chunk;
    }
  } catch (cause) {
    throw fileError(`read ${name}`, cause);
  }
}
