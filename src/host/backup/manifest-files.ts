import { rename } from 'node:fs/promises';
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
import { unlessMissing } from '../file-errors.js';
import { forwardReads } from '../objects/object-reader.js';
import type { Content } from '../objects/object-store.js';
import { nextTurn } from '../turn.js';
import type { BackupFolder } from './backup-target.js';
import { manifestPath, parseManifestName, type ManifestStage } from './layout.js';

/** Far above the manifest of a node with 100 TB in a cluster of 10,000. */
const MANIFEST_BYTES = 64 * 1024 * 1024;
/** A manifest up to this size costs no more to check than to open. */
const SMALL_BYTES = 64 * 1024;
/** The first is enough unless a backup has hundreds of namespaces. */
const HEAD_BYTES = [4096, SMALL_BYTES];
/** A head compares its part with this many older backups of each kind, scheduled and manual. */
const COMPARED = 2;
const STORAGE_CODES = ['KV_IO_FAILED', 'KV_CONFIG_INVALID', 'KV_USAGE', 'KV_INTERNAL'];

/** Locates a manifest. */
export interface ManifestName {
  readonly folder: BackupFolder;
  readonly id: string;
  readonly stage: ManifestStage;
}

/** A manifest file in a node's folder. */
export interface ManifestFile extends ManifestName {
  readonly head: ManifestHead | KvError;
}

/** Lists the manifests in one node's folder. @throws KvError */
export async function listManifests(folder: BackupFolder): Promise<readonly ManifestName[]> {
  const files: ManifestName[] = [];
  for await (const page of folder.store.list(folder.name))
    for (const file of page.flatMap(({ name }) => parseManifestName(name) ?? []))
      files.push({ folder, ...file });
  return files.sort((a, b) => (pathOf(a) < pathOf(b) ? -1 : 1));
}

/**
 * Reads the heads of the manifests in one node's folder. It finds damage in the rest of a large
 * manifest only with `checksAll`.
 * @throws KvError KV_IO_FAILED
 */
export async function readManifests(
  folder: BackupFolder,
  checksAll = false,
): Promise<readonly ManifestFile[]> {
  const files: ManifestFile[] = [];
  for (const listed of await listManifests(folder))
    // The backup may have finished since the listing, or its deletion may have begun.
    for (const stage of new Set([listed.stage, 'manifest', 'deleting'] as const)) {
      const file = { ...listed, stage };
      const head = await readPiece(file, () => readHead(file, checksAll));
      if (head === undefined) continue;
      files.push({ head, ...file });
      break;
    }
  return files;
}

/** Returns the summary, the manifest's damage, or undefined if the file is gone. @throws KvError KV_IO_FAILED */
export function readSummary(file: ManifestName): Promise<BackupSummary | KvError | undefined> {
  return readPiece(file, async () => (await readText(file))?.summary());
}

/** Returns the segments, the manifest's damage, or undefined if the file is gone. @throws KvError KV_IO_FAILED */
export function readSegmentList(
  file: ManifestName,
): Promise<readonly BackupSegment[] | KvError | undefined> {
  return readPiece(file, async () => {
    const text = await readText(file);
    return text && (await eachStep(text.segments(), nextTurn));
  });
}

/** Durably creates or replaces a manifest, without a long pause of the event loop. */
export async function writeManifest(
  folder: BackupFolder,
  manifest: Manifest,
  stage: ManifestStage,
): Promise<void> {
  const added = await addedSinceOlder(folder, manifest);
  const bytes = await eachStep(encodeManifestInSteps(manifest, added), nextTurn);
  await writeBytes(folder, manifestPath(folder.name, manifest.summary.id, stage), bytes);
}

/**
 * Takes a manifest to another stage, and returns whether it was there. In a bucket it has both names
 * for a moment. A directory renames it, which works on a full disk, and the caller syncs.
 */
export async function moveManifest(file: ManifestName, stage: ManifestStage): Promise<boolean> {
  const { folder } = file;
  const moved = { ...file, stage };
  if (folder.isDirectory)
    return (await unlessMissing(rename(pathOf(file), pathOf(moved)).then(() => true))) ?? false;
  // A deletion must get past damage, and needs only the name.
  const found = await readPiece(file, () => readBytes(folder, nameOf(file)));
  if (found === undefined) return false;
  if (found instanceof KvError && stage === 'manifest') throw found;
  await writeBytes(
    folder,
    nameOf(moved),
    found instanceof KvError ? new Uint8Array(0) : found.start,
  );
  await folder.store.remove([nameOf(file)]);
  return true;
}

export function writeBytes(
  { store }: BackupFolder,
  name: string,
  bytes: Uint8Array,
): Promise<void> {
  return store.write(name, { bytes: bytes.length, chunks: [bytes] });
}

/** Reads a manifest or a note, or its start. @throws KvError */
export function readBytes(
  { store }: BackupFolder,
  name: string,
  maxBytes?: number,
): Promise<{ readonly start: Uint8Array; readonly size: number } | undefined> {
  const use = async (content: Content) => {
    const size = content.bytes;
    if (size > MANIFEST_BYTES)
      throw new KvError('KV_BACKUP_DAMAGED', `${store.locate(name)} is not a manifest`);
    return { size, start: await forwardReads(content)(0, Math.min(size, maxBytes ?? size)) };
  };
  return store.read(name, use, { maxBytes });
}

/** Covers the backups that are likely to be the previous one when the directory is listed. */
async function addedSinceOlder(
  folder: BackupFolder,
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

/** Returns what is wrong with the content, but throws if the storage fails. */
export async function readPiece<T>(
  { folder }: Pick<ManifestName, 'folder'>,
  read: () => Promise<T>,
): Promise<T | KvError> {
  try {
    return folder.locked ?? (await read());
  } catch (error) {
    if (error instanceof KvError && !STORAGE_CODES.includes(error.code)) return error;
    throw error;
  }
}

async function readHead(file: ManifestName, checksAll: boolean): Promise<ManifestHead | undefined> {
  const head = (checksAll ? undefined : await readStart(file)) ?? (await readText(file))?.head();
  if (head === undefined || head.id === file.id) return head;
  throw new KvError('KV_BACKUP_DAMAGED', `${pathOf(file)} belongs to another backup`);
}

async function readStart(file: ManifestName): Promise<ManifestHead | undefined> {
  for (const length of HEAD_BYTES) {
    const found = await readBytes(file.folder, nameOf(file), length);
    if (found === undefined || found.size <= SMALL_BYTES) break;
    const head = decodeManifestHead(found.start, found.size, pathOf(file));
    if (head !== undefined) return head;
  }
  return undefined;
}

async function readText(file: ManifestName): Promise<ManifestText | undefined> {
  const found = await readBytes(file.folder, nameOf(file));
  return found && (await eachStep(checkManifest(found.start, pathOf(file)), nextTurn));
}

export function nameOf({ folder, id, stage }: ManifestName): string {
  return manifestPath(folder.name, id, stage);
}

function pathOf({ folder, id, stage }: ManifestName): string {
  return manifestPath(folder.path, id, stage);
}
