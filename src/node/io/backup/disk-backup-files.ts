import { access, constants, link, mkdir, readdir, rename, stat } from 'node:fs/promises';
import { join, relative, sep } from 'node:path';
import { type BackupSegment, type Manifest } from '../../../core/backup/manifest.js';
import { KvError } from '../../../core/errors.js';
import type {
  BackupFiles,
  BackupPlace,
  Pruned,
  Retention,
  RetentionScope,
  Transfer,
} from '../../../env/backup-files.js';
import type { NodeEnv } from '../../../env/env.js';
import { pause } from '../../../env/pause.js';
import { toHex } from '../../../stdx/bytes.js';
import { formatSize } from '../../../stdx/size.js';
import { LOG_FOLDER } from '../../store/log/log-disk.js';
import { segmentName } from '../../store/log/segment.js';
import { makeDirectory, syncDirectory } from '../files/directories.js';
import { volumeOf } from '../files/volume.js';
import { copySegment } from './copy-segment.js';
import { deleteParts } from './delete-parts.js';
import { fileFailure, systemCode, unlessMissing } from './file-errors.js';
import { noteBackupDir } from './known-dirs.js';
import {
  manifestPath,
  nodeFolder,
  parseManifestName,
  PRIVATE_FOLDER,
  segmentPath,
  segmentsFolder,
} from './layout.js';
import { writeManifest } from './manifest-files.js';
import { pruneBackups } from './prune-backups.js';
import { eachFileName, poolNames } from './segment-pool.js';

/** Errors of `link` after which a copy may work. */
const NOT_LINKABLE = ['EXDEV', 'EPERM', 'EMLINK', 'ENOTSUP', 'ENOSYS', 'EEXIST'];
/** The node may empty these folders of its data directory. */
const STORE_FOLDER = /^(LOCK|meta|(log|shard)-\d+)$/;
/** A deletion that has not ended after this long is taken to have crashed. */
const DELETION_MS = 60_000;
const DELETION_LOOK_MS = 100;

interface DiskParts extends Pick<NodeEnv, 'clock' | 'random'> {
  readonly dataDir: string;
  /** The free space below which the node rejects writes. */
  readonly diskReserveBytes: number;
}

/** Backup directories on the file system. */
export class DiskBackupFiles implements BackupFiles {
  readonly #parts: DiskParts;

  constructor(parts: DiskParts) {
    this.#parts = parts;
  }

  newId(wallMs: number): string {
    const time = new Date(wallMs).toISOString().slice(0, 19).replaceAll(/[-:]/g, '');
    return `${time.replace('T', '-')}-${toHex(this.#parts.random.bytes(2))}`;
  }

