import { join } from 'node:path';
import { isBackupId, type BackupSegment } from '../../core/backup/manifest.js';

export const PRIVATE_FOLDER = 0o700;
export const PRIVATE_FILE = 0o600;
/** Ends the name of a segment while it is being copied. */
export const COPY_SUFFIX = '.copying';

/** A manifest's file extension: finished, still being written, or being deleted. */
const STAGES = ['manifest', 'pending', 'deleting'] as const;
export type ManifestStage = (typeof STAGES)[number];

/** Names the folder that holds one node's parts of all backups in a directory. */
export function nodeFolder(dir: string, node: { name: string; nodeId: string }): string {
  return join(dir, `${node.name}-${node.nodeId}`);
}

export function isNodeFolderName(name: string): boolean {
  return /^.+-[0-9a-f]{16}$/.test(name);
}

export function manifestPath(folder: string, id: string, stage: ManifestStage): string {
  return join(folder, `${id}.${stage}`);
}

/** Names a manifest until it is whole. A node writes one at a time. */
export function draftPath(folder: string): string {
  return join(folder, 'manifest.new');
}

/** Names the file that lists the backups which retention deleted last, one id on each line. */
export function expiredPath(folder: string): string {
  return join(folder, 'EXPIRED');
}

/** Returns undefined for any file that is not a manifest. */
export function parseManifestName(name: string): { id: string; stage: ManifestStage } | undefined {
  const stage = STAGES.find((one) => name.endsWith(`.${one}`));
  const id = name.slice(0, name.lastIndexOf('.'));
  return stage !== undefined && isBackupId(id) ? { id, stage } : undefined;
}

export function segmentsFolder(folder: string): string {
  return join(folder, 'segments');
}

/** Equal names mean equal content, even if a node that lost its log has reused a number. */
export function segmentFileName({ number, seed, bytes }: BackupSegment): string {
  return `${number}-${seed.toString(16).padStart(8, '0')}-${bytes}.seg`;
}

export function segmentPath(folder: string, segment: BackupSegment): string {
  return join(segmentsFolder(folder), segmentFileName(segment));
}

/** Returns the name of the segment that a file is or will be, or undefined for any other file. */
export function segmentFileOf(name: string): string | undefined {
  const final = name.endsWith(COPY_SUFFIX) ? name.slice(0, -COPY_SUFFIX.length) : name;
  return /^\d+-[0-9a-f]{8}-\d+\.seg$/.test(final) ? final : undefined;
}
