import type { LogFile } from '../env/storage.js';
import { StoreDamage } from '../env/store-damage.js';
import { assert } from '../stdx/assert.js';
import { MemoryFile } from './memory-file.js';
import type { Survivors } from './survivors.js';

/** A byte range of a log file. */
export interface FilePart {
  readonly name: string;
  readonly position: number;
  readonly length: number;
}

export type FileChange =
  | { readonly kind: 'create'; readonly name: string; readonly content: Uint8Array }
  | {
      readonly kind: 'write';
      readonly name: string;
      readonly position: number;
      readonly content: Uint8Array;
    }
  | { readonly kind: 'cut'; readonly name: string; readonly bytes: number }
  | { readonly kind: 'remove'; readonly name: string };

/**
 * The in-memory files of a log folder. They outlive the processes that open the folder, but a crash
 * may lose unsynced changes.
 */
export class MemoryFiles {
  /** The files that a backup has linked. */
  readonly linked = new Set<string>();
  readonly #files = new Map<string, MemoryFile>();
  /** The on-disk directory entry for each name with an unsynced change. */
  readonly #namesOnDisk = new Map<string, MemoryFile | undefined>();
  #unreadable: readonly FilePart[] = [];

  list(): readonly LogFile[] {
    const names = [...this.#files.keys()].sort();
    return names.map((name) => ({ name, bytes: this.#file(name).bytes }));
  }

  read(part: FilePart): Uint8Array | StoreDamage {
    const { name, position, length } = part;
    const file = this.#files.get(name);
    if (file === undefined) return new StoreDamage(`The log file ${name} is missing`);
    return this.#unreadable.some((bad) => overlap(bad, part))
      ? new StoreDamage(`The log file ${name} cannot be read: input/output error`)
      : file.read(position, length);
  }

  /** The reason a change is invalid, or undefined if it is valid. */
  refusal({ kind, name }: FileChange): string | undefined {
    if (kind === 'create') return this.#files.has(name) ? `${name} already exists` : undefined;
    return this.#files.has(name) ? undefined : `${name} is missing`;
  }

  /** The number of bytes that a change adds. */
  growthBytes(change: FileChange): number {
    if (change.kind === 'create') return change.content.length;
    if (change.kind !== 'write') return 0;
    return Math.max(0, change.position + change.content.length - this.#file(change.name).bytes);
  }

  /** Without `durable` any part of the change may be on the disk. */
  apply(change: FileChange, durable: boolean): void {
    switch (change.kind) {
      case 'create': {
        const file = new MemoryFile();
        file.write(0, change.content, durable);
        this.#rename(change.name, file, durable);
        break;
      }
      case 'write':
        this.#file(change.name).write(change.position, change.content, durable);
        break;
      case 'cut':
        this.#file(change.name).cut(change.bytes, durable);
        break;
      case 'remove':
        this.#rename(change.name, undefined, durable);
        break;
    }
  }

  /** Syncs the folder, which makes all directory entries durable. */
  syncNames(): void {
    this.#namesOnDisk.clear();
  }

  crash(survives: Survivors): void {
    for (const [name, file] of this.#namesOnDisk) if (!survives('name')) this.#set(name, file);
    this.syncNames();
    for (const file of this.#files.values()) file.crash(survives);
  }

  /** Copies the durable contents of the files. */
  copyOfDisk(): MemoryFiles {
    const copy = new MemoryFiles();
    for (const [name, file] of this.#files) copy.#files.set(name, file.copy());
    for (const [name, file] of this.#namesOnDisk) copy.#namesOnDisk.set(name, file?.copy());
    copy.crash(() => false);
    return copy;
  }

  // --- fault injection ---

  /** Durably changes part of a file without the node's knowledge. */
  damage(part: FilePart, change: (content: Uint8Array) => Uint8Array): void {
    const file = this.#file(part.name);
    file.write(part.position, change(file.read(part.position, part.length)), true);
  }

  /** Simulates a bad block: reads that overlap this range fail until `healReads`. */
  failReads(part: FilePart): void {
    this.#unreadable = [...this.#unreadable, part];
  }

  healReads(): void {
    this.#unreadable = [];
  }

  #rename(name: string, file: MemoryFile | undefined, durable: boolean): void {
    if (!durable && !this.#namesOnDisk.has(name))
      this.#namesOnDisk.set(name, this.#files.get(name));
    this.#set(name, file);
    if (durable) this.syncNames();
  }

  #set(name: string, file: MemoryFile | undefined): void {
    if (file === undefined) this.#files.delete(name);
    else this.#files.set(name, file);
  }

  #file(name: string): MemoryFile {
    const file = this.#files.get(name);
    assert(file !== undefined, `the log file ${name} exists`);
    return file;
  }
}

function overlap(a: FilePart, b: FilePart): boolean {
  return (
    a.name === b.name && a.position < b.position + b.length && b.position < a.position + a.length
  );
}
