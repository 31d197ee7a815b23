import { rmSync } from 'node:fs';
import { mkdtemp, readdir, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { volumeOf } from '../../src/node/io/files/volume.js';
import { formatSize } from '../../src/stdx/size.js';

/** Disk space to leave free for other programs. */
const SPARE_BYTES = 1024 ** 3;

/** A temporary directory that reports when it reaches its size limit and is removed on exit. */
export class BoundedDirectory {
  readonly path: string;
  readonly #boundBytes: number;

  private constructor(path: string, boundBytes: number) {
    this.path = path;
    this.#boundBytes = boundBytes;
    process.once('exit', () => {
      this.remove();
    });
  }

  /** @throws Error if there is not enough free space */
  static async make(boundBytes: number): Promise<BoundedDirectory> {
    const freeBytes = await freeOf(tmpdir());
    if (freeBytes < boundBytes + SPARE_BYTES) {
      const [free, wanted] = [formatSize(freeBytes), formatSize(boundBytes + SPARE_BYTES)];
      throw new Error(
        `${tmpdir()} has ${free} free but the run needs ${wanted}: set TMPDIR or lower --max-disk`,
      );
    }
    return new BoundedDirectory(await mkdtemp(join(tmpdir(), 'kv-bench-sustained-')), boundBytes);
  }

  /** Returns the reason to stop writing, if any. */
  async reasonToStop(): Promise<string | undefined> {
    if ((await sizeOf(this.path)) > this.#boundBytes)
      return `the directory has reached ${formatSize(this.#boundBytes)}`;
    return (await freeOf(this.path)) < SPARE_BYTES ? 'the disk is nearly full' : undefined;
  }

  remove(): void {
    rmSync(this.path, { recursive: true, force: true, maxRetries: 3 });
  }
}

async function freeOf(path: string): Promise<number> {
  return (await volumeOf(path)).freeBytes;
}

async function sizeOf(path: string): Promise<number> {
  const entries = await readdir(path, { recursive: true, withFileTypes: true });
  const sizes = entries.filter((entry) => entry.isFile()).map(sizeOfFile);
  return (await Promise.all(sizes)).reduce((sum, bytes) => sum + bytes, 0);
}

async function sizeOfFile(entry: {
  readonly parentPath: string;
  readonly name: string;
}): Promise<number> {
  try {
    return (await stat(join(entry.parentPath, entry.name))).size;
  } catch {
    // A compaction removed the file after it was listed.
    return 0;
  }
}
