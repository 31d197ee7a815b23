import { open, readdir, readFile, rm, stat } from 'node:fs/promises';
import {
  checkManifest,
  decodeManifestHead,
  encodeManifestInSteps,
  type BackupSegment,
  type BackupSummary,
  type Manifest,
  type ManifestHead,
  type ManifestText,
} from '../../core/backup/manifest.js';
import { bytesAdded } from '../../core/backup/segment-list.js';
import { KvError } from '../../core/errors.js';
import { eachStep } from '../../stdx/steps.js';
import { syncDirectory } from '../directories.js';
import { writeViaDraft } from '../draft-file.js';
import { fileFailure, unlessMissing } from '../file-errors.js';
import { nextTurn } from '../turn.js';
import {
  draftPath,
  manifestPath,
  parseManifestName,
  PRIVATE_FILE,
  type ManifestStage,
} from './layout.js';

/** Far above the manifest of a node with 100 TB in a cluster of 10,000. */
const MANIFEST_BYTES = 64 * 1024 * 1024;
/** A manifest up to this size costs no more to check than to open. */
const SMALL_BYTES = 64 * 1024;
/** The first is enough unless a backup has hundreds of namespaces. */
const HEAD_BYTES = [4096, SMALL_BYTES];
/** A head compares its part with this many older backups of each kind, scheduled and manual. */
const COMPARED = 2;

/** Locates a manifest. */
export interface ManifestName {
  readonly folder: string;
  readonly id: string;
  readonly stage: ManifestStage;
}

/** A manifest file in a node's folder. */
export interface ManifestFile extends ManifestName {
  readonly head: ManifestHead | KvError;
}

/**
 * Reads the heads of the manifests in one node's folder. It finds damage in the rest of a large
 * manifest only with `checksAll`.
 * @throws KvError KV_IO_FAILED
 */
export async function readManifests(
  folder: string,
  checksAll = false,
): Promise<readonly ManifestFile[]> {
  const files: ManifestFile[] = [];
  try {
    for (const name of (await unlessMissing(readdir(folder))) ?? []) {
      const parsed = parseManifestName(name);
      if (parsed === undefined) continue;
      // The backup may have finished since the listing, or its deletion may have begun.
      for (const stage of new Set([parsed.stage, 'manifest', 'deleting'] as const)) {
        const file = { folder, id: parsed.id, stage };
        const head = await readPiece(file, () => readHead(file, checksAll));
        if (head === undefined) continue;
        files.push({ head, ...file });
        break;
      }
    }
  } catch (error) {
    throw fileFailure(`read ${folder}`, error);
  }
  return files;
}

/** Returns the summary, the manifest's damage, or undefined if the file is gone. @throws KvError KV_IO_FAILED */
export function readSummary(file: ManifestName): Promise<BackupSummary | KvError | undefined> {
  return readPiece(file, async () => (await readText(file)).summary());
}

/** Returns the segments, the manifest's damage, or undefined if the file is gone. @throws KvError KV_IO_FAILED */
export function readSegmentList(
  file: ManifestName,
): Promise<readonly BackupSegment[] | KvError | undefined> {
  return readPiece(file, async () => await eachStep((await readText(file)).segments(), nextTurn));
}

/** Durably creates or replaces a manifest, without a long pause of the event loop. */
export async function writeManifest(
  folder: string,
  manifest: Manifest,
  stage: ManifestStage,
): Promise<void> {
  const added = await addedSinceOlder(folder, manifest);
  const bytes = await eachStep(encodeManifestInSteps(manifest, added), nextTurn);
  const draft = draftPath(folder);
  await rm(draft, { force: true });
  const path = manifestPath(folder, manifest.summary.id, stage);
  await writeViaDraft(path, { draft, mode: PRIVATE_FILE, sync: 'always' }, (file) =>
    file.writeFile(bytes),
  );
  await syncDirectory(folder);
}

/** Covers the backups that are likely to be the previous one when the directory is listed. */
async function addedSinceOlder(
  folder: string,
  { summary, segments }: Manifest,
): Promise<ManifestHead['addedBytes']> {
  const older = (await readManifests(folder))
    .flatMap(({ stage, head }) => (stage !== 'manifest' || head instanceof KvError ? [] : head))
    .filter(({ id }) => id !== summary.id)
    .sort((a, b) => b.upToMs - a.upToMs);
  const added: Record<string, number> = {};
  for (const kind of [true, false])
    for (const { id } of older
      .filter(({ isScheduled }) => isScheduled === kind)
      .slice(0, COMPARED)) {
      const listed = await readSegmentList({ folder, id, stage: 'manifest' });
      if (listed !== undefined && !(listed instanceof KvError))
        added[id] = bytesAdded(segments, listed);
    }
  return added;
}

async function readPiece<T>(
  file: ManifestName,
  read: () => Promise<T>,
): Promise<T | KvError | undefined> {
  try {
    return await unlessMissing(read());
  } catch (error) {
    if (error instanceof KvError) return error;
    throw fileFailure(`read ${pathOf(file)}`, error);
  }
}

async function readHead(file: ManifestName, checksAll: boolean): Promise<ManifestHead> {
  const path = pathOf(file);
  const size = await sizeOf(path);
  const quick = checksAll || size <= SMALL_BYTES ? undefined : await readStart(path, size);
  const head = quick ?? (await readText(file)).head();
  if (head.id === file.id) return head;
  throw new KvError('KV_BACKUP_DAMAGED', `${path} belongs to another backup`);
}

async function readStart(path: string, size: number): Promise<ManifestHead | undefined> {
  const file = await open(path, 'r');
  try {
    for (const length of HEAD_BYTES) {
      const { buffer, bytesRead } = await file.read(new Uint8Array(length), 0, length, 0);
      const head = decodeManifestHead(buffer.subarray(0, bytesRead), size, path);
      if (head !== undefined) return head;
    }
    return undefined;
  } finally {
    await file.close();
  }
}

async function readText(file: ManifestName): Promise<ManifestText> {
  const path = pathOf(file);
  await sizeOf(path);
  return await eachStep(checkManifest(await readFile(path), path), nextTurn);
}

/** Refuses what cannot be a manifest before it is opened, because opening a pipe would block. */
async function sizeOf(path: string): Promise<number> {
  const found = await stat(path);
  if (found.isFile() && found.size <= MANIFEST_BYTES) return found.size;
  throw new KvError('KV_BACKUP_DAMAGED', `${path} is not a manifest`);
}

function pathOf({ folder, id, stage }: ManifestName): string {
  return manifestPath(folder, id, stage);
}
