import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { StagedProcess, type ProcessEnd, type SpawnOptions } from './staged-process.js';

/** The exit status and output of a command. */
export interface CommandEnd extends ProcessEnd {
  readonly stdout: string;
  readonly stderr: string;
}

interface StageOptions extends Pick<SpawnOptions, 'env' | 'launcher' | 'nodeOptions'> {
  /** An existing directory to use instead of a new one. */
  readonly dir?: string;
}

/** The processes and files of one test file or benchmark. `clear` removes them all. */
export class Stage {
  readonly dir: string;
  readonly #processes: StagedProcess[] = [];
  readonly #defaults: StageOptions;

  /** `options` apply to every start of kv. */
  constructor(parent = tmpdir(), options: StageOptions = {}) {
    this.dir = options.dir ?? mkdtempSync(join(parent, 'kv-e2e-'));
    this.#defaults = options;
  }

  /** Starts `kv` and tracks the process. */
  kv(args: readonly string[], options: Omit<SpawnOptions, 'home'> = {}): StagedProcess {
    const { launcher = this.#defaults.launcher } = options;
    return this.#keep(
      StagedProcess.kv(args, { ...this.#defaults, ...options, launcher, home: this.dir }),
    );
  }

  /** Starts any program and tracks the process. */
  run(command: readonly string[], options: Omit<SpawnOptions, 'home'> = {}): StagedProcess {
    return this.#keep(StagedProcess.run(command, { ...options, home: this.dir }));
  }

  /** Runs `kv` until it exits. */
  async command(
    args: readonly string[],
    options: Omit<SpawnOptions, 'home'> = {},
  ): Promise<CommandEnd> {
    const process = this.kv(args, options);
    const end = await process.ended;
    return { ...end, stdout: process.stdout, stderr: process.stderr };
  }

  /** Runs `kv ... --json` until it exits, and parses the output. */
  async json(args: readonly string[]): Promise<JsonEnd> {
    const end = await this.command([...args, '--json']);
    // Every command prints this envelope. Each test asserts the fields that it uses.
    return { ...end, document: JSON.parse(end.stdout) as JsonEnd['document'] };
  }

  /** Signals all processes at once, and waits until they exit. */
  async stop(signal: NodeJS.Signals): Promise<void> {
    await Promise.all(this.#processes.map((process) => process.stop(signal)));
  }

  /** Kills all processes and deletes all files. */
  async clear(): Promise<void> {
    await this.stop('SIGKILL');
    rmSync(this.dir, { recursive: true, force: true });
  }

  #keep(process: StagedProcess): StagedProcess {
    this.#processes.push(process);
    return process;
  }
}

/** A command with its JSON document. */
export interface JsonEnd extends CommandEnd {
  readonly document: {
    readonly schemaVersion: number;
    readonly command: string;
    readonly result?: unknown;
    readonly error?: { readonly code: string; readonly exit: number; readonly message: string };
  };
}
