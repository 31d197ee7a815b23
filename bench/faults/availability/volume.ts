import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';

const COMMAND_MS = 60_000;
/** Waits for the end of its input, so it also cleans up after a benchmark that was killed. */
const RELEASE = 'read -r _; fsfreeze --unfreeze "$1/lost+found"; umount --lazy "$1"';

/** A file system in a sparse file, which can be frozen without affecting anything else. */
export class Volume {
  readonly dir: string;
  readonly #releaser: ChildProcess;
  readonly #released: Promise<unknown>;

  private constructor(dir: string) {
    this.dir = dir;
    this.#releaser = spawn('sh', ['-c', RELEASE, 'sh', dir], {
      detached: true,
      stdio: ['pipe', 'ignore', 'ignore'],
    });
    this.#released = once(this.#releaser, 'exit');
  }

  /** Mounts a volume at a new directory, or returns why this machine cannot. */
  static async mount(dir: string): Promise<Volume | string> {
    if (process.getuid?.() !== 0) return 'freezing a file system needs root';
    mkdirSync(dir);
    const volume = new Volume(dir);
    try {
      await run('mkfs.ext4', '-q', '-E', 'lazy_journal_init=1', `${dir}.img`, '16G');
      await run('mount', '-o', 'loop,noinit_itable', `${dir}.img`, dir);
      await volume.setFrozen(true);
      await volume.setFrozen(false);
      return volume;
    } catch (error) {
      await volume.release();
      return (error as Error).message.trim().replaceAll('\n', ' ');
    }
  }

  async setFrozen(isFrozen: boolean): Promise<void> {
    // This path exists only inside the volume, so the machine's own disk can never be frozen.
    await run('fsfreeze', isFrozen ? '--freeze' : '--unfreeze', join(this.dir, 'lost+found'));
  }

  async release(): Promise<void> {
    this.#releaser.stdin?.end();
    await this.#released;
  }
}

async function run(program: string, ...args: readonly string[]): Promise<void> {
  await promisify(execFile)(program, args, { timeout: COMMAND_MS });
}
