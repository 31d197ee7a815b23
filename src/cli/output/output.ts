import { KvError } from '../../core/errors.js';
import { inertOutput, terminalText } from './terminal-text.js';

/** The subset of a writable stream used here. */
export interface Sink {
  readonly isTTY?: boolean | undefined;
  readonly columns?: number | undefined;
  readonly rows?: number | undefined;
  write(chunk: string | Uint8Array, done: (error?: Error | null) => void): boolean;
}

/** Thrown when the reader closes standard output, as `head` does. */
export class ReaderGone extends Error {
  constructor() {
    super('the reader closed the pipe');
    this.name = 'ReaderGone';
  }
}

/**
 * Writes data to standard output and everything else to standard error. Each write waits until the
 * stream accepts it.
 */
export class Output {
  readonly #data: Sink;
  readonly #notes: Sink;
  #isMidLine = false;

  constructor(data: Sink, notes: Sink) {
    this.#data = data;
    this.#notes = notes;
  }

  /** Bytes are written unchanged, even to a terminal. @throws ReaderGone, or KvError KV_IO_FAILED */
  async data(chunk: string | Uint8Array): Promise<void> {
    if (chunk.length === 0) return;
    this.#isMidLine = chunk.at(-1) !== (typeof chunk === 'string' ? '\n' : 0x0a);
    const isShown = this.#data.isTTY === true && typeof chunk === 'string';
    await write(this.#data, 'standard output', isShown ? inertOutput(chunk) : chunk);
  }

  /** Ends an unfinished line of data, such as a value in a pipe. @throws as `data` */
  async endLine(): Promise<void> {
    if (this.#isMidLine) await this.data('\n');
  }

  /** Writes progress, warnings or errors, word-wrapped on a terminal. @throws as `data` */
  async note(text: string): Promise<void> {
    if (text !== '') await write(this.#notes, 'standard error', terminalText(text, this.#notes));
  }
}

/** Windows may report EOF. ERR_STREAM_DESTROYED means that an earlier write already failed so. */
const GONE: ReadonlySet<unknown> = new Set(['EPIPE', 'EOF', 'ERR_STREAM_DESTROYED']);

function write(sink: Sink, name: string, chunk: string | Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    sink.write(chunk, (error) => {
      if (!error) resolve();
      else if ('code' in error && GONE.has(error.code)) reject(new ReaderGone());
      else
        reject(
          new KvError('KV_IO_FAILED', `cannot write to ${name}: ${error.message}`, {
            cause: error,
          }),
        );
    });
  });
}