  async prepare(place: BackupPlace): Promise<void> {
    const { dir } = place;
    if (STORE_FOLDER.test(relative(this.#parts.dataDir, dir).split(sep)[0]!))
      throw new KvError('KV_USAGE', `${dir} is inside the node's store: choose another directory`);
    await writing(place, async (folder) => {
      await makeDirectory(dir);
      // A hard link has the mode of its original, so the folder is what keeps other users out.
      await mkdir(folder, PRIVATE_FOLDER).catch((error: unknown) => {
        if (systemCode(error) !== 'EEXIST') throw error;
      });
      await syncDirectory(dir);
      await makeDirectory(segmentsFolder(folder));
      await access(folder, constants.W_OK);
      await noteBackupDir(this.#parts.dataDir, dir);
    });
  }

  async store(place: BackupPlace, manifest: Manifest, transfer: Transfer): Promise<void> {
    const { id } = manifest.summary;
    await writing(place, async (folder) => {
      await writeManifest(folder, manifest, 'pending');
      await this.#removeLeftovers(folder, id, transfer.signal);
      for (const segment of manifest.segments) {
        transfer.signal.throwIfAborted();
        await this.#storeSegment(folder, segment, transfer);
      }
      await syncDirectory(segmentsFolder(folder));
    });
  }

  async commit(place: BackupPlace, { summary: { id }, segments }: Manifest): Promise<void> {
    await writing(place, async (folder) => {
      const present = await poolNames(folder);
      await eachFileName(segments, (name) => {
        if (present.has(name)) return;
        const path = join(segmentsFolder(folder), name);
        throw new KvError('KV_IO_FAILED', `${path} was deleted during the backup`);
      });
      await rename(manifestPath(folder, id, 'pending'), manifestPath(folder, id, 'manifest'));
      await syncDirectory(folder);
    });
  }

  async discard(place: BackupPlace, id: string): Promise<void> {
    await deleteParts(nodeFolder(place.dir, place), [id]);
  }

  prune(place: BackupPlace, retention: Retention, scope: RetentionScope): Promise<Pruned> {
    return pruneBackups(place, retention, scope);
  }

  /**
   * Waits for running deletions, then removes what crashes left. The new manifest is already there,
   * so the segments that an interrupted backup copied are kept.
   */
  async #removeLeftovers(folder: string, ownId: string, signal: AbortSignal): Promise<void> {
    const { clock } = this.#parts;
    const deadlineMs = clock.monotonicMs() + DELETION_MS;
    for (;;) {
      const left = (await readdir(folder))
        .flatMap((name) => parseManifestName(name) ?? [])
        .filter(({ id, stage }) => stage !== 'manifest' && id !== ownId);
      if (left.every(({ stage }) => stage === 'pending') || clock.monotonicMs() > deadlineMs) {
        await this.#removeUnfinished(
          folder,
          left.map(({ id }) => id),
        );
        return;
      }
      await pause(clock, DELETION_LOOK_MS, signal);
      signal.throwIfAborted();
    }
  }

  /** A folder that was copied twice can have both manifests of a backup, which is then finished. */
  async #removeUnfinished(folder: string, ids: readonly string[]): Promise<void> {
    const unfinished: string[] = [];
    for (const id of ids)
      if ((await unlessMissing(stat(manifestPath(folder, id, 'manifest')))) === undefined)
        unfinished.push(id);
    if (unfinished.length > 0) await deleteParts(folder, unfinished);
  }

  async #storeSegment(folder: string, segment: BackupSegment, transfer: Transfer): Promise<void> {
    const { bytes, number } = segment;
    const source = join(this.#parts.dataDir, LOG_FOLDER, segmentName(number));
    const target = segmentPath(folder, segment);
    const original = await stat(source).catch((error: unknown) => {
      throw fileFailure(`read ${source}`, error);
    });
    const held = await unlessMissing(stat(target));
    const isLink = held?.dev === original.dev && held.ino === original.ino;
    if (held?.size === bytes && (transfer.mayLink || !isLink)) transfer.count('reusedBytes', bytes);
    else if (transfer.mayLink && original.size === bytes && (await tryLink(source, target)))
      transfer.count('linkedBytes', bytes);
    else {
      if ((await stat(folder)).dev === original.dev) await this.#checkReserve(folder, bytes);
      await copySegment({ source, target, bytes }, transfer);
    }
  }

  /** A copy on the data disk must not make the node reject writes. */
  async #checkReserve(folder: string, bytes: number): Promise<void> {
    const { freeBytes } = await volumeOf(folder);
    if (freeBytes - bytes >= this.#parts.diskReserveBytes) return;
    throw new KvError(
      'KV_IO_FAILED',
      `${folder} is on the data disk, which has only ${formatSize(freeBytes)} free: copy to another disk`,
    );
  }
}

async function writing(
  place: BackupPlace,
  write: (folder: string) => Promise<void>,
): Promise<void> {
  try {
    await write(nodeFolder(place.dir, place));
  } catch (error) {
    throw fileFailure(`write to ${place.dir}`, error);
  }
}

async function tryLink(source: string, target: string): Promise<boolean> {
  try {
    await link(source, target);
    return true;
  } catch (error) {
    if (NOT_LINKABLE.includes(systemCode(error))) return false;
    throw error;
  }
}
