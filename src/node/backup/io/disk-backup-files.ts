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
import { deleteParts, unlistedFiles } from '../../../host/backup/delete-parts.js';
import { noteBackupDir } from '../../../host/backup/known-dirs.js';
import {
  manifestPath,
  nodeFolder,
  parseManifestName,
  PRIVATE_FOLDER,
  segmentFileName,
  segmentPath,
  segmentsFolder,
} from '../../../host/backup/layout.js';
import {
  readManifests,
  readSegmentList,
  readSummary,
  writeManifest,
} from '../../../host/backup/manifest-files.js';
import { eachFileName, poolNames } from '../../../host/backup/segment-pool.js';
import { makeDirectory, syncDirectory } from '../../../host/directories.js';
import { fileFailure, systemCode, unlessMissing } from '../../../host/file-errors.js';
import { nextTurn } from '../../../host/turn.js';
import { volumeOf } from '../../../host/volume.js';
import { toHex } from '../../../stdx/bytes.js';
import { formatSize } from '../../../stdx/size.js';
import { LOG_FOLDER, LOG_LIMITS, segmentName } from '../../../store/api/format.js';
import { copySegment } from './copy-segment.js';
import { pruneBackups } from './prune-backups.js';

/** Errors of `link` after which a copy may work. */
const NOT_LINKABLE = ['EXDEV', 'EPERM', 'EMLINK', 'ENOTSUP', 'ENOSYS', 'EEXIST'];
/** The node may empty these folders of its data directory. */
const STORE_FOLDER = /^(LOCK|meta|(log|shard)-\d+)$/;
/** A deletion that has removed nothing for this long is taken to have crashed. */
const DELETION_MS = 60_000;
const DELETION_POLL_MS = 100;
const SEGMENTS_PER_TURN = 1024;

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
    await writing(place, async (folder) => {
      await writeManifest(folder, manifest, 'pending');
      await this.#removeLeftovers(folder, manifest.summary.id, transfer);
    });
  }

  async load(place: BackupPlace, id: string): Promise<Manifest> {
    const folder = nodeFolder(place.dir, place);
    for (const stage of ['pending', 'manifest'] as const) {
      const summary = await readSummary({ folder, id, stage });
      const segments = await readSegmentList({ folder, id, stage });
      if (summary instanceof KvError) throw summary;
      if (segments instanceof KvError) throw segments;
      if (summary !== undefined && segments !== undefined)
        return { summary, nodeId: place.nodeId, segments };
    }
    throw deletedConcurrently(manifestPath(folder, id, 'pending'));
  }

  link(
    place: BackupPlace,
    segments: readonly BackupSegment[],
    transfer: Transfer,
  ): Promise<readonly BackupSegment[]> {
    return writing(place, async (folder) => {
      const present = await poolNames(folder);
      const missing: BackupSegment[] = [];
      const mayLink = transfer.mayLink && (await this.#isOnDataDisk(folder));
      for (const [at, segment] of segments.entries()) {
        transfer.signal.throwIfAborted();
        const paths = { source: this.#sourceOf(segment), target: segmentPath(folder, segment) };
        const isPresent = present.has(segmentFileName(segment));
        if (isPresent && (await isUsable(paths, segment.bytes, transfer.mayLink)))
          transfer.count('reusedBytes', segment.bytes);
        else if (mayLink && (await tryLink(paths, segment.bytes)))
          transfer.count('linkedBytes', segment.bytes);
        else missing.push(segment);
        if (at % SEGMENTS_PER_TURN === 0) await nextTurn();
      }
      await syncDirectory(segmentsFolder(folder));
      return missing;
    });
  }

  async copy(place: BackupPlace, segment: BackupSegment, transfer: Transfer): Promise<void> {
    const { bytes } = segment;
    const source = this.#sourceOf(segment);
    await stat(source).catch((error: unknown) => {
      throw fileFailure(`read ${source}`, error);
    });
    await writing(place, async (folder) => {
      if (await this.#isOnDataDisk(folder)) await this.#checkReserve(folder, bytes);
      await copySegment({ source, target: segmentPath(folder, segment), bytes }, transfer);
      await syncDirectory(segmentsFolder(folder));
    });
  }

  async commit(place: BackupPlace, manifest: Manifest): Promise<void> {
    const { id, parts } = manifest.summary;
    await writing(place, async (folder) => {
      const present = await poolNames(folder);
      await eachFileName(manifest.segments, (name) => {
        if (!present.has(name)) throw deletedConcurrently(join(segmentsFolder(folder), name));
      });
      const [pending, finished] = stagesOf(folder, id);
      const own = (await readManifests(folder)).filter((file) => file.id === id);
      const file = own.find(({ stage }) => stage === 'pending') ?? own[0];
      if (file === undefined || file.stage === 'deleting') throw deletedConcurrently(pending);
      if (file.head instanceof KvError || file.head.parts !== parts.length)
        await writeManifest(folder, manifest, file.stage);
      if (file.stage === 'pending') await rename(pending, finished);
      await syncDirectory(folder);
    });
  }

  async discard(
    place: BackupPlace,
    id: string,
    { mayLink }: Pick<Transfer, 'mayLink'>,
  ): Promise<void> {
    await writing(place, async (folder) => {
      const [pending, finished] = stagesOf(folder, id);
      await unlessMissing(rename(finished, pending));
      if (await this.#isWorthKeeping(folder, id, mayLink)) await syncDirectory(folder);
      else await deleteParts(folder, [id]);
    });
  }

  prune(place: BackupPlace, retention: Retention, scope: RetentionScope): Promise<Pruned> {
    return pruneBackups(place, retention, scope);
  }

  /**
   * Waits for running deletions, then removes what crashes left. The new manifest is already there,
   * so the segments that an interrupted backup copied are kept.
   */
  async #removeLeftovers(folder: string, ownId: string, transfer: Transfer): Promise<void> {
    const { clock } = this.#parts;
    let change = { mtimeMs: NaN, seenMs: 0 };
    for (;;) {
      const left = (await readdir(folder))
        .flatMap((name) => parseManifestName(name) ?? [])
        .filter(({ id, stage }) => stage !== 'manifest' && id !== ownId);
      const { mtimeMs } = await stat(segmentsFolder(folder));
      if (mtimeMs !== change.mtimeMs) change = { mtimeMs, seenMs: clock.monotonicMs() };
      const hasCrashed = clock.monotonicMs() - change.seenMs > DELETION_MS;
      if (hasCrashed || left.every(({ stage }) => stage === 'pending')) {
        await this.#removeUnfinished(
          folder,
          left.map(({ id }) => id),
        );
        return;
      }
      transfer.count('reusedBytes', 0);
      await pause(clock, DELETION_POLL_MS, transfer.signal);
      transfer.signal.throwIfAborted();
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

  #sourceOf({ number }: BackupSegment): string {
    return join(this.#parts.dataDir, LOG_FOLDER, segmentName(number));
  }

  async #isOnDataDisk(folder: string): Promise<boolean> {
    return (await stat(folder)).dev === (await stat(join(this.#parts.dataDir, LOG_FOLDER))).dev;
  }

  /** Links are quick to make again, and neither they nor copies may keep the data disk full. */
  async #isWorthKeeping(folder: string, id: string, mayLink: boolean): Promise<boolean> {
    if (await this.#isOnDataDisk(folder)) {
      const spareBytes = (await volumeOf(folder)).freeBytes - this.#parts.diskReserveBytes;
      if (mayLink || spareBytes < LOG_LIMITS.segmentBytes.max) return false;
    }
    const own = await unlistedFiles(folder, id);
    return !(own instanceof KvError) && own.length > 0;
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

async function writing<T>(place: BackupPlace, write: (folder: string) => Promise<T>): Promise<T> {
  try {
    return await write(nodeFolder(place.dir, place));
  } catch (error) {
    throw fileFailure(`write to ${place.dir}`, error);
  }
}

function stagesOf(folder: string, id: string): readonly [pending: string, finished: string] {
  return [manifestPath(folder, id, 'pending'), manifestPath(folder, id, 'manifest')];
}

function deletedConcurrently(path: string): KvError {
  return new KvError('KV_IO_FAILED', `${path} was deleted during the backup`);
}

interface Paths {
  readonly source: string;
  readonly target: string;
}

/** Whether the target is whole, and is not a link to the original where a copy is wanted. */
async function isUsable(
  { source, target }: Paths,
  bytes: number,
  mayLink: boolean,
): Promise<boolean> {
  const held = await unlessMissing(stat(target));
  if (held?.size !== bytes) return false;
  if (mayLink || held.nlink === 1) return true;
  const original = await unlessMissing(stat(source));
  return original?.dev !== held.dev || original.ino !== held.ino;
}

async function tryLink({ source, target }: Paths, bytes: number): Promise<boolean> {
  if ((await unlessMissing(stat(source)))?.size !== bytes) return false;
  try {
    await link(source, target);
    return true;
  } catch (error) {
    if (NOT_LINKABLE.includes(systemCode(error))) return false;
    throw error;
  }
}
