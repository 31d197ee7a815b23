import { closeSync, constants, fstatSync, openSync } from 'node:fs';
import { Socket } from 'node:net';
import type { Interfaces } from '@oclif/core';
import type { KvClient } from '../client/client.js';
import type { Endpoint } from '../client/transport.js';
import { BaseCommand } from './base-command.js';
import { chooseEndpoints } from './endpoints.js';
import { Interrupted, type Failure } from './exit-codes.js';
import { CONNECTION_FLAGS } from './flags.js';
import { ReaderGone } from './output.js';
import { unreachableError } from './unreachable-error.js';

export type ConnectionFlags = Interfaces.InferredFlags<typeof CONNECTION_FLAGS>;

/** A command that asks a running cluster: finds its nodes, and always hangs up. */
export abstract class ClientCommand extends BaseCommand {
  static override baseFlags = { ...BaseCommand.baseFlags, ...CONNECTION_FLAGS };

  /** True for commands that show what happens until they are stopped: they end when nobody reads any more. */
  protected readonly follows: boolean = false;
  #endpointsNamed = true;

  /** Lends a client to `use`; Ctrl-C aborts `signal` and ends the command. @throws KvError, Interrupted */
  protected async withClient<T>(
    flags: ConnectionFlags,
    use: (client: KvClient, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const client = await this.connect(flags, this.endpoints(flags));
    try {
      const run = this.follows ? whileRead : untilInterrupted;
      return await run((signal) => use(client, signal));
    } finally {
      client.close();
    }
  }

  /** Nodes to begin with. @throws KvError KV_USAGE */
  protected endpoints(flags: ConnectionFlags): readonly Endpoint[] {
    const choice = chooseEndpoints(flags.endpoint, process.env);
    this.#endpointsNamed = choice.named;
    return choice.endpoints;
  }

  /** A client that the caller closes; gRPC is loaded here, so that commands that fail before need not wait for it. */
  protected async connect(
    flags: ConnectionFlags,
    endpoints: readonly Endpoint[],
  ): Promise<KvClient> {
    const { connect } = await import('./connect.js');
    return connect({
      endpoints,
      dialTimeoutMs: flags['dial-timeout'],
      timeoutMs: flags.timeout,
    });
  }

  protected override failureOf(thrown: unknown): Failure {
    const failure = super.failureOf(thrown);
    if (failure.error.code !== 'KV_UNREACHABLE') return failure;
    return { ...failure, error: unreachableError(failure.error, this.#endpointsNamed) };
  }
}

/** What may end a command before its time: calls back with the reason, and returns how to stop listening. */
type Ending = (end: (reason: Error) => void) => () => void;

const ctrlC: Ending = (end) => {
  const interrupt = (): void => {
    end(new Interrupted());
  };
  process.once('SIGINT', interrupt);
  return () => process.removeListener('SIGINT', interrupt);
};

const readerGone: Ending = (end) =>
  onReaderGone(process.stdout.fd, () => {
    end(new ReaderGone());
  });

/** Runs `use` until it ends or the user presses Ctrl-C; a second Ctrl-C ends the process as the system does. */
export async function untilInterrupted<T>(use: (signal: AbortSignal) => Promise<T>): Promise<T> {
  return await unlessEnded(use, [ctrlC]);
}

/** The same, but also ends when the reader of standard output is gone: `kv events -f | head -n 1`. @throws ReaderGone, Interrupted */
export async function whileRead<T>(use: (signal: AbortSignal) => Promise<T>): Promise<T> {
  return await unlessEnded(use, [ctrlC, readerGone]);
}

async function unlessEnded<T>(
  use: (signal: AbortSignal) => Promise<T>,
  endings: readonly Ending[],
): Promise<T> {
  const controller = new AbortController();
  let end: (reason: Error) => void = () => undefined;
  const ended = new Promise<never>((_resolve, reject) => {
    end = (reason) => {
      controller.abort(reason);
      reject(reason);
    };
  });
  const stops = endings.map((listen) => listen(end));
  try {
    return await Promise.race([use(controller.signal), ended]);
  } finally {
    for (const stop of stops) stop();
  }
}

/** The part of the handle of a socket in Node.js that is used here. */
interface Handle {
  /** 0, or a negative error number. */
  open(fd: number): number;
  close(): void;
}

interface TcpBinding {
  readonly TCP: new (type: number) => Handle;
  readonly constants: { readonly SOCKET: number };
}

/**
 * Calls `gone` when the pipe that a descriptor writes to has no reader left, without writing to it; returns how to stop.
 *
 * The system reports an error on such a pipe at once, but Node.js polls a pipe for errors only while it reads from it, which it
 * refuses at the writing end. The handle of a TCP socket does not refuse: nothing ever comes, and the read that follows the error
 * fails. Where this is not possible (another kind of file, a later Node.js), the next write fails as it always did.
 */
function onReaderGone(descriptor: number, gone: () => void): () => void {
  const socket = errorsOf(descriptor);
  if (socket === undefined) return () => undefined;
  socket.once('error', gone);
  socket.resume();
  socket.unref();
  return () => {
    socket.removeListener('error', gone);
    socket.on('error', () => undefined);
    socket.destroy();
  };
}

/** A socket that fails when the pipe has no reader; undefined where there is none to be had. */
function errorsOf(descriptor: number): Socket | undefined {
  const { binding } = process as { readonly binding?: (name: string) => unknown };
  if (binding === undefined || !fstatSync(descriptor).isFIFO()) return undefined;
  let own: number | undefined;
  try {
    // A descriptor of its own: Node.js polls each for one handle only.
    own = openSync(`/dev/fd/${descriptor}`, constants.O_WRONLY | constants.O_NONBLOCK);
    const { TCP, constants: types } = binding('tcp_wrap') as TcpBinding;
    const handle = new TCP(types.SOCKET);
    if (handle.open(own) === 0) {
      own = undefined;
      return new Socket({ handle, readable: true, writable: false } as object);
    }
    handle.close();
  } catch {
    // Not here: the next write will tell.
  }
  if (own !== undefined) closeSync(own);
  return undefined;
}
