import { closeSync, constants, fstatSync, openSync } from 'node:fs';
import { Socket } from 'node:net';
import { isDeepStrictEqual } from 'node:util';
import type { Interfaces } from '@oclif/core';
import type { KvClient } from '../client/client.js';
import type { SecurityOptions } from '../client/credentials.js';
import type { Endpoint } from '../client/transport.js';
import { BaseCommand } from './base-command.js';
import type { ClusterOptions } from './connect.js';
import { chooseEndpoints, respondingAddress } from './endpoints.js';
import type { GivenFlags } from './errors/advice.js';
import { Interrupted, type Failure } from './errors/exit-codes.js';
import { unreachableError } from './errors/unreachable-error.js';
import { CONNECTION_FLAGS, RACK_FLAG } from './flags.js';
import { ReaderGone } from './output/output.js';
import { cleanText } from './output/show-key.js';
import { chooseDestination, type Destination } from './security/destination.js';
import { LOGIN_FLAGS } from './security/login-flags.js';
import type { SharedConnection, ShellStart } from './shell/shared-connection.js';
import { variableNotes } from './variables.js';

export type ConnectionFlags = Interfaces.InferredFlags<typeof CONNECTION_FLAGS>;

/** A command that connects to a running cluster and always closes the connection. */
export abstract class ClientCommand extends BaseCommand {
  /** The type omits the login flags, which only this class reads. */
  static override baseFlags: typeof BaseCommand.baseFlags & typeof CONNECTION_FLAGS = {
    ...BaseCommand.baseFlags,
    ...CONNECTION_FLAGS,
    ...LOGIN_FLAGS,
  };

  /**
   * True for commands that stream until stopped. They exit when the reader closes standard output.
   */
  protected readonly follows: boolean = false;
  /**
   * True for commands that would not notice a node whose release is too old. Only a description, a
   * status and a session show the release.
   */
  protected readonly describesFirst: boolean = false;
  /** The flags on the command line that choose the cluster and the login. */
  protected connectionFlags: GivenFlags = {};
  #endpointsNamed = true;
  #destination: Destination = { endpoint: undefined, login: {} };
  #security: Promise<SecurityOptions> | undefined;
  /** The shell's connection, unless the command's flags choose another. */
  #shared: SharedConnection | undefined;
  readonly #onInterrupt = new Set<() => Promise<void>>();
  readonly #beforeClose: (() => Promise<void>)[] = [];

