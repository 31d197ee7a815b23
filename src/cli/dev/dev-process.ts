import { spawn, type ChildProcess } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, openSync, rmSync, watch } from 'node:fs';
import { basename, dirname } from 'node:path';
import { badUsage, KvError } from '../../core/errors.js';
import { within } from '../../env/within.js';
import { oneCoreFlags } from '../../host/one-core.js';
import { SystemClock } from '../../host/system-clock.js';
import { nodePaths, type NodePaths } from './dev-dir.js';
import { devHint } from './dev-hint.js';
import { signalGroup, type DevNodeState, type DevProcessView } from '../../host/dev-state.js';
import { endOfLog, failedStart } from './failed-start.js';
import { withSparePorts } from './ports.js';

const READY_MS = 30_000;
const PORT_ATTEMPTS = 8;

export type OwnAddresses = Pick<DevProcessView, 'listen' | 'http'> & { readonly peer?: string };

export interface DevProcessOptions<Addresses extends OwnAddresses> {
  readonly dir: string;
  readonly name: string;
  /** The arguments of `kv`, without those that nodes and routers share. */
  readonly command: readonly string[];
  readonly addresses: Addresses;
  /** No peer knows this address, so it may always change. */
  readonly redis: string;
  /** No other member expects it at `addresses`, so its first start may take others. */
  readonly mayMove: boolean;
  /** The launcher that starts `kv`. */
  readonly binary: string;
  /** Called on every state change. */
  readonly changed: () => void;
}

/**
 * One node or router of the local cluster. It has its own process group, so Ctrl-C reaches only the
 * supervisor.
 */
export class DevProcess<Addresses extends OwnAddresses = OwnAddresses> {
  readonly name: string;
  readonly #options: DevProcessOptions<Addresses>;
  readonly #paths: NodePaths;
  #addresses: Addresses & { readonly redis: string };
  #mayMove: boolean;
  #isWanted = false;
  #child: ChildProcess | undefined;
  #state: DevNodeState = 'stopped';
  #exited: Promise<void> = Promise.resolve();

  constructor(options: DevProcessOptions<Addresses>) {
    this.name = options.name;
    this.#options = options;
    this.#addresses = { ...options.addresses, redis: options.redis };
    this.#mayMove = options.mayMove;
    this.#paths = nodePaths(options.dir, options.name);
  }

  describe(): DevProcessView & Addresses {
    return {
      name: this.name,
      pid: this.#child?.pid,
      state: this.#state,
      ...this.#addresses,
    };
  }

  running(): boolean {
    return this.#child !== undefined;
  }

