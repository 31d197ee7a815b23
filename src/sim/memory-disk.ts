import { KvError } from '../core/errors.js';
import {
  type Disk,
  type KeyRange,
  type LogFolder,
  type Shortage,
  type Storage,
  type StorageOptions,
  type TableCheck,
} from '../env/storage.js';
import { StoreDamage } from '../env/store-damage.js';
import { assert } from '../stdx/assert.js';
import { byteText } from '../stdx/byte-text.js';
import { countOf } from '../stdx/wording.js';
import { MemoryFiles } from './memory-files.js';
import { MemoryLogFolder } from './memory-log-folder.js';
import { MemoryStorage, silence, type DiskHold, type FolderFaults } from './memory-storage.js';
import { MemoryTable } from './memory-table.js';
import type { Survivors } from './survivors.js';

interface FileReplacement {
  readonly name: string;
  readonly content: Uint8Array;
  readonly hold: DiskHold;
}

interface Folder {
  readonly table: MemoryTable;
  open: MemoryStorage | undefined;
}

interface Log {
  readonly files: MemoryFiles;
  open: MemoryLogFolder | undefined;
}

/** The logical contents of a folder, for inspection when they differ from its raw table. */
export interface FolderView {
  valueOf(key: Uint8Array): Uint8Array | undefined;
  keys(range: Pick<KeyRange, 'gte' | 'lt'>): readonly Uint8Array[];
  damage(key: Uint8Array, change: (value: Uint8Array) => Uint8Array | undefined): void;
  copyFor(disk: MemoryDisk): FolderView;
}

export interface MemoryDiskOptions {
  readonly hold?: DiskHold | undefined;
}

/**
 * An in-memory data directory with fault injection. It outlives its node and loses unsynced data in
 * a crash. Two nodes that share an instance behave like two processes that share a directory.
 */
export class MemoryDisk implements Disk {
  /** What the disk reports as having run out. */
  #shortage: Shortage | undefined;
  readonly #hold: DiskHold;
  readonly #files = new Map<string, Uint8Array>();
  readonly #folders = new Map<string, Folder>();
  readonly #logs = new Map<string, Log>();
  /** Keyed by folder name, for both storage and log folders. */
  readonly #faults = new Map<string, FolderFaults>();
  readonly #views = new Map<string, FolderView>();
  #locked = false;
  #filesFail = false;
  #freeBytes: number | undefined;
  #defaultFreeBytes: number | undefined;
  /** Log size when the free space was set. Free space then follows changes in log size. */
  #filledBytes = 0;
  /** Counts crashes. A call that started before a crash never settles. */
  #incarnation = 0;

  constructor(options: MemoryDiskOptions = {}) {
    this.#hold = options.hold ?? (() => undefined);
  }

