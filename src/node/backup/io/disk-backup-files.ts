import { access, constants, link, mkdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { BackupSpec } from '../../../core/backup/backup-spec.js';
import { type BackupSegment, type Manifest } from '../../../core/backup/manifest.js';
import { badUsage, KvError } from '../../../core/errors.js';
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
import {
  hasPlainFiles,
  openTarget,
  type BackupAccess,
  type BackupFolder,
  type BackupTarget,
} from '../../../host/backup/backup-target.js';
import { deleteParts, unlistedFiles } from '../../../host/backup/delete-parts.js';
import { noteBackupDir } from '../../../host/backup/known-dirs.js';
import {
  DAMAGED_SUFFIX,
  draftPath,
  manifestPath,
  nodeFolder,
  PRIVATE_FOLDER,
  segmentFileName,
  segmentPath,
  segmentsFolder,
} from '../../../host/backup/layout.js';
import {
  listManifests,
  moveManifest,
  nameOf,
  readManifests,
  readPiece,
  readSegmentList,
  readSummary,
  writeBytes,
  writeManifest,
} from '../../../host/backup/manifest-files.js';
import { largestReserve, noteReserve } from '../../../host/backup/reserve-note.js';
import { eachFileName, listPool } from '../../../host/backup/segment-pool.js';
import {
  closeToOthers,
  makeDirectory,
  makePrivateDirectory,
  syncDirectory,
} from '../../../host/directories.js';
import { fileFailure, unlessMissing } from '../../../host/file-errors.js';
import { DirectoryStore } from '../../../host/objects/directory-store.js';
import { readKeyFile } from '../../../host/objects/key-file.js';
import { nextTurn } from '../../../host/turn.js';
import { volumeOf } from '../../../host/volume.js';
import { verifySegment } from '../../../restore/io/verify-segment.js';
import { errorCode } from '../../../stdx/as-error.js';
import { formatSize } from '../../../stdx/size.js';
import { LOG_FOLDER, LOG_LIMITS, segmentName } from '../../../store/api/format.js';
import { copySegment } from './copy-segment.js';
import { DataDiskWatch } from './data-disk-watch.js';
import { isInsideStore } from './inside-store.js';
import { checkMount, refuseBareMountPoint } from './mount-check.js';
import { pruneBackups } from './prune-backups.js';
import { uploadSegment } from './upload-segment.js';

/** Errors of `link` after which a copy may work. */
const NOT_LINKABLE = ['EXDEV', 'EPERM', 'EMLINK', 'ENOTSUP', 'ENOSYS', 'EEXIST'];
/** A deletion that has removed nothing for this long is taken to have crashed. */
const DELETION_MS = { directory: 60_000, bucket: 300_000 };
const DELETION_POLL_MS = 500;
const SEGMENTS_PER_TURN = 1024;
/** Two measurements of one busy disk's free space may differ by this much. */
const SAME_SPACE_BYTES = 1024 * 1024;

interface DiskParts extends BackupAccess, Pick<NodeEnv, 'clock' | 'random'> {
  readonly dataDir: string;
  readonly backsUpUsers?: boolean;
  /** The free space below which the node rejects writes. */
  readonly diskReserveBytes: number;
}

/** Backup directories and buckets. */
export class DiskBackupFiles implements BackupFiles {
  readonly #parts: DiskParts;
  /**
   * The opened target of each place. Every backup has new place objects, so each one reads the key
   * file again.
   */
  readonly #targets = new WeakMap<BackupPlace, BackupTarget>();
  readonly #watches = new WeakMap<BackupPlace, DataDiskWatch>();
  /** The paths of the marked segments that `link` has left to `copy`. */
  readonly #damaged = new Set<string>();

  constructor(parts: DiskParts) {
    this.#parts = parts;
  }

  get backsUpUsers(): boolean {
    return this.#parts.backsUpUsers === true;
  }

  newId(wallMs: number): string {
    const time = new Date(wallMs).toISOString().slice(0, 19).replaceAll(/[-:]/g, '');
    return `${time.replace('T', '-')}-${this.#parts.random.bytes(2).toHex()}`;
  }

  async resolve(spec: BackupSpec): Promise<BackupSpec> {
    for (const dir of [spec.dir, spec.to ?? spec.dir]) await this.#open({ ...spec, dir });
    const { backupKeyFile } = this.#parts;
    const keys = backupKeyFile === undefined ? [] : await readKeyFile(backupKeyFile);
    return { ...spec, keyId: keys[0]?.id };
  }

  async prepare(place: BackupPlace, { mayLink }: Pick<Transfer, 'mayLink'>): Promise<void> {
    await this.#withFolder(place, async (folder, target) => {
      if (folder.isDirectory) {
        await this.#prepareDirectory(place.dir, folder.path, mayLink);
        const isShared = await this.#sharesSpace(folder);
        await noteReserve(folder.path, isShared ? this.#parts.diskReserveBytes : undefined);
      } else {
        // Write and remove an empty object, so that missing rights fail the backup before it
        // copies.
        await writeBytes(folder, draftPath(folder.name), new Uint8Array(0));
        await folder.store.remove([draftPath(folder.name)]);
      }
      if (place.keyId === undefined) await this.#refusePlain(place, target);
    });
  }

  async store(place: BackupPlace, manifest: Manifest, transfer: Transfer): Promise<void> {
    await this.#withFolder(place, async (folder, target) => {
      await writeManifest(folder, manifest, 'pending');
      for (const own of await target.folders([place]))
        if (own.locked === undefined)
          await this.#removeLeftovers(own, manifest.summary.id, transfer);
    });
  }

  async load(place: BackupPlace, id: string): Promise<Manifest> {
    const folder = await this.#withFolder(place, async (own) => own);
    for (const stage of ['pending', 'manifest'] as const) {
      const summary = await readSummary({ folder, id, stage });
      const segments = await readSegmentList({ folder, id, stage });
      if (summary instanceof KvError) throw summary;
      if (segments instanceof KvError) throw segments;
      if (summary !== undefined && segments !== undefined)
        return { summary, nodeId: place.nodeId, segments };
    }
    throw deletedConcurrently(manifestPath(folder.path, id, 'pending'));
  }

  link(
    place: BackupPlace,
    segments: readonly BackupSegment[],
    transfer: Transfer,
  ): Promise<readonly BackupSegment[]> {
    return this.#withFolder(place, async (folder) => {
      const present = await listPool(folder);
      const missing: BackupSegment[] = [];
      const mayLink =
        transfer.mayLink && hasPlainFiles(folder) && (await this.#isOnDataDisk(folder));
      for (const [at, segment] of segments.entries()) {
        transfer.signal.throwIfAborted();
        const paths = {
          source: this.#sourceOf(segment),
          target: segmentPath(folder.path, segment),
        };
        const name = segmentFileName(segment);
        const isWhole = async (): Promise<boolean> =>
          hasPlainFiles(folder)
            ? await isUsable(paths, segment.bytes, transfer.mayLink)
            : (present.get(name) ?? (await sizeOf(folder, segment))) === segment.bytes;
        if (present.has(`${name}${DAMAGED_SUFFIX}`)) {
          await this.#checkOriginal(segment, paths, transfer);
          this.#damaged.add(paths.target);
          missing.push(segment);
        } else if (present.has(name) && (await isWhole()))
          transfer.count('reusedBytes', segment.bytes);
        else if (mayLink && (await tryLink(paths, segment.bytes)))
          transfer.count('linkedBytes', segment.bytes);
        else missing.push(segment);
        if (at % SEGMENTS_PER_TURN === 0) await nextTurn();
      }
      if (folder.isDirectory) await syncDirectory(segmentsFolder(folder.path));
      return missing;
    });
  }

  async copy(place: BackupPlace, segment: BackupSegment, given: Transfer): Promise<void> {
    const { bytes } = segment;
    const source = this.#sourceOf(segment);
    await stat(source).catch((error: unknown) => {
      throw fileFailure(`read ${source}`, error);
    });
    await this.#withFolder(place, async (folder) => {
      const isOnDataDisk = await this.#isOnDataDisk(folder);
      const transfer = await this.#aboveReserve({ place, folder, bytes }, given);
      if (hasPlainFiles(folder)) {
        await copySegment({ source, target: segmentPath(folder.path, segment), bytes }, transfer);
        await syncDirectory(segmentsFolder(folder.path));
      } else await uploadSegment({ source, folder, segment, isOnDataDisk }, transfer);
      if (this.#damaged.delete(segmentPath(folder.path, segment)))
        await folder.store.remove([`${segmentPath(folder.name, segment)}${DAMAGED_SUFFIX}`]);
    });
  }

  async commit(place: BackupPlace, manifest: Manifest): Promise<void> {
    const { id, parts } = manifest.summary;
    await this.#withFolder(place, async (folder) => {
      await checkWhole(folder, manifest);
      const gone = deletedConcurrently(manifestPath(folder.path, id, 'pending'));
      const own = (await readManifests(folder)).filter((file) => file.id === id);
      const file = own.find(({ stage }) => stage === 'pending') ?? own[0];
      if (file === undefined || file.stage === 'deleting') throw gone;
      if (file.head instanceof KvError || file.head.parts !== parts.length)
        await writeManifest(folder, manifest, file.stage);
      if (file.stage === 'pending' && !(await moveManifest(file, 'manifest'))) throw gone;
      // A move in a bucket is not atomic, so a deletion may have missed the new name.
      await (folder.isDirectory ? syncDirectory(folder.path) : checkWhole(folder, manifest));
    });
  }

  async discard(
    place: BackupPlace,
    id: string,
    { mayLink }: Pick<Transfer, 'mayLink'>,
  ): Promise<void> {
    await this.#withFolder(place, async (folder) => {
      await moveManifest({ folder, id, stage: 'manifest' }, 'pending');
      const isFilling = this.#watches.get(place)?.isFilling === true;
      if (isFilling || !(await this.#isWorthKeeping(folder, id, mayLink && hasPlainFiles(folder))))
        await deleteParts(folder, [id]);
      else if (folder.isDirectory) await syncDirectory(folder.path);
    });
  }

  prune(place: BackupPlace, retention: Retention, scope: RetentionScope): Promise<Pruned> {
    const nowMs = this.#parts.clock.wallMs();
    return this.#withFolder(place, (_, target) =>
      pruneBackups({ place, target, nowMs }, retention, scope),
    );
  }

  async #withFolder<T>(
    place: BackupPlace,
    write: (folder: BackupFolder, target: BackupTarget) => Promise<T>,
  ): Promise<T> {
    try {
      const target = this.#targets.get(place) ?? (await this.#open(place));
      const folder = target.folder(nodeFolder('', place));
      if (folder.locked !== undefined) throw folder.locked;
      this.#targets.set(place, target);
      return await write(folder, target);
    } catch (error) {
      throw fileFailure(`write to ${place.dir}`, error);
    }
  }

  /**
   * Opens a target through this node's own S3 endpoint. The caller's endpoint must match it, so a
   * command cannot send the node's requests elsewhere.
   */
  async #open({ dir, s3Endpoint }: Pick<BackupPlace, 'dir' | 's3Endpoint'>): Promise<BackupTarget> {
    const own = this.#parts.s3Endpoint;
    if ((s3Endpoint ?? own) === own) return await openTarget(dir, this.#parts);
    throw new KvError(
      'KV_CONFIG_INVALID',
      `the node's s3-endpoint is ${own ?? 'not set'}, and a command cannot choose another: start every node with the same --s3-endpoint as the command`,
    );
  }

  /**
   * Refuses an unencrypted backup if this node has a key file, or if the target holds encrypted
   * backups. Otherwise a lost `--backup-key-file` setting would end the encryption unnoticed.
   */
  async #refusePlain(place: BackupPlace, target: BackupTarget): Promise<void> {
    const refusal = (why: string): KvError =>
      new KvError('KV_CONFIG_INVALID', `${why}: start every node with --backup-key-file`);
    if (this.#parts.backupKeyFile !== undefined)
      throw refusal('this node encrypts its backups, but the node that began this one does not');
    for (const folder of await target.folders())
      if (folder.keyId !== undefined && (await listManifests(folder)).length > 0)
        throw refusal(`${place.dir} holds encrypted backups, so it takes no plain ones`);
  }

  async #prepareDirectory(dir: string, folder: string, mayLink: boolean): Promise<void> {
    for (const path of [dir, segmentsFolder(folder)])
      if (await isInsideStore(path, this.#parts.dataDir))
        throw badUsage(`${path} is inside the node's store: choose another directory`);
    if (!mayLink) await refuseBareMountPoint(dir, this.#parts);
    await checkMount(dir, this.#parts.dataDir);
    await makePrivateDirectory(dir);
    // A hard link has the mode of its original, so the folder is what keeps other users out.
    await mkdir(folder, PRIVATE_FOLDER).catch((error: unknown) => {
      if (errorCode(error) !== 'EEXIST') throw error;
    });
    await closeToOthers(folder);
    await syncDirectory(dir);
    await makeDirectory(segmentsFolder(folder));
    await access(folder, constants.W_OK);
    await noteBackupDir(this.#parts.dataDir, dir);
  }

  /**
   * Waits for running deletions, then removes what crashes left. The new manifest is already there,
   * so the segments that an interrupted backup copied are kept.
   */
  async #removeLeftovers(folder: BackupFolder, ownId: string, transfer: Transfer): Promise<void> {
    const { clock } = this.#parts;
    const others = async () => (await listManifests(folder)).filter(({ id }) => id !== ownId);
    let files = await others();
    let pool = { size: NaN, seenMs: -Infinity };
    for (; files.some(({ stage }) => stage === 'deleting'); files = await others()) {
      if (
        clock.monotonicMs() - pool.seenMs >
        DELETION_MS[folder.isDirectory ? 'directory' : 'bucket']
      ) {
        const { size } = await listPool(folder);
        if (size === pool.size) break;
        pool = { size, seenMs: clock.monotonicMs() };
      }
      // Counting nothing still shows the driver that this node has not hung.
      transfer.count('reusedBytes', 0);
      await pause(clock, DELETION_POLL_MS, transfer.signal);
      transfer.signal.throwIfAborted();
    }
    // After an interrupted move, or in a folder that was copied twice, a finished backup has two names.
    const finished = new Set(files.flatMap(({ id, stage }) => (stage === 'manifest' ? id : [])));
    const left = files.filter(({ stage }) => stage !== 'manifest');
    await folder.store.remove(left.filter(({ id }) => finished.has(id)).map(nameOf));
    const unfinished = left.map(({ id }) => id).filter((id) => !finished.has(id));
    if (unfinished.length > 0) await deleteParts(folder, unfinished);
  }

  #sourceOf({ number }: BackupSegment): string {
    return join(this.#parts.dataDir, LOG_FOLDER, segmentName(number));
  }

  /**
   * Gives up the part if a damaged segment cannot be replaced, because the log has the damage too.
   * @throws KvError KV_UNAVAILABLE
   */
  async #checkOriginal(segment: BackupSegment, paths: Paths, transfer: Transfer): Promise<void> {
    const damage = await verifySegment(new DirectoryStore(''), paths.source, segment);
    // Counting nothing still shows the driver that this node has not hung.
    transfer.count('reusedBytes', 0);
    if (damage === undefined) return;
    transfer.onLogDamage?.(segment.number);
    throw new KvError(
      'KV_UNAVAILABLE',
      `segment ${segment.number} of its log ${damage}: compact that node, or to back it up as it is, delete ${paths.target}${DAMAGED_SUFFIX}`,
    );
  }

  async #dataFreeBytes(): Promise<number> {
    return (await volumeOf(join(this.#parts.dataDir, LOG_FOLDER))).freeBytes;
  }

  /** The subvolumes of one pool have their own device numbers, but report the same free space. */
  async #sharesSpace(folder: BackupFolder): Promise<boolean> {
    if (!folder.isDirectory) return false;
    if (await this.#isOnDataDisk(folder)) return true;
    const [own, { freeBytes }] = await Promise.all([this.#dataFreeBytes(), volumeOf(folder.path)]);
    return Math.abs(own - freeBytes) < SAME_SPACE_BYTES;
  }

  async #isOnDataDisk({ isDirectory, path }: BackupFolder): Promise<boolean> {
    if (!isDirectory) return false;
    return (await stat(path)).dev === (await stat(join(this.#parts.dataDir, LOG_FOLDER))).dev;
  }

  /**
   * Whether an aborted part keeps its segments for the next backup. On the data disk, links are not
   * kept because they are quick to make again, and copies are kept only while the disk has room. On
   * another node's data disk, nothing is kept.
   */
  async #isWorthKeeping(folder: BackupFolder, id: string, mayLink: boolean): Promise<boolean> {
    if (await this.#sharesSpace(folder)) {
      const spareBytes = (await volumeOf(folder.path)).freeBytes - this.#parts.diskReserveBytes;
      if (mayLink || spareBytes < LOG_LIMITS.segmentBytes.max) return false;
    } else if ((await this.#reserveOf(folder)) !== undefined) return false;
    const own = await unlistedFiles(folder, id);
    return !(own instanceof KvError) && own.size > 0;
  }

  /** Returns the space that a copy must leave free, if the folder is on the data disk of any node. */
  async #reserveOf(folder: BackupFolder): Promise<number | undefined> {
    if (!folder.isDirectory) return undefined;
    const noted = await largestReserve(dirname(folder.path));
    if (!(await this.#sharesSpace(folder))) return noted;
    return Math.max(this.#parts.diskReserveBytes, noted ?? 0);
  }

  /**
   * A copy on a data disk must not make its node reject writes. Others may copy there too, so the
   * returned transfer checks again after each step.
   */
  async #aboveReserve(
    { place, folder, bytes }: { place: BackupPlace; folder: BackupFolder; bytes: number },
    transfer: Transfer,
  ): Promise<Transfer> {
    if (!folder.isDirectory) return transfer;
    const reserveBytes = await this.#reserveOf(folder);
    const watch = this.#watches.getOrInsertComputed(
      place,
      () => new DataDiskWatch(this.#parts.diskReserveBytes),
    );
    const full = (freeBytes: number): KvError =>
      new KvError(
        'KV_IO_FAILED',
        `${folder.path} is on the data disk of a node, which has only ${formatSize(freeBytes)} free: copy to another disk`,
      );
    const check = async (copiedBytes: number, comingBytes: number): Promise<void> => {
      if (reserveBytes !== undefined) {
        const freeBytes = watch.leftOf(copiedBytes, (await volumeOf(folder.path)).freeBytes);
        if (freeBytes - comingBytes < reserveBytes) throw full(freeBytes);
      }
      const ownBytes = await this.#dataFreeBytes();
      watch.note(copiedBytes, ownBytes);
      if (watch.isFilling) throw full(ownBytes);
    };
    await check(0, bytes);
    return {
      ...transfer,
      paced: async (stepBytes, step, usesDisk) => {
        await transfer.paced(stepBytes, step, usesDisk);
        if (stepBytes > 0) await check(stepBytes, 0);
      },
    };
  }
}

/**
 * Fails if a deletion has touched this backup, or a segment is marked as damaged. A deletion keeps its `deleting` manifest until the
 * segments are gone, so either that manifest or a missing segment reveals it.
 */
async function checkWhole(folder: BackupFolder, { summary, segments }: Manifest): Promise<void> {
  for (const { id, stage } of await listManifests(folder))
    if (id === summary.id && stage === 'deleting')
      throw deletedConcurrently(manifestPath(folder.path, id, 'pending'));
  const present = await listPool(folder);
  await eachFileName(segments, (name) => {
    const path = `${segmentsFolder(folder.path)}/${name}`;
    if (!present.has(name)) throw deletedConcurrently(path);
    if (present.has(`${name}${DAMAGED_SUFFIX}`))
      throw new KvError('KV_IO_FAILED', `${path} was found damaged during the backup; try again`);
  });
}

function sizeOf(
  folder: BackupFolder,
  segment: BackupSegment,
): Promise<number | KvError | undefined> {
  const name = segmentPath(folder.name, segment);
  return readPiece({ folder }, () =>
    folder.store.read(name, async ({ bytes }) => bytes, { maxBytes: 0 }),
  );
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
    if (NOT_LINKABLE.includes(errorCode(error))) return false;
    throw error;
  }
}
