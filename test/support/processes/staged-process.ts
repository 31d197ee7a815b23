import { spawn, type ChildProcess, type StdioOptions } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

/** The root of the project: where `npm` and `bin/run.js` are run. */
export const ROOT = fileURLToPath(new URL('../../..', import.meta.url));

/** How long to wait for a line of output. */
const LINE_MS = 40_000;

export interface ProcessEnd {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export interface SpawnOptions {
  /** Variables to add to a minimal environment. */
  readonly env?: Readonly<NodeJS.ProcessEnv> | undefined;
  /** The test directory for home, state and temporary files. */
  readonly home: string;
  readonly stdin?: string | undefined;
  /** Defaults to the project root. */
  readonly cwd?: string | undefined;
  /** The `bin/run.js` of another build of kv. */
  readonly launcher?: string | undefined;
  /** Options for the Node.js that runs kv, such as `--cpu-prof`. */
  readonly nodeOptions?: readonly string[] | undefined;
}

export function environmentOf({ home, env }: SpawnOptions): NodeJS.ProcessEnv {
  return { PATH: process.env['PATH'], HOME: home, XDG_STATE_HOME: home, TMPDIR: home, ...env };
}

interface LineWaiter {
  readonly pattern: RegExp;
  readonly found: (line: string) => void;
  readonly ended: (error: Error) => void;
}

/** A child process with output lines that a test can wait for. It never outlives its test file. */
export class StagedProcess {
  readonly ended: Promise<ProcessEnd>;
  readonly #child: ChildProcess;
  readonly #lines: string[] = [];
  readonly #waiters = new Set<LineWaiter>();
  #stdout = '';
  #stderr = '';
  #end: ProcessEnd | undefined;

  private constructor(child: ChildProcess) {
    this.#child = child;
    child.stdout?.setEncoding('utf8').on('data', (text: string) => (this.#stdout += text));
    child.stderr?.setEncoding('utf8').on('data', (text: string) => (this.#stderr += text));
    for (const stream of [child.stdout, child.stderr])
      if (stream) createInterface({ input: stream }).on('line', (line) => this.#line(line));
    this.ended = once(child, 'close').then(([code, signal]) => {
      // These are the documented arguments of the `close` event.
      this.#end = { code: code as number | null, signal: signal as NodeJS.Signals | null };
      for (const waiter of this.#waiters) waiter.ended(this.#missing(waiter.pattern));
      return this.#end;
    });
  }

  /** Starts `kv` from the built program. */
  static kv(args: readonly string[], options: SpawnOptions): StagedProcess {
    const { launcher = `${ROOT}/bin/run.js`, nodeOptions = [] } = options;
    return StagedProcess.run([process.execPath, ...nodeOptions, launcher, ...args], options);
  }

  /** Starts any program. */
  static run([program = '', ...args]: readonly string[], options: SpawnOptions): StagedProcess {
    const { stdin, cwd = ROOT } = options;
    const stdio: StdioOptions = [stdin === undefined ? 'ignore' : 'pipe', 'pipe', 'pipe'];
    const child = spawn(program, args, { cwd, stdio, env: environmentOf(options) });
    if (stdin !== undefined) child.stdin?.end(stdin);
    return new StagedProcess(child);
  }

  get pid(): number {
    const { pid } = this.#child;
    if (pid === undefined) throw new Error('the process was not started');
    return pid;
  }

  get running(): boolean {
    return this.#end === undefined;
  }

  get stdout(): string {
    return this.#stdout;
  }

  get stderr(): string {
    return this.#stderr;
  }

  /**
   * Returns the first matching line of past or future output. Rejects on a timeout or if the
   * process exits first.
   */
  async line(pattern: RegExp): Promise<string> {
    const message = this.#lines.find((line) => pattern.test(line));
    if (message !== undefined) return message;
    if (!this.running) throw this.#missing(pattern);
    return await new Promise((resolve, reject) => {
      const waiter = { pattern, found: resolve, ended: reject };
      this.#waiters.add(waiter);
      setTimeout(() => {
        if (this.#waiters.delete(waiter)) reject(this.#missing(pattern));
      }, LINE_MS).unref();
    });
  }

  /** Passes all past and future output to `write`. */
  copyOutput(write: (text: string) => void): void {
    write(this.#stdout + this.#stderr);
    for (const stream of [this.#child.stdout, this.#child.stderr]) stream?.on('data', write);
  }

  signal(name: NodeJS.Signals): void {
    this.#child.kill(name);
  }

  /** Sends a signal and waits until the process exits. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<ProcessEnd> {
    this.signal(signal);
    return await this.ended;
  }

  /** Sends SIGKILL and waits until the process exits. */
  async kill(): Promise<void> {
    await this.stop('SIGKILL');
  }

  #line(line: string): void {
    this.#lines.push(line);
    for (const waiter of this.#waiters) {
      if (!waiter.pattern.test(line)) continue;
      this.#waiters.delete(waiter);
      waiter.found(line);
    }
  }

  #missing(pattern: RegExp): Error {
    const { code, signal } = this.#end ?? { code: 'running', signal: null };
    const last = this.#lines.slice(-10).join('\n');
    return new Error(
      `the process (${String(code ?? signal)}) did not print ${String(pattern)}:\n${last}`,
    );
  }
}

/** True while a process with this id exists. */
export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}
