import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync, rmSync } from 'node:fs';
import { get } from 'node:http';
import type { Endpoint } from '../../src/client/transport.js';
import { ended, readyAddresses, type ReadyAddresses } from '../real-cluster.js';

const CHECK_MS = 1_000;

/** A period in which a process could not serve its own Redis clients. */
export interface Outage {
  readonly cause: 'killed' | 'paused' | 'isolated';
  endMs: number;
}

export interface Build {
  readonly launcher: string;
  /** Whether this is release 0.3.0. */
  readonly isOld: boolean;
}

interface ServerOptions {
  readonly name: string;
  readonly host: string;
  readonly command: readonly string[];
  readonly readyFile: string;
  readonly logFile: string;
  /** Ends the run. The server aborts it if it exits unexpectedly. */
  readonly run: AbortController;
}

/** A node or router that keeps its addresses and its log across restarts. */
export class Server {
  readonly name: string;
  addresses: Required<Omit<ReadyAddresses, 'peer'>>;
  isOld = false;
  /** The latest one. */
  outage: Outage | undefined;
  readonly #options: ServerOptions;
  #child: ChildProcess | undefined;
  #mayExit = false;

  constructor(options: ServerOptions) {
    this.name = options.name;
    this.#options = options;
    const free = `${options.host}:0`;
    this.addresses = { listen: free, http: free, redis: free };
  }

  get pid(): number {
    return this.#child?.pid ?? NaN;
  }

  /** Whether the process runs and its addresses are known. */
  get isRunning(): boolean {
    const isAlive = this.#child?.exitCode === null && this.#child.signalCode === null;
    return isAlive && !this.addresses.listen.endsWith(':0');
  }

  endpoint(listener: 'listen' | 'http' | 'redis'): Endpoint {
    return { host: this.#options.host, port: Number(this.addresses[listener].split(':')[1]) };
  }

  /** Asks `/readyz`, as a load balancer does. */
  isReady(): Promise<boolean> {
    return new Promise((resolve) => {
      get(
        `http://${this.addresses.http}/readyz`,
        { signal: AbortSignal.timeout(CHECK_MS) },
        (response) => {
          resolve(response.resume().statusCode === 200);
        },
      ).on('error', () => resolve(false));
    });
  }

  /** Starts the process, and waits for nothing but its ready file. */
  async start({ launcher, isOld }: Build): Promise<void> {
    const { command, readyFile, logFile, run } = this.#options;
    run.signal.throwIfAborted();
    rmSync(readyFile, { force: true });
    const { listen, http, redis } = this.addresses;
    const addresses = ['--listen', listen, '--http-listen', http, '--redis-listen', redis];
    const log = openSync(logFile, 'a');
    const child = spawn(
      process.execPath,
      [launcher, ...command, ...addresses, '--ready-file', readyFile],
      {
        stdio: ['ignore', log, log],
        env: defaultEnvironment(),
      },
    );
    closeSync(log);
    this.#child = child;
    this.#mayExit = false;
    this.isOld = isOld;
    child.once('exit', (code, signal) => {
      if (run.signal.aborted || (this.#mayExit && (code === 0 || signal === 'SIGKILL'))) return;
      const last = readFileSync(logFile, 'utf8').trim().split('\n').slice(-3).join('\n');
      run.abort(new Error(`${this.name} exited with ${code ?? signal}:\n${last}`));
    });
    this.addresses = { redis, ...(await readyAddresses(child, readyFile)) };
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal);
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    this.#mayExit = true;
    await ended(this.#child, signal);
  }

  /** Waits for the process to exit by itself. */
  async exited(): Promise<void> {
    this.#mayExit = true;
    if (this.#child !== undefined) await once(this.#child, 'exit');
  }
}

/** The user's settings and current context must not reach the benchmark's processes. */
export function defaultEnvironment(): NodeJS.ProcessEnv {
  const kept = Object.entries(process.env).filter(([name]) => !name.startsWith('KV_'));
  return { ...Object.fromEntries(kept), XDG_CONFIG_HOME: '/nonexistent' };
}
