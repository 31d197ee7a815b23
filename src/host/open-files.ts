import { close, constants, open } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { isSpare, registerDescriptorCache, withDescriptor } from './descriptors.js';

const openFile = promisify(open);
const closeFile = promisify(close);

/** On Linux, O_DSYNC makes a write durable in one call, without a separate sync. */
export const WRITES_ARE_SYNCED = process.platform === 'linux';

/** Reads use separate descriptors, so they still work if the file system becomes read-only. */
const FLAGS = {
  read: constants.O_RDONLY,
  // No O_APPEND: append mode ignores write positions.
  write: constants.O_RDWR | (WRITES_ARE_SYNCED ? constants.O_DSYNC : 0),
};

type Use = keyof typeof FLAGS;

/**
 * Maximum files open for writing: the log's current file and the next, which is created in advance.
 */
const WRITTEN = 2;
/** Files closed each time the process runs out of descriptors. */
const SHRINK_BY = 16;

interface OpenFile {
  readonly name: string;
  readonly descriptor: Promise<number>;
  /** Set once `descriptor` has resolved. */
  opened: number | undefined;
  users: number;
  /** The number of the move that last took it to the end of the list. */
  move: number;
  /** Set on eviction. Called after the last user has finished and the file is closed. */
  closed: (() => void) | undefined;
}

/** An LRU cache of file descriptors for one folder. */
export class OpenFiles {
  readonly #folder: string;
  readonly #limits: Readonly<Record<Use, number>>;
  /** Least recently used first. */
  readonly #kept: Readonly<Record<Use, Map<string, OpenFile>>> = {
    read: new Map(),
    write: new Map(),
  };

  readonly #moves: Record<Use, number> = { read: 0, write: 0 };
  readonly #unregister = registerDescriptorCache(this);

  /** At most `read` files are kept open for reading. */
  constructor(folder: string, read: number) {
    this.#folder = folder;
    this.#limits = { read, write: WRITTEN };
  }

  /** Runs `work` with a descriptor that stays open until it finishes. */
  async use<T>(name: string, use: Use, work: (descriptor: number) => Promise<T>): Promise<T> {
    const file = this.take(name, use);
    try {
      return await work(file.opened ?? (await file.descriptor));
    } finally {
      this.release(file, use);
    }
  }

  /** Returns a file whose descriptor stays open until `release`. */
  take(name: string, use: Use): OpenFile {
    const file = this.#kept[use].get(name) ?? this.#open(name, use);
    this.#touch(file, use);
    file.users += 1;
    return file;
  }

  release(file: OpenFile, use: Use): void {
    file.users -= 1;
    if (file.closed !== undefined) closeUnused(file);
    else if (use === 'read' && isSpare(file.opened ?? 0)) void retire(this.#kept.read, file);
    else this.#trim(use, this.#limits[use]);
  }

  /** Returns the descriptor of a file that is open for reading. It is valid until the next await. */
  peek(name: string): number | undefined {
    const file = this.#kept.read.get(name);
    if (file !== undefined) this.#touch(file, 'read');
    return file?.opened;
  }

  /** Resolves once all current readers of the file have its descriptor. */
  async opened(name: string): Promise<void> {
    await this.#kept.read.get(name)?.descriptor.catch(() => undefined);
  }

  /** Evicts the file and resolves when its last user has finished. */
  async forget(name: string): Promise<void> {
    await Promise.all(Object.values(this.#kept).map((kept) => retire(kept, kept.get(name))));
  }

  /** Closes the least recently read files. */
  shrink(): void {
    this.#trim('read', Math.max(0, this.#kept.read.size - SHRINK_BY));
  }

  /** Closes all files and resolves when their last users have finished. */
  async close(): Promise<void> {
    this.#unregister();
    const all = Object.values(this.#kept).flatMap((kept) =>
      [...kept.values()].map((file) => retire(kept, file)),
    );
    await Promise.all(all);
  }

  /** Leaves a file among the newer half in place, because moves in a `Map` make long-lived garbage. */
  #touch(file: OpenFile, use: Use): void {
    if (this.#moves[use] - file.move < this.#limits[use] / 2) return;
    this.#kept[use].delete(file.name);
    this.#kept[use].set(file.name, file);
    file.move = ++this.#moves[use];
  }

  #open(name: string, use: Use): OpenFile {
    const descriptor = withDescriptor(use === 'read' ? use : 'change', () =>
      openFile(join(this.#folder, name), FLAGS[use]),
    );
    const file: OpenFile = {
      name,
      descriptor,
      opened: undefined,
      users: 0,
      move: -Infinity,
      closed: undefined,
    };
    // Current users get the error. The next user retries the open.
    descriptor.then(
      (opened) => {
        file.opened = opened;
      },
      () => {
        if (this.#kept[use].get(name) === file) this.#kept[use].delete(name);
      },
    );
    return file;
  }

  #trim(use: Use, max: number): void {
    const kept = this.#kept[use];
    if (kept.size <= max) return;
    for (const file of kept.values()) {
      if (file.users > 0) continue;
      void retire(kept, file);
      if (kept.size <= max) return;
    }
  }
}

function retire(kept: Map<string, OpenFile>, file: OpenFile | undefined): Promise<void> {
  if (file === undefined) return Promise.resolve();
  kept.delete(file.name);
  return new Promise((resolve) => {
    file.closed = resolve;
    closeUnused(file);
  });
}

function closeUnused(file: OpenFile): void {
  if (file.users > 0) return;
  // Ignore open and close errors: all writes are already durable.
  void file.descriptor
    .then(closeFile)
    .catch(() => undefined)
    .then(file.closed);
}
