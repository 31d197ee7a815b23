import { MessageChannel, type MessagePort, type Worker } from 'node:worker_threads';
import { KvError, type ErrorCode } from '../../core/errors.js';
import { errorMessage } from '../../stdx/as-error.js';
import { unlessAborted } from '../../stdx/on-abort.js';
import { startThread } from '../start-thread.js';

/** An unused thread ends after this time, which frees the SDK's memory. */
const IDLE_MS = 60_000;

export interface S3Target {
  readonly bucket: string;
  /** Defaults to the one that the environment names, or else Amazon's. */
  readonly endpoint?: string | undefined;
  /** Whether requests name the bucket in their path, as by default, or in their host. */
  readonly addressing?: 'path' | 'virtual' | undefined;
  /** The first delay of a retry, and the longest silence of a connection. */
  readonly limits?: { readonly baseMs: number; readonly silenceMs: number };
}

export type S3Job =
  | { readonly kind: 'list'; readonly key: string }
  | { readonly kind: 'read'; readonly key: string; readonly maxBytes: number }
  | { readonly kind: 'write'; readonly key: string; readonly bytes: number }
  | { readonly kind: 'remove'; readonly keys: readonly string[] };

export interface S3Reply {
  readonly value?: unknown;
  readonly error?: { readonly code: ErrorCode; readonly message: string };
}

interface Thread {
  readonly worker: Worker;
  readonly calls: Set<S3Call>;
  readonly idle: NodeJS.Timeout;
}

/** By their environment, as JSON. */
const threads = new Map<string, Thread>();

/** One job in the S3 thread. Each message on its port gets one reply, and closing cancels it. */
export class S3Call {
  readonly #thread: Thread;
  readonly #port: MessagePort;
  #reply = Promise.withResolvers<S3Reply>();
  #end: S3Reply | undefined;

  constructor(variables: string, target: S3Target, job: S3Job) {
    const { port1, port2: port } = new MessageChannel();
    this.#thread = threads.get(variables) ?? newThread(variables);
    this.#thread.calls.add(this);
    this.#thread.worker.ref();
    this.#thread.worker.postMessage({ port, target, job }, [port]);
    this.#port = port1.on('message', (reply: S3Reply) => this.#reply.resolve(reply));
  }

  /** Returns the job's next value, or undefined at its end. The thread keeps the deadlines. */
  async next<T>(chunk?: Uint8Array, signal?: AbortSignal): Promise<T | undefined> {
    signal?.throwIfAborted();
    const { promise } = (this.#reply = Promise.withResolvers<S3Reply>());
    this.#port.postMessage({ chunk });
    const reply = this.#end ?? (await (signal ? unlessAborted(promise, signal) : promise));
    signal?.throwIfAborted();
    if (reply?.error) throw new KvError(reply.error.code, reply.error.message);
    return reply?.value as T | undefined;
  }

  /** Yields the remaining values, and then closes. */
  async *rest<T>(): AsyncIterable<T> {
    try {
      for (let value; (value = await this.next<T>()) !== undefined;) yield value;
    } finally {
      this.close();
    }
  }

  [Symbol.dispose](): void {
    this.close();
  }

  close(message = 'the S3 request has ended'): void {
    this.#reply.resolve((this.#end ??= { error: { code: 'KV_IO_FAILED', message } }));
    this.#port.close();
    this.#thread.calls.delete(this);
    this.#thread.idle.refresh();
    if (this.#thread.calls.size === 0) this.#thread.worker.unref();
  }
}

function newThread(variables: string): Thread {
  const worker = startThread('s3-worker', import.meta.url, {
    env: {
      // The warning is about later releases of the SDK than the one in our bundle.
      AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED: 'true',
      ...(JSON.parse(variables) as NodeJS.ProcessEnv),
    },
  });
  const calls = new Set<S3Call>();
  const end = (error?: unknown): void => {
    if (threads.get(variables) === thread) threads.delete(variables);
    for (const call of calls) call.close(`the S3 client stopped: ${errorMessage(error)}`);
    void worker.terminate();
  };
  const idle = setTimeout(() => calls.size > 0 || end(), IDLE_MS).unref();
  const thread = { worker: worker.on('error', end), calls, idle };
  threads.set(variables, thread);
  return thread;
}
