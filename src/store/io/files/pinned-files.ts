import type { BigIntStats } from 'node:fs';
import { lstat, readdir, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { PinnedSpace } from '../../../core/views/pinned-views.js';
import type { MeasurePinnedFiles } from '../../../env/pinned-files.js';
import { knownBackupDirs } from '../../../host/backup/known-dirs.js';
import {
  nodeFolder,
  parseFolderName,
  reservePath,
  segmentsFolder,
} from '../../../host/backup/layout.js';
import { notedReserve } from '../../../host/backup/reserve-note.js';
import { errorCode } from '../../../stdx/as-error.js';
import { LOG_FOLDER, SHARD_FOLDER } from '../../format.js';
import { segmentName } from '../../log/segment.js';

/** The most neighbours of the data directory that are searched for backups. */
const NEIGHBOURS = 256;
/** A path with one of these errors holds nothing of this node. */
const ABSENT = ['ENOENT', 'ENOTDIR', 'EACCES', 'ELOOP'];
/** How often a settled result is returned again, unless the data directory's entries change. */
const REUSES = 15;

type Node = Parameters<MeasurePinnedFiles>[0];

/** Measures backups, audit files and the ballast. It makes one file system call at a time. */
export class PinnedFiles {
  readonly #dataDir: string;
  #nearby: readonly string[] | undefined;
  #last = { mtimeNs: 0n, spaces: [] as readonly PinnedSpace[], reuses: 0 };

  constructor(dataDir: string) {
    this.#dataDir = resolve(dataDir);
  }

  readonly measure: MeasurePinnedFiles = async (node) => {
    const { dev, mtimeNs } = await stat(this.#dataDir, { bigint: true });
    const last = this.#last;
    if (mtimeNs === last.mtimeNs && last.reuses-- > 0) return { spaces: last.spaces, files: 0 };
    const at = (...names: readonly string[]): string => join(this.#dataDir, ...names);
    const ballastBytes = Number((await statOf(at('ballast')))?.size ?? 0);
    const cost = { files: 0 };
    const spaces = [
      ...(await this.#measureBackups(node, dev, cost)),
      await folderSpace('audit', at('audit'), dev),
      await folderSpace('salvage', at(SHARD_FOLDER, 'lost'), dev),
      { kind: 'ballast', path: at('ballast'), bytes: ballastBytes, sharedBytes: 0 },
    ];
    // Backups come and go in their own directories. The first one leaves a note in this one.
    const isSettled = spaces[0]?.kind !== 'backup' && isDeepStrictEqual(spaces, last.spaces);
    this.#last = { mtimeNs, spaces, reuses: isSettled ? REUSES : 0 };
    return { spaces, ...cost };
  };

  /** A file that several directories link counts once, for the first of them. */
  async #measureBackups(
    node: Node,
    dev: bigint,
    cost: { files: number },
  ): Promise<readonly PinnedSpace[]> {
    this.#nearby ??= await this.#findNearby(node);
    const known = await knownBackupDirs(this.#dataDir);
    const seen = new Set<bigint>();
    const found: PinnedSpace[] = [];
    for (const path of new Set([...known, ...this.#nearby])) {
      const space = { kind: 'backup', path, bytes: 0, sharedBytes: 0 };
      const folders = await foldersCountedBy(node, path);
      for (const part of [...folders, ...folders.map(segmentsFolder)])
        for await (const [name, file] of filesIn(part, dev)) {
          cost.files += 1;
          if (seen.has(file.ino) || join(part, name) === reservePath(part)) continue;
          seen.add(file.ino);
          space[(await this.#isInLog(name, file)) ? 'sharedBytes' : 'bytes'] += Number(file.size);
        }
      found.push(space);
    }
    return found;
  }

  /** Earlier releases did not note their directories, so look inside and beside the data directory. */
  async #findNearby(node: Node): Promise<readonly string[]> {
    const found: string[] = [];
    for (const parent of [this.#dataDir, dirname(this.#dataDir)]) {
      const entries = (await unlessAbsent(readdir(parent, { withFileTypes: true }))) ?? [];
      const folders = entries.filter((entry) => entry.isDirectory()).slice(0, NEIGHBOURS);
      for (const dir of [parent, ...folders.map(({ name }) => join(parent, name))])
        if ((await statOf(nodeFolder(dir, node))) !== undefined) found.push(dir);
    }
    return found;
  }

  async #isInLog(name: string, { nlink, ino }: BigIntStats): Promise<boolean> {
    const number = Number.parseInt(name, 10);
    if (nlink === 1n || Number.isNaN(number)) return false;
    return (await statOf(join(this.#dataDir, LOG_FOLDER, segmentName(number))))?.ino === ino;
  }
}

/** Lists a node's own folders in a backup directory. On its data disk, it adds those of nodes with other disks. */
async function foldersCountedBy({ nodeId }: Node, dir: string): Promise<readonly string[]> {
  const own: string[] = [];
  const others: string[] = [];
  for (const name of (await unlessAbsent(readdir(dir))) ?? []) {
    const owner = parseFolderName(name)?.nodeId;
    if (owner !== undefined) (owner === nodeId ? own : others).push(join(dir, name));
  }
  let isOnDataDisk = false;
  for (const folder of own) isOnDataDisk ||= (await notedReserve(folder)) !== undefined;
  for (const folder of isOnDataDisk ? others : [])
    if ((await notedReserve(folder)) === undefined) own.push(folder);
  return own;
}

async function folderSpace(kind: string, path: string, dev: bigint): Promise<PinnedSpace> {
  let bytes = 0;
  for await (const [, { size }] of filesIn(path, dev)) bytes += Number(size);
  return { kind, path, bytes, sharedBytes: 0 };
}

/** Yields the files of a folder, unless it is on another device. */
async function* filesIn(
  folder: string,
  dev: bigint,
): AsyncGenerator<readonly [string, BigIntStats], void, undefined> {
  if ((await unlessAbsent(stat(folder, { bigint: true })))?.dev !== dev) return;
  for (const name of (await unlessAbsent(readdir(folder))) ?? []) {
    const file = await statOf(join(folder, name));
    if (file?.isFile() === true) yield [name, file];
  }
}

function statOf(path: string): Promise<BigIntStats | undefined> {
  return unlessAbsent(lstat(path, { bigint: true }));
}

async function unlessAbsent<T>(operation: Promise<T>): Promise<T | undefined> {
  try {
    return await operation;
  } catch (error) {
    if (ABSENT.includes(errorCode(error))) return undefined;
    throw error;
  }
}
