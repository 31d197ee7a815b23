import type { LogFile } from '../env/storage.js';
import { StoreDamage } from '../env/store-damage.js';
import { assert } from '../stdx/assert.js';
import { MemoryFile } from './memory-file.js';
import type { Survivors } from './survivors.js';

/** A part of a log file. */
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
 * The files of a log folder in memory. They outlive the processes that open the folder; what they have that is not on the disk, a
 * crash may take.
 */
export class MemoryFiles {
  readonly #files = new Map<string, MemoryFile>();
  /** What the disk has under each name whose change may not have got there. */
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

  /** Why a change is none that can be made. */
  refusal({ kind, name }: FileChange): string | undefined {
    if (kind === 'create') return this.#files.has(name) ? `${name} is there already` : undefined;
    return this.#files.has(name) ? undefined : `${name} is missing`;
  }

  /** Bytes that the files have more after a change. */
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

  /** One sync of the folder makes all its names durable. */
  syncNames(): void {
    this.#namesOnDisk.clear();
  }

  crash(survives: Survivors): void {
    for (const [name, file] of this.#namesOnDisk) if (!survives('name')) this.#set(name, file);
    this.syncNames();
    for (const file of this.#files.values()) file.crash(survives);
  }

  /** The files as the disk has them. */
  copyOfDisk(): MemoryFiles {
    const copy = new MemoryFiles();
    for (const [name, file] of this.#files) copy.#files.set(name, file.copy());
    for (const [name, file] of this.#namesOnDisk) copy.#namesOnDisk.set(name, file?.copy());
    copy.crash(() => false);
    return copy;
  }

  // --- what a test does to the files ---

  /** Changes a part of a file behind the back of the node, durably. */
  damage(part: FilePart, change: (content: Uint8Array) => Uint8Array): void {
    const file = this.#file(part.name);
    file.write(part.position, change(file.read(part.position, part.length)), true);
  }

  /** Reads that touch this part fail until `healReads`, as in a bad block. */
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
    assert(file !== undefined, `the log file ${name} is there`);
    return file;
  }
}

function overlap(a: FilePart, b: FilePart): boolean {
  return (
    a.name === b.name && a.position < b.position + b.length && b.position < a.position + a.length
  );
}