  /** @throws KvError KV_USAGE if it is not running */
  mustRun(): void {
    if (this.#child !== undefined) return;
    throw badUsage(`${this.name} is not running`, {
      hints: [this.#hint(`kv dev start ${this.name}`)],
    });
  }

  /** @throws KvError KV_USAGE if it is already running */
  mustNotRun(): void {
    if (this.#child === undefined) return;
    const paused = this.#state === 'paused';
    throw badUsage(`${this.name} ${paused ? 'is paused' : 'is already running'}`, {
      hints: [this.#hint(paused ? `kv dev resume ${this.name}` : 'kv dev status')],
    });
  }

  /** Starts the process and waits until it is ready. @throws KvError its startup error */
  async start(extra: readonly string[]): Promise<void> {
    if (this.#child !== undefined) return;
    mkdirSync(dirname(this.#paths.logFile), { recursive: true, mode: 0o700 });
    this.#isWanted = true;
    for (let attempt = 1; ; attempt++) {
      rmSync(this.#paths.readyFile, { force: true });
      const from = endOfLog(this.#paths.logFile);
      this.#spawn(extra);
      try {
        await this.#ready(from);
        break;
      } catch (error) {
        if (attempt === PORT_ATTEMPTS || !(await this.#moved(error))) throw error;
      }
    }
    this.#mayMove = false;
    this.#enter('running');
  }

  /** Drains the process, and kills it after `graceMs`. */
  async stop(graceMs: number): Promise<void> {
    this.#isWanted = false;
    const child = this.#child;
    if (child === undefined) return;
    // A paused process handles no signals until it resumes.
    if (this.#state === 'paused') this.#signalAll('SIGCONT');
    this.#state = 'stopped';
    child.kill('SIGTERM');
    const timer = setTimeout(() => this.#signalAll('SIGKILL'), graceMs);
    await this.#exited;
    clearTimeout(timer);
  }

  /** Kills the process without draining, like a crash. */
  async kill(): Promise<void> {
    if (this.#child === undefined) return;
    this.#state = 'killed';
    this.#signalAll('SIGKILL');
    await this.#exited;
  }

  pause(): void {
    this.mustRun();
    this.#signalAll('SIGSTOP');
    this.#enter('paused');
  }

  resume(): void {
    this.mustRun();
    this.#signalAll('SIGCONT');
    this.#enter('running');
  }

  /** Signals the process group, which includes a router's workers. */
  #signalAll(signal: NodeJS.Signals): void {
    const pid = this.#child?.pid;
    if (pid !== undefined && !signalGroup(pid, signal)) this.#child?.kill(signal);
  }

  /**
   * A port that was free may be taken before the process binds it, so only that bind decides. After
   * losing a port, this chooses others. Returns whether to start again.
   */
  async #moved(error: unknown): Promise<boolean> {
    if (!(error instanceof KvError && error.code === 'KV_ADDRESS_IN_USE')) return false;
    const { redis } = this.#addresses;
    if (error.subject === redis)
      this.#addresses = { ...this.#addresses, ...(await withSparePorts({ redis })) };
    else if (this.#mayMove) this.#addresses = await withSparePorts(this.#addresses);
    else return false;
    return this.#isWanted && this.#child === undefined;
  }

  #spawn(extra: readonly string[]): void {
    const { command, binary } = this.#options;
    const { listen, peer, http, redis } = this.#addresses;
    const log = openSync(this.#paths.logFile, 'a', 0o600);
    const child = spawn(
      process.execPath,
      [
        ...oneCoreFlags(),
        binary,
        ...command,
        ...['--listen', listen, '--http-listen', http, '--redis-listen', redis],
        ...(peer === undefined ? [] : ['--peer-listen', peer]),
        ...['--ready-file', this.#paths.readyFile, '--log-format', 'json', ...extra],
        // Write a startup error as one log line that the supervisor can parse.
        ...['--output', 'ndjson'],
      ],
      { detached: true, stdio: ['ignore', log, log, 'ipc'], env: withoutSettings(process.env) },
    );
    closeSync(log);
    this.#child = child;
    this.#enter('starting');
    this.#exited = new Promise((resolve) => {
      const gone = (): void => {
        this.#child = undefined;
        this.#enter(this.#state === 'stopped' || this.#state === 'killed' ? this.#state : 'exited');
        resolve();
      };
      child.once('exit', gone);
      child.once('error', gone);
    });
  }

  /**
   * Waits until the ready file appears or the process exits. `from` is the log offset of this
   * start.
   */
  async #ready(from: number): Promise<void> {
    const { readyFile } = this.#paths;
    const abort = new AbortController();
    const appeared = fileAppears(readyFile, abort.signal);
    const exited = this.#exited.then(() => 'exited' as const);
    const first = await within(new SystemClock(), READY_MS, Promise.race([appeared, exited]));
    abort.abort();
    if (first === 'ready') return;
    const why = first === 'exited' ? 'exited' : `is not ready after ${READY_MS / 1000} s`;
    throw failedStart({ name: this.name, why, logFile: this.#paths.logFile, from });
  }

  #hint(command: string): string {
    return devHint(this.#options.dir, command);
  }

  #enter(state: DevNodeState): void {
    this.#state = state;
    this.#options.changed();
  }
}

/** Removes the settings of nodes and routers, because every process would inherit the same values. */
function withoutSettings(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(
    Object.entries(env).filter(([name]) => !/^KV_(NODE|ROUTER)_/.test(name)),
  );
}

/** Resolves once the file exists, including when it is renamed into place. */
function fileAppears(file: string, signal: AbortSignal): Promise<'ready'> {
  return new Promise((resolve) => {
    const watcher = watch(dirname(file), { signal }, (_event, name) => {
      if (name === basename(file) && existsSync(file)) resolve('ready');
    });
    watcher.on('error', () => {
      // Ignore: the exit or the timeout settles the race, and the signal closes the watcher.
    });
    if (existsSync(file)) resolve('ready');
  });
}
