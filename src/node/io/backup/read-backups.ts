import { readdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import {
  coversNamespaces,
  decodeManifest,
  type BackupSegment,
  type BackupSummary,
  type Manifest,
  type PartSummary,
} from '../../../core/backup/manifest.js';
import { KvError } from '../../../core/errors.js';
import { shellQuote } from '../../../stdx/shell-words.js';
import { fileFailure, unlessMissing } from './file-errors.js';
import { isNodeFolderName, manifestPath, parseManifestName, type ManifestStage } from './layout.js';

/** Far above the manifest of a node with 100 TB in a cluster of 10,000. */
const MANIFEST_BYTES = 64 * 1024 * 1024;

/** A manifest file in a node's folder. */
interface ManifestFile {
  readonly folder: string;
  readonly id: string;
  readonly stage: ManifestStage;
  readonly content: Manifest | KvError;
}

/** A finished part. `segmentPath(folder, segment)` locates its files. */
export interface StoredPart {
  readonly node: PartSummary;
  readonly folder: string;
  readonly segments: readonly BackupSegment[];
}

/** What a directory holds of one backup, judged by its manifests alone. */
export interface StoredBackup {
  readonly id: string;
  /**
   * `partial` means that the backup finished, but some nodes' parts are not in this directory.
   * `expired` means that retention deleted those parts.
   */
  readonly state: 'complete' | 'partial' | 'expired' | 'unfinished' | 'unreadable';
  /** Undefined if no manifest is readable. */
  readonly summary: BackupSummary | undefined;
  readonly parts: readonly StoredPart[];
  readonly files: readonly ManifestFile[];
  /** Why the backup is not complete. */
  readonly problem: KvError | undefined;
}

/** Lists the backups in a directory, oldest first. @throws KvError KV_IO_FAILED */
export async function readBackups(dir: string): Promise<readonly StoredBackup[]> {
  const byId = new Map<string, ManifestFile[]>();
  const entries = await readdir(dir, { withFileTypes: true }).catch((error: unknown) => {
    throw fileFailure(`read the backup directory ${dir}`, error);
  });
  const folders = entries.filter((entry) => !entry.isFile() && isNodeFolderName(entry.name));
  for (const name of folders.map((entry) => entry.name).sort())
    for (const file of await readManifests(join(dir, name))) {
      const files = byId.get(file.id) ?? [];
      files.push(sharingSummary(file, files[0]));
      byId.set(file.id, files);
    }
  const backups = [...byId].map(([id, files]) => assemble(dir, id, files)).sort(oldestFirst);
  return backups.map((backup, at) => {
    if (!isRemnant(backup, backups.slice(at + 1))) return backup;
    const names = backup.parts.map(({ node }) => node.name).join(' ');
    const problem = damaged(
      `backup ${backup.id} has expired: retention deleted all but the data of ${names}`,
    );
    return { ...backup, state: 'expired', problem };
  });
}

/**
 * Whether retention explains the missing parts. It does if a node that lacks its part has a newer
 * backup here, and the nodes that still have theirs were not there to prune after that backup.
 */
function isRemnant(
  { state, summary, parts }: StoredBackup,
  newer: readonly StoredBackup[],
): boolean {
  if (state !== 'partial' || summary?.isScheduled !== true) return false;
  const holders = new Set(parts.map(({ node }) => node.nodeId));
  const owners = new Set(summary.parts.map(({ nodeId }) => nodeId));
  const latest = newer.findLast(
    (one) =>
      one.summary?.isScheduled === true &&
      coversNamespaces(one.summary, summary.namespaces) &&
      one.parts.some(({ node }) => owners.has(node.nodeId) && !holders.has(node.nodeId)),
  );
  return latest?.summary?.parts.every(({ nodeId }) => !holders.has(nodeId)) === true;
}

/** Finds a backup by its id. @throws KvError KV_USAGE */
export function backupCalled(
  backups: readonly StoredBackup[],
  id: string,
  dir: string,
): StoredBackup {
  const found = backups.find((backup) => backup.id === id);
  if (found !== undefined) return found;
  throw new KvError('KV_USAGE', `${dir} has no backup ${JSON.stringify(id)}`, {
    hints: [`kv backup list ${shellQuote(dir)}`],
  });
}

/** Reads the manifests in one node's folder. @throws KvError KV_IO_FAILED */
export async function readManifests(folder: string): Promise<readonly ManifestFile[]> {
  const files: ManifestFile[] = [];
  try {
    for (const name of (await unlessMissing(readdir(folder))) ?? []) {
      const parsed = parseManifestName(name);
      if (parsed === undefined) continue;
      // A running backup may have finished since the listing.
      for (const stage of new Set([parsed.stage, 'manifest'] as const)) {
        const path = manifestPath(folder, parsed.id, stage);
        const content = await unlessMissing(readManifest(path, parsed.id));
        if (content === undefined) continue;
        files.push({ folder, id: parsed.id, stage, content });
        break;
      }
    }
  } catch (error) {
    throw fileFailure(`read ${folder}`, error);
  }
  return files;
}

async function readManifest(path: string, id: string): Promise<Manifest | KvError> {
  const found = await stat(path);
  if (!found.isFile() || found.size > MANIFEST_BYTES) return damaged(`${path} is not a manifest`);
  try {
    const manifest = decodeManifest(await readFile(path), path);
    return manifest.summary.id === id ? manifest : damaged(`${path} belongs to another backup`);
  } catch (error) {
    if (error instanceof KvError) return error;
    throw error;
  }
}

/** Every part repeats the metadata, so keeping each copy would take memory quadratic in the nodes. */
function sharingSummary(file: ManifestFile, first: ManifestFile | undefined): ManifestFile {
  if (first === undefined || first.content instanceof KvError) return file;
  if (file.content instanceof KvError) return file;
  return { ...file, content: { ...file.content, summary: first.content.summary } };
}

function assemble(dir: string, id: string, files: readonly ManifestFile[]): StoredBackup {
  let summary: BackupSummary | undefined;
  let unreadable: KvError | undefined;
  const finished = new Map<string, Omit<StoredPart, 'node'>>();
  for (const { folder, stage, content } of files) {
    if (!(content instanceof KvError)) summary = content.summary;
    if (stage !== 'manifest') continue;
    if (content instanceof KvError) unreadable ??= content;
    else finished.set(content.nodeId, { folder, segments: content.segments });
  }
  const nodes = summary?.parts ?? [];
  const parts = nodes.flatMap((node) => {
    const part = finished.get(node.nodeId);
    return part === undefined ? [] : [{ node, ...part }];
  });
  const found = { id, summary, parts, files };
  if (unreadable !== undefined) return { state: 'unreadable', problem: unreadable, ...found };
  if (parts.length > 0 && parts.length === nodes.length)
    return { state: 'complete', problem: undefined, ...found };
  if (parts.length < files.length) {
    const problem = damaged(`backup ${id} is unfinished: it is still running, or was interrupted`);
    return { state: 'unfinished', problem, ...found };
  }
  const missing = nodes.filter(({ nodeId }) => !finished.has(nodeId)).map(({ name }) => name);
  const problem = damaged(
    `backup ${id} lacks the data of ${missing.join(' ')}: copy every node's folder into ${dir}`,
  );
  return { state: 'partial', problem, ...found };
}

/** An id has whole seconds, so the summary orders backups within a second. */
function oldestFirst(a: StoredBackup, b: StoredBackup): number {
  const secondOf = ({ id }: StoredBackup): string => id.slice(0, id.lastIndexOf('-'));
  if (secondOf(a) !== secondOf(b)) return a.id < b.id ? -1 : 1;
  return (a.summary?.upToMs ?? 0) - (b.summary?.upToMs ?? 0);
}

function damaged(message: string): KvError {
  return new KvError('KV_BACKUP_DAMAGED', message);
}