  protected override async prepareConnection(typed: GivenFlags): Promise<GivenFlags> {
    const names = ['endpoint', ...Object.keys(LOGIN_FLAGS)];
    const { shell } = this;
    const all = shell?.flagsWith(typed) ?? typed;
    this.connectionFlags = Object.fromEntries(names.map((name) => [name, all[name]]));
    this.#shared = names.some((name) => name in typed) ? undefined : shell;
    this.#destination =
      this.#shared?.start.destination ??
      (await chooseDestination(this.connectionFlags, process.env));
    const { endpoint, context, skipped } = this.#destination;
    this.contextName = context;
    if (this.#shared !== undefined) {
      await this.checkShared(this.#shared);
      return {};
    }
    for (const text of variableNotes(process.env, endpoint)) await this.note(text);
    if (skipped !== undefined)
      await this.note(
        `connecting without TLS: the context ${skipped} does not list this endpoint; to use its login, add --context ${skipped}`,
      );
    return this.connectionFlags;
  }

  /** Returns what a shell needs to connect as this command would. @throws KvError, Interrupted */
  protected async connectionStart(flags: ConnectionFlags): Promise<ShellStart> {
    return {
      flags: this.connectionFlags,
      destination: this.#destination,
      endpoints: this.endpoints(),
      security: await this.security(),
      dialTimeoutMs: flags['dial-timeout'],
      timeoutMs: flags.timeout,
      clusterChoice: this.clusterOptions().clusterChoice,
    };
  }

  /** Moves a shell to another node if its own has failed, and says so. @throws Interrupted */
  protected async checkShared(shared: SharedConnection): Promise<void> {
    try {
      const moved = await untilInterrupted((signal) => shared.check(this.clusterOptions(), signal));
      if (moved !== undefined) await this.note(cleanText(moved));
    } catch (error) {
      throw error instanceof Interrupted ? new Interrupted('nothing was done') : error;
    }
  }

  /** Reads the login once, so that a command prompts at most once. @throws KvError, Interrupted */
  protected async security(): Promise<SecurityOptions> {
    const { login } = this.#destination;
    if (Object.values(login).every((value) => value === undefined)) return {};
    const start = this.shell?.start;
    if (start && isDeepStrictEqual(start.destination.login, login)) return start.security;
    const { loadLogin } = await import('./security/load-login.js');
    return await (this.#security ??= loadLogin(login, process.env));
  }

  /**
   * Runs `use` with a client. Ctrl-C aborts `signal` and stops the command.
   * @throws KvError, Interrupted
   */
  async withClient<T>(
    flags: ConnectionFlags,
    use: (client: KvClient, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { timeoutMs, dialTimeoutMs } = this.#shared?.start ?? {};
    const isAlike = flags.timeout === timeoutMs && flags['dial-timeout'] === dialTimeoutMs;
    const shared = isAlike && this.#rackIn(flags) === undefined ? this.#shared : undefined;
    const client =
      shared?.client(this.clusterOptions()) ?? (await this.connect(flags, this.endpoints()));
    try {
      const run = this.follows ? whileRead : untilInterrupted;
      return await run(async (signal) => {
        if (this.describesFirst) await client.describe();
        return await use(client, signal);
      }).finally(() => Promise.all(this.#beforeClose.splice(0).map((release) => release())));
    } catch (error) {
      // Closing the client is what stops the work that the command leaves behind.
      shared?.close();
      const [report] = this.#onInterrupt;
      if (report !== undefined && error instanceof Interrupted) {
        await report();
        throw new Interrupted('');
      }
      throw error;
    } finally {
      if (shared === undefined) client.close();
    }
  }

  /**
   * Has `report` say what Ctrl-C leaves behind, before `withClient` ends. Only the first of several
   * runs. Returns an unsubscribe function.
   */
  onInterrupt(report: () => Promise<void>): () => void {
    this.#onInterrupt.add(report);
    return () => this.#onInterrupt.delete(report);
  }

  /** Has `release` free what the command holds on the nodes, however `withClient` ends. */
  beforeClose(release: () => Promise<void>): void {
    this.#beforeClose.push(release);
  }

  /** Returns the initial endpoints. @throws KvError KV_USAGE */
  endpoints(): readonly Endpoint[] {
    const choice = chooseEndpoints(this.#destination.endpoint, process.env);
    this.#endpointsNamed = choice.named;
    return this.#shared?.endpoints ?? choice.endpoints;
  }

  /**
   * Says where a bulk write is about to go, because a forgotten -n or -e leads elsewhere.
   * @throws KvError if no endpoint responds
   */
  async noteTarget(client: KvClient, action: string, namespace = 'default'): Promise<void> {
    if (this.wantsJson || this.quiet) return;
    const address = await respondingAddress(client);
    await this.note(cleanText(`${action} namespace ${namespace} at ${address}`));
  }

  /**
   * Creates a client that the caller must close. Loads gRPC lazily so that earlier failures are
   * fast.
   */
  async connect(flags: ConnectionFlags, endpoints: readonly Endpoint[]): Promise<KvClient> {
    const { connect } = await import('./connect.js');
    const options = this.clusterOptions();
    const rack = this.#rackIn(flags);
    return connect({
      endpoints,
      dialTimeoutMs: flags['dial-timeout'],
      timeoutMs: flags.timeout,
      security: await this.security(),
      ...options,
      // Only a client that knows the ring can find the replica in its rack.
      ...(rack !== undefined && { overrides: { routing: 'token', rack, ...options.overrides } }),
    });
  }

  #rackIn(flags: ConnectionFlags): string | undefined {
    if ({ ...this.ctor.flags }['rack'] !== RACK_FLAG.rack) return undefined;
    return (flags as { readonly rack?: string }).rack || undefined;
  }

  /** The default endpoints belong to one cluster, so they do not vote. */
  protected clusterOptions(): ClusterOptions {
    return {
      clusterChoice: this.#endpointsNamed ? 'majority' : 'first',
      onWarning: ({ code, message }) => this.warnOnce({ code, message }),
    };
  }

  protected override failureOf(thrown: unknown): Failure {
    const failure = super.failureOf(thrown);
    if (failure.error.code !== 'KV_UNREACHABLE') return failure;
    return {
      ...failure,
      error: unreachableError(failure.error, this.#endpointsNamed, this.contextName),
    };
  }
}

/** Subscribes to an event that aborts a command, and returns an unsubscribe function. */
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

/** Runs `use` until it finishes or the user presses Ctrl-C. A second Ctrl-C kills the process. */
export async function untilInterrupted<T>(use: (signal: AbortSignal) => Promise<T>): Promise<T> {
  return await unlessEnded(use, [ctrlC]);
}

/**
 * Like `untilInterrupted`, but also stops when the reader closes standard output, as in `kv events
 * -f | head -n 1`.
 * @throws ReaderGone, Interrupted
 */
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

/** The subset of Node.js's internal socket handle used here. */
interface Handle {
  /** Returns 0 or a negative error number. */
  open(fd: number): number;
  close(): void;
}

interface TcpBinding {
  readonly TCP: new (type: number) => Handle;
  readonly constants: { readonly SOCKET: number };
}

/**
 * Calls `gone` when a pipe loses its last reader, without writing to the pipe. Returns an
 * unsubscribe function.
 *
 * The kernel reports an error on such a pipe immediately. However, Node.js polls a pipe for errors
 * only while reading, and it refuses to read from the write end. A TCP socket handle has no such
 * check: no data ever arrives, and the read after the error fails. Where this does not work
 * (another file type, a later Node.js), the next write fails as usual.
 */
export function onReaderGone(descriptor: number, gone: () => void): () => void {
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

/** Returns a socket that fails when the pipe has no reader, or undefined if unsupported. */
function errorsOf(descriptor: number): Socket | undefined {
  const { binding } = process as { readonly binding?: (name: string) => unknown };
  if (binding === undefined || !fstatSync(descriptor).isFIFO()) return undefined;
  let own: number | undefined;
  try {
    // Open a separate descriptor: Node.js allows only one handle to poll each descriptor.
    own = openSync(`/dev/fd/${descriptor}`, constants.O_WRONLY | constants.O_NONBLOCK);
    const { TCP, constants: types } = binding('tcp_wrap') as TcpBinding;
    const handle = new TCP(types.SOCKET);
    if (handle.open(own) === 0) {
      own = undefined;
      return new Socket({ handle, readable: true, writable: false } as object);
    }
    handle.close();
  } catch {
    // Unsupported here. The next write will detect the closed pipe.
  }
  if (own !== undefined) closeSync(own);
  return undefined;
}
