import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Stage } from './stage.js';
import { ROOT, type StagedProcess } from './staged-process.js';

/**
 * A real file system of a given size, which needs Linux but not root. It is a tmpfs in a mount
 * namespace of its own, so it goes when the stage's processes end.
 */
export class SmallDisk {
  /** Where the processes that `kv` starts see it. */
  readonly dir: string;
  readonly #stage: Stage;
  readonly #holder: StagedProcess;

  private constructor(stage: Stage, dir: string, holder: StagedProcess) {
    this.dir = dir;
    this.#stage = stage;
    this.#holder = holder;
  }

  static async mount(stage: Stage, name: string, bytes: number): Promise<SmallDisk> {
    const dir = join(stage.dir, name);
    mkdirSync(dir);
    const script = 'mount -t tmpfs -o "size=$1" tmpfs "$0" && echo mounted && exec sleep infinity';
    const holder = stage.run(['unshare', '-Urm', 'sh', '-c', script, dir, String(bytes)]);
    await holder.line(/^mounted$/);
    return new SmallDisk(stage, dir, holder);
  }

  /** Where this process sees it. */
  get outside(): string {
    return `/proc/${this.#holder.pid}/root${this.dir}`;
  }

  get freeBytes(): number {
    const { bavail, bsize } = statfsSync(this.outside);
    return bavail * bsize;
  }

  get usedBytes(): number {
    const { blocks, bfree, bsize } = statfsSync(this.outside);
    return (blocks - bfree) * bsize;
  }

  /** Starts `kv` where it sees the disk. */
  kv(args: readonly string[]): StagedProcess {
    const launcher = join(ROOT, 'bin', 'run.js');
    return this.#stage.run(['nsenter', ...this.#entering(), process.execPath, launcher, ...args]);
  }

  /** Fills the disk with another program's file. */
  leaveFree(bytes: number): void {
    const path = join(this.outside, 'other-file');
    rmSync(path, { force: true });
    writeFileSync(path, new Uint8Array(this.freeBytes - bytes));
  }

  resize(bytes: number): void {
    this.run(['mount', '--options-mode', 'ignore', '-o', `remount,size=${bytes}`, this.dir]);
  }

  /** Runs a program, such as `mount`, where it sees the disk. */
  run(command: readonly string[]): void {
    execFileSync('nsenter', [...this.#entering(), ...command]);
  }

  #entering(): readonly string[] {
    return ['--target', String(this.#holder.pid), '--user', '--mount', '--preserve-credentials'];
  }
}
