import { KvError } from '../core/errors.js';
import type { LogFile, LogFolder } from '../env/storage.js';
import { assert } from '../stdx/assert.js';
import { whenReady, type Eventually } from '../stdx/eventually.js';
import type { FileChange, MemoryFiles } from './memory-files.js';
import { silence, type DiskHold, type DiskStep, type FolderFaults } from './memory-storage.js';

export interface MemoryLogFolderParts {
  readonly files: MemoryFiles;
  readonly faults: FolderFaults;
  readonly hold: DiskHold;
  /** Free space on the disk. */
  readonly roomBytes: () => number;
  readonly closed: () => void;
}

/** One process's handle on an in-memory log folder. */
export class MemoryLogFolder implements LogFolder {
  readonly #parts: MemoryLogFolderParts;
  /** The change in flight to each file. */
  readonly #changing = new Map<string, Promise<void>>();
  readonly #inFlight = new Set<FileChange>();
  #failed: KvError | undefined;
  #state: 'open' | 'closed' | 'crashed' = 'open';

  constructor(parts: MemoryLogFolderParts) {
    this.#parts = parts;
  }

  async list(): Promise<readonly LogFile[]> {
    if (this.#state !== 'open') return await this.#refuse();
    await this.#step('read');
    return this.#parts.files.list();
  }

  async create(name: string, content: Uint8Array): Promise<void> {
    await this.#change({ kind: 'create', name, content });
  }

  async write(name: string, position: number, content: Uint8Array): Promise<void> {
    await this.#change({ kind: 'write', name, position, content });
  }

  read(name: string, position: number, length: number): Eventually<Uint8Array> {
    if (this.#state !== 'open') return this.#refuse();
    const content = this.#parts.files.read({ name, position, length });
    const held = this.#parts.hold('read');
    if (held === undefined && !(content instanceof KvError)) return content;
    return this.#after(held).then(() => {
      if (content instanceof KvError) throw content;
      return content;
    });
  }

  readInto(name: string, position: number, content: Uint8Array): Eventually<number> {
    return whenReady(this.read(name, position, content.length), (found) => {
      content.set(found);
      return found.length;
    });
  }

  async isLinked(name: string): Promise<boolean> {
    return this.#parts.files.linked.has(name);
  }

  async cut(name: string, bytes: number): Promise<void> {
    await this.#change({ kind: 'cut', name, bytes });
  }

  async remove(name: string): Promise<void> {
    await this.#change({ kind: 'remove', name });
  }

  async close(): Promise<void> {
    if (this.#state !== 'open') return;
    this.#state = 'closed';
    await Promise.allSettled(this.#changing.values());
    this.#parts.closed();
  }

  /**
   * Crashes the process. No call settles afterwards, and any part of an in-flight change may be on
   * disk.
   */
  crash(): void {
    this.#state = 'crashed';
    for (const change of this.#inFlight) this.#parts.files.apply(change, false);
  }

  /** After a failure, all later changes fail. */
  async #change(change: FileChange): Promise<void> {
    if (this.#state !== 'open') return await this.#refuse();
    assert(!this.#changing.has(change.name), 'changes to one file do not overlap');
    const changed = this.#apply(change);
    this.#changing.set(change.name, changed);
    try {
      await changed;
    } finally {
      this.#changing.delete(change.name);
    }
  }

  async #apply(change: FileChange): Promise<void> {
    if (this.#failed !== undefined) throw this.#failed;
    const { files, faults } = this.#parts;
    const refusal = files.refusal(change);
    if (refusal !== undefined) throw this.#fail(refusal);
    this.#inFlight.add(change);
    await this.#step('sync');
    this.#inFlight.delete(change);
    if (faults.failing === 'sync') {
      files.apply(change, false);
      throw this.#fail('input/output error');
    }
    const isFull = files.growthBytes(change) > this.#parts.roomBytes();
    if (faults.failing === 'write' || isFull) {
      // Leave a partial write behind.
      if ('content' in change)
        files.apply({ ...change, content: firstHalf(change.content) }, false);
      throw this.#fail(isFull ? 'no space left on device' : 'input/output error');
    }
    files.apply(change, true);
  }

  #fail(why: string): KvError {
    this.#failed ??= new KvError('KV_STORE_FAILED', `The log folder cannot be changed: ${why}.`);
    return this.#failed;
  }

  #step(step: DiskStep): Promise<void> {
    return this.#after(this.#parts.hold(step));
  }

  async #after(held: Promise<void> | undefined): Promise<void> {
    await held;
    if (this.#state === 'crashed') await silence();
  }

  async #refuse(): Promise<never> {
    if (this.#state === 'crashed') await silence();
    throw new KvError('KV_STORE_FAILED', 'The log folder is closed; open it again.');
  }
}

function firstHalf(content: Uint8Array): Uint8Array {
  return content.subarray(0, content.length >> 1);
}