  async lock(): Promise<void> {
    if (this.#locked)
      throw new KvError(
        'KV_DATA_DIR_LOCKED',
        'Another process is using the in-memory data directory.',
      );
    this.#locked = true;
  }

  async unlock(): Promise<void> {
    this.#locked = false;
  }

  async readFile(name: string): Promise<Uint8Array | undefined> {
    return this.#files.get(name)?.slice();
  }

  async replaceFile(name: string, content: Uint8Array): Promise<void> {
    await this.#replaceFile({ name, content, hold: this.#hold });
  }

  async openStorage(folder: string, options: StorageOptions): Promise<Storage> {
    return this.#open(folder, options, this.#hold);
  }

  async openLog(folder: string): Promise<LogFolder> {
    return this.#openLog(folder, this.#hold);
  }

  async salvageStorage(name: string): Promise<void> {
    const { table } = this.#folder(name);
    const faults = this.#faultsOf(name);
    const lost = table
      .range(Uint8Array.of(0), Uint8Array.of(0xff))
      .filter(({ key }) => faults.unreadable.has(byteText(key)));
    table.apply(lost.map(({ key }) => ({ type: 'del', key })));
    table.flush();
    faults.unreadable.clear();
  }

  checkTables(folder: string): AsyncIterable<TableCheck> {
    return this.#checkTables(folder, this.#hold);
  }

  async clearStorage(folder: string): Promise<void> {
    this.#folders.delete(folder);
    this.#faultsOf(folder).unreadable.clear();
  }

  /**
   * One process's handle on the disk. `hold` delays its operations, and no call settles after a
   * crash.
   */
  session(hold: DiskHold): Disk {
    const incarnation = this.#incarnation;
    const silent = (): boolean => incarnation !== this.#incarnation;
    return {
      lock: () => (silent() ? silence() : this.lock()),
      unlock: () => (silent() ? silence() : this.unlock()),
      readFile: (name) => (silent() ? silence() : this.readFile(name)),
      replaceFile: (name, content) =>
        silent() ? silence() : this.#replaceFile({ name, content, hold }),
      openStorage: async (folder, options) => {
        await hold('read');
        return silent() ? await silence() : this.#open(folder, options, hold);
      },
      openLog: async (folder) => {
        await hold('read');
        return silent() ? await silence() : this.#openLog(folder, hold);
      },
      salvageStorage: (folder) => (silent() ? silence() : this.salvageStorage(folder)),
      clearStorage: (folder) => (silent() ? silence() : this.clearStorage(folder)),
      checkTables: (folder) => this.#checkTables(folder, hold),
      freeBytes: () => (silent() ? silence() : this.freeBytes()),
      probe: async () => await (silent() ? silence() : hold('probe')),
      shortage: () => this.shortage(),
    };
  }

  /** Sets the free space that the disk reports while it is not being filled. */
  setDefaultFreeBytes(bytes: number): void {
    this.#defaultFreeBytes = bytes;
  }

  async freeBytes(): Promise<number | undefined> {
    return this.#freeBytes === undefined ? this.#defaultFreeBytes : Math.max(0, this.#roomBytes());
  }

  async probe(): Promise<void> {
    await this.#hold('probe');
  }

  shortage(): Shortage | undefined {
    return this.#shortage;
  }

  // --- fault injection and inspection ---

  /**
   * Crashes the process: pending calls never settle, the lock is released and unsynced data is
   * lost. A `Survivors` function chooses which unsynced pieces reached the disk. With `kept` the
   * machine stays up and the next process sees all writes, including those in flight. A later crash
   * can still lose the unsynced parts of log files.
   */
  crash(left: 'lost' | 'kept' | Survivors = 'lost'): void {
    this.#incarnation += 1;
    this.#locked = false;
    const survivors = left === 'lost' ? (): boolean => false : left;
    for (const folder of this.#folders.values()) {
      folder.open?.crash();
      folder.open = undefined;
      if (survivors !== 'kept') folder.table.crash(survivors);
    }
    for (const log of this.#logs.values()) {
      log.open?.crash();
      log.open = undefined;
      if (survivors !== 'kept') log.files.crash(survivors);
    }
  }

  /** Copies the durable contents to a new disk, for use as a stale image or a clone. */
  copy(): MemoryDisk {
    const copy = new MemoryDisk({ hold: this.#hold });
    for (const [name, content] of this.#files) copy.#files.set(name, content);
    for (const [name, folder] of this.#folders)
      copy.#folders.set(name, newFolder(folder.table.copySynced()));
    for (const [name, { files }] of this.#logs) copy.#logs.set(name, newLog(files.copyOfDisk()));
    for (const [name, view] of this.#views) copy.#views.set(name, view.copyFor(copy));
    return copy;
  }

  /** Fails writes to the folder until it is reopened or, with `healed`, until `healWrites`. */
  failWrites(
    folder: string,
    how: 'write' | 'sync' = 'sync',
    until: 'opened' | 'healed' = 'opened',
  ): void {
    Object.assign(this.#faultsOf(folder), { failing: how, lasting: until === 'healed' });
  }

  healWrites(folder: string): void {
    this.#faultsOf(folder).failing = undefined;
  }

  /** Simulates a bad block: reads of the key fail until `healReads`. */
  failReads(folder: string, key: Uint8Array): void {
    this.#faultsOf(folder).unreadable.add(byteText(key));
  }

  healReads(folder: string): void {
    this.#faultsOf(folder).unreadable.clear();
  }

  /** The files of a log folder, for inspection and fault injection. */
  logFiles(folder: string): MemoryFiles {
    return this.#log(folder).files;
  }

  /** Routes inspection and corruption of a folder through a view. */
  setView(folder: string, view: FolderView): void {
    this.#views.set(folder, view);
  }

  viewOf(folder: string): FolderView | undefined {
    return this.#views.get(folder);
  }

  /**
   * Durably changes a value without the node's knowledge. Returning undefined deletes the entry.
   */
  damage(
    folder: string,
    key: Uint8Array,
    change: (value: Uint8Array) => Uint8Array | undefined,
  ): void {
    const view = this.#views.get(folder);
    if (view === undefined) this.damageRaw(folder, key, change);
    else view.damage(key, change);
  }

  /** Like `damage`, but bypasses the view. */
  damageRaw(
    folder: string,
    key: Uint8Array,
    change: (value: Uint8Array) => Uint8Array | undefined,
  ): void {
    const { table } = this.#folder(folder);
    const value = change(table.get(key)?.slice() ?? new Uint8Array());
    table.apply([value === undefined ? { type: 'del', key } : { type: 'put', key, value }]);
    table.sync();
  }

  /** Deletes a folder and its contents. The folder must be closed. */
  loseFolder(folder: string): void {
    const open = this.#folders.get(folder)?.open ?? this.#logs.get(folder)?.open;
    assert(open === undefined, 'only a closed folder can be lost');
    this.#folders.delete(folder);
    this.#logs.delete(folder);
    this.#faults.delete(folder);
  }

  /** The keys of a folder, in order. */
  keys(folder: string, range: Pick<KeyRange, 'gte' | 'lt'>): readonly Uint8Array[] {
    return this.#views.get(folder)?.keys(range) ?? this.rawKeys(folder, range);
  }

  rawKeys(folder: string, range: Pick<KeyRange, 'gte' | 'lt'>): readonly Uint8Array[] {
    return this.#folder(folder)
      .table.range(range.gte, range.lt)
      .map(({ key }) => key);
  }

  /** The stored value of a key. */
  valueOf(folder: string, key: Uint8Array): Uint8Array | undefined {
    const view = this.#views.get(folder);
    return view === undefined ? this.rawValue(folder, key) : view.valueOf(key);
  }

  rawValue(folder: string, key: Uint8Array): Uint8Array | undefined {
    return this.#folder(folder).table.get(key);
  }

  /** Sets whether `replaceFile` fails. */
  failFiles(fail: boolean): void {
    this.#filesFail = fail;
  }

  setShortage(shortage: Shortage | undefined): void {
    this.#shortage = shortage;
  }

  setFreeBytes(freeBytes: number | undefined): void {
    this.#freeBytes = freeBytes;
    this.#filledBytes = this.#logBytes();
  }

  async #replaceFile({ name, content, hold }: FileReplacement): Promise<void> {
    const incarnation = this.#incarnation;
    const copy = content.slice();
    await hold('file');
    if (incarnation !== this.#incarnation) await silence();
    if (this.#filesFail)
      throw new KvError('KV_STORE_FAILED', `The disk cannot replace ${name}: input/output error.`);
    this.#files.set(name, copy);
  }

  /** A folder counts as one table. */
  async *#checkTables(name: string, hold: DiskHold): AsyncGenerator<TableCheck, void, undefined> {
    const incarnation = this.#incarnation;
    await hold('read');
    if (incarnation !== this.#incarnation) await silence();
    if (!this.#folders.has(name)) return;
    const keys = this.#faultsOf(name).unreadable.size;
    const isReadable = keys === 0;
    const damage = isReadable ? undefined : `has ${countOf(keys, 'unreadable key')}`;
    yield { name, bytes: 0, damage, isReadable };
  }

  #open(name: string, { mustExist = false }: StorageOptions, hold: DiskHold): Storage {
    if (mustExist && !this.#folders.has(name))
      throw new StoreDamage(`The folder ${name} is missing`);
    const folder = this.#folder(name);
    if (folder.open !== undefined)
      throw new KvError('KV_DATA_DIR_LOCKED', `The folder ${name} is already open.`);
    const { table } = folder;
    const faults = this.#openedFaults(name);
    table.recover();
    const closed = (): void => {
      folder.open = undefined;
    };
    folder.open = new MemoryStorage({ table, faults, hold, closed });
    return folder.open;
  }

  #openLog(name: string, hold: DiskHold): LogFolder {
    const log = this.#log(name);
    const { files } = log;
    if (log.open !== undefined)
      throw new KvError('KV_DATA_DIR_LOCKED', `The log folder ${name} is already open.`);
    const faults = this.#openedFaults(name);
    files.syncNames();
    const closed = (): void => {
      log.open = undefined;
    };
    log.open = new MemoryLogFolder({
      files,
      faults,
      hold,
      roomBytes: () => this.#roomBytes(),
      closed,
    });
    return log.open;
  }

  #roomBytes(): number {
    return this.#freeBytes === undefined
      ? Infinity
      : this.#freeBytes + this.#filledBytes - this.#logBytes();
  }

  #logBytes(): number {
    const files = [...this.#logs.values()].flatMap((log) => log.files.list());
    return files.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  #openedFaults(name: string): FolderFaults {
    const faults = this.#faultsOf(name);
    if (!faults.lasting) faults.failing = undefined;
    return faults;
  }

  #faultsOf(name: string): FolderFaults {
    return this.#faults.getOrInsertComputed(name, () => ({
      failing: undefined,
      lasting: false,
      unreadable: new Set(),
    }));
  }

  #log(name: string): Log {
    return this.#logs.getOrInsertComputed(name, () => newLog(new MemoryFiles()));
  }

  #folder(name: string): Folder {
    return this.#folders.getOrInsertComputed(name, () => newFolder(new MemoryTable()));
  }
}

function newFolder(table: MemoryTable): Folder {
  return { table, open: undefined };
}

function newLog(files: MemoryFiles): Log {
  return { files, open: undefined };
}
