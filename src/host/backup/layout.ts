import { basename, dirname, join } from 'node:path';
import { isBackupId, type BackupSegment } from '../../core/backup/manifest.js';
import { uniqueDraft } from '../draft-file.js';

export const PRIVATE_FOLDER = 0o700;
export const PRIVATE_FILE = 0o600;
/** Ends the name of a segment while it is being copied. */
export const COPY_SUFFIX = '.copying';
/** Ends the name of an empty file, which says that the segment of that name is damaged. */
export const DAMAGED_SUFFIX = '.damaged';

/** A manifest's file extension: finished, still being written, or being deleted. */
const STAGES = ['manifest', 'pending', 'deleting'] as const;
export type ManifestStage = (typeof STAGES)[number];

interface FolderOwner {
  readonly name: string;
  readonly nodeId: string;
  readonly keyId?: string | undefined;
}

/** Names the folder of a node's parts. Each key has its own, so a backup never needs an older key. */
export function nodeFolder(dir: string, { name, nodeId, keyId }: FolderOwner): string {
  return join(dir, `${name}-${nodeId}${keyId === undefined ? '' : `.key-${keyId}`}`);
}

export function parseFolderName(name: string): Omit<FolderOwner, 'name'> | undefined {
  const [, nodeId, keyId] = /^.+-([0-9a-f]{16})(?:\.key-([0-9a-f]{8}))?$/.exec(name) ?? [];
  return nodeId === undefined ? undefined : { nodeId, keyId };
}

/** Here and below, `folder` is a path, a URL or a name in a store. */
export function manifestPath(folder: string, id: string, stage: ManifestStage): string {
  return `${folder}/${id}.${stage}`;
}

/** Names a manifest until it is whole. A node writes one at a time. */
export function draftPath(folder: string): string {
  return `${folder}/manifest.new`;
}

export function draftOf(path: string): string {
  if (path.endsWith('.seg')) return `${path}${COPY_SUFFIX}`;
  // Retention's note and a restore's hold can be written beside a manifest, and beside each other.
  return parseManifestName(basename(path)) ? draftPath(dirname(path)) : uniqueDraft(path, 'new');
}

/** Names the file that lists the backups which retention deleted last, one id on each line. */
export function expiredPath(folder: string): string {
  return `${folder}/EXPIRED`;
}

/** Names the file that says that the folder is on its node's data disk. */
export function reservePath(folder: string): string {
  return `${folder}/RESERVE`;
}

/** Returns undefined for any file that is not a manifest. */
export function parseManifestName(name: string): { id: string; stage: ManifestStage } | undefined {
  const stage = STAGES.find((one) => name.endsWith(`.${one}`));
  const id = name.slice(0, name.lastIndexOf('.'));
  return stage !== undefined && isBackupId(id) ? { id, stage } : undefined;
}

export function segmentsFolder(folder: string): string {
  return `${folder}/segments`;
}

/** Equal names mean equal content, even if a node that lost its log has reused a number. */
export function segmentFileName({ number, seed, bytes }: BackupSegment): string {
  return `${number}-${seed.toString(16).padStart(8, '0')}-${bytes}.seg`;
}

export function segmentPath(folder: string, segment: BackupSegment): string {
  return `${segmentsFolder(folder)}/${segmentFileName(segment)}`;
}

/** Returns the name of the segment that a file is, will be or marks, or undefined for any other file. */
export function segmentFileOf(name: string): string | undefined {
  const suffix = [COPY_SUFFIX, DAMAGED_SUFFIX].find((one) => name.endsWith(one));
  const final = suffix === undefined ? name : name.slice(0, -suffix.length);
  return /^\d+-[0-9a-f]{8}-\d+\.seg$/.test(final) ? final : undefined;
}
