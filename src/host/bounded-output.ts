import { fstatSync, writeSync } from 'node:fs';
import { MessageChannel, receiveMessageOnPort, Worker } from 'node:worker_threads';
import { errorCode } from '../stdx/as-error.js';
import { FifoQueue } from '../stdx/fifo-queue.js';

const KEPT_BYTES = 1024 * 1024;
const RETRY_MS = 10;
/** How long the last lines may delay the exit. A file's thread may still have to start. */
const EXIT_MS = { stream: 500, file: 5_000 };
/** These lines have no reader: the pipe is closed, or the terminal has hung up. */
const GONE: readonly unknown[] = ['EPIPE', 'ECONNRESET', 'EIO'];

/**
 * Writes without waiting, and returns the byte count or an error code. After EAGAIN, the next call
 * must pass the same bytes.
 */
type TryWrite = (bytes: Uint8Array) => unknown;

/** Keeps up to 1 MiB of lines while an output takes none, and drops the rest. */
export class BoundedOutput {
  droppedLines = 0;
  /** Called with the size of a gap, once the output has caught up. */
  onGap: ((lines: number) => void) | undefined;
  readonly #tryWrite: TryWrite;
  readonly #joinsLines: boolean;
  readonly #lines = new FifoQueue<Uint8Array>();
  #writing: Uint8Array | undefined;
  #sizeBytes = 0;
  #reportedLines = 0;
  #timer: NodeJS.Timeout | undefined;

  /** Lines are not joined for a pipe, which keeps only short writes of several processes apart. */
  constructor(tryWrite: TryWrite, joinsLines = false) {
    this.#tryWrite = tryWrite;
    this.#joinsLines = joinsLines;
  }

  write(line: string | Uint8Array): void {
    // A small Buffer would keep all 64 KiB of Node.js's pool alive.
    const bytes = new Uint8Array(Buffer.from(line));
    if (this.#sizeBytes + bytes.length > KEPT_BYTES) this.droppedLines += 1;
    else {
      this.#lines.push(bytes);
      this.#sizeBytes += bytes.length;
    }
    this.#flush();
  }

  /** Blocks until all is written, the output fails, or the time is up. */
  finish(withinMs: number): void {
    const untilMs = performance.now() + withinMs;
    const never = new Int32Array(new SharedArrayBuffer(4));
    while (this.#flush() === 'EAGAIN' && performance.now() < untilMs) Atomics.wait(never, 0, 0, 1);
  }

  /** Returns the error code that stopped it, if any. */
  #flush(): unknown {
    while ((this.#writing ??= this.#next()) !== undefined) {
      const result = this.#tryWrite(this.#writing);
      const isWritten = typeof result === 'number';
      if (!isWritten && (this.#joinsLines || !GONE.includes(result))) {
        (this.#timer ??= setTimeout(() => this.#flush(), RETRY_MS).unref()).refresh();
        return result;
      }
      const count: number = isWritten ? result : this.#writing.length;
      this.#sizeBytes -= count;
      this.#writing = count < this.#writing.length ? this.#writing.subarray(count) : undefined;
      if (!isWritten) this.droppedLines += 1;
      else if (this.#sizeBytes === 0) this.#reportGap();
    }
    return undefined;
  }

  #next(): Uint8Array | undefined {
    const length = this.#lines.size;
    if (!this.#joinsLines || length <= 1) return this.#lines.shift();
    return Buffer.concat(Array.from({ length }, () => this.#lines.shift() ?? new Uint8Array()));
  }

  #reportGap(): void {
    const lines = this.droppedLines - this.#reportedLines;
    this.#reportedLines = this.droppedLines;
    if (lines > 0) this.onGap?.(lines);
  }
}

/** By file, so that two streams to one file keep their order. */
const outputs = new Map<string, BoundedOutput>();

/**
 * Keeps every later write to standard output and standard error from blocking or failing, including
 * those of Node.js and of dependencies. Returns standard output.
 */
export function boundOutputs(): BoundedOutput {
  bound(process.stderr);
  return bound(process.stdout);
}

/** Counts the lines that this process has dropped. */
export function droppedLines(): number {
  return outputs.values().reduce((sum, output) => sum + output.droppedLines, 0);
}

type StandardStream = typeof process.stdout | typeof process.stderr;

function bound(stream: StandardStream): BoundedOutput {
  const stats = fstatSync(stream.fd);
  const file = `${stats.dev} ${stats.ino}`;
  const isFile = stats.isFile();
  const output =
    outputs.get(file) ??
    new BoundedOutput(isFile ? fileWriter(stream.fd) : streamWriter(stream), isFile);
  if (!outputs.has(file))
    process.once('exit', () => output.finish(isFile ? EXIT_MS.file : EXIT_MS.stream));
  outputs.set(file, output);
  // A supervisor that runs in this process, such as pm2, collects these writes itself.
  if (Object.hasOwn(stream, 'write')) return output;
  stream.write = (chunk: string | Uint8Array, ...rest: unknown[]): boolean => {
    output.write(chunk);
    const done = rest.at(-1);
    if (typeof done === 'function') process.nextTick(done);
    return true;
  };
  return output;
}

/** Writes to a pipe, socket or terminal. */
function streamWriter(stream: StandardStream): TryWrite {
  const handle = Reflect.get(stream, '_handle') as { setBlocking(on: boolean): void } | undefined;
  return (bytes) => {
    // Any process that shares the descriptor can change its mode, as a worker does when it starts.
    handle?.setBlocking(false);
    try {
      return writeSync(stream.fd, bytes);
    } catch (error) {
      return errorCode(error);
    } finally {
      if (stream.isTTY) handle?.setBlocking(true);
    }
  };
}

const FILE_THREAD = `
const { port, fd } = require('node:worker_threads').workerData;
port.on('message', (bytes) => {
  try {
    port.postMessage(require('node:fs').writeSync(fd, bytes));
  } catch (error) {
    port.postMessage(error.code);
  }
});`;

/** A file has no non-blocking mode. It gets its own thread, because a hung disk can fill the pool. */
function fileWriter(fd: number): TryWrite {
  const { port1: own, port2: port } = new MessageChannel();
  const options = { eval: true, execArgv: [], env: {}, transferList: [port] };
  new Worker(FILE_THREAD, { workerData: { port, fd }, ...options }).unref();
  let isWriting = false;
  return (bytes) => {
    if (!isWriting) own.postMessage(bytes);
    const result: unknown = receiveMessageOnPort(own)?.message;
    isWriting = result === undefined;
    return result ?? 'EAGAIN';
  };
}
