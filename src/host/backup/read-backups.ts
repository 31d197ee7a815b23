import { stat } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import { isBucket } from '../../core/backup/backup-spec.js';
import {
  coversNamespaces,
  scopeOf,
  type BackupSegment,
  type BackupSummary,
  type ManifestHead,
  type PartSummary,
} from '../../core/backup/manifest.js';
import { badUsage, KvError } from '../../core/errors.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { utf8Decode } from '../../stdx/bytes.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { namesText } from '../../stdx/wording.js';
import { fileFailure } from '../file-errors.js';
import { openTarget, type BackupAccess, type BackupFolder } from './backup-target.js';
import { expiredPath } from './layout.js';
import {
  readBytes,
  readManifests,
  readPiece,
  readSegmentList,
  readSummary,
  type ManifestFile,
} from './manifest-files.js';
import { holdCovers, listHolds, type RestoreHold } from './restore-holds.js';

/** Hides the latency of a network mount. */
export const FOLDERS_AT_ONCE = 8;
/** Heads need little memory, and a bucket takes tens of milliseconds for each. */
const HEADS_AT_ONCE = 32;

/** A finished part. `readSegments` lists its segments, and `segmentPath` locates their files. */
export interface StoredPart {
  readonly node: PartSummary;
  readonly folder: BackupFolder;
  readonly head: ManifestHead;
}

/** What a directory holds of one backup, according to its manifests alone. */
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
  /** Those of the unfinished restores that read it. */
  readonly holds: readonly RestoreHold[];
  /** Why the backup is not complete. */
  readonly problem: KvError | undefined;
}

/**
 * Lists the backups in a directory, oldest first. It reads the head of each manifest, and one
 * summary for each backup.
 * @throws KvError KV_IO_FAILED
 */
export async function readBackups(
  dir: string,
  access?: BackupAccess,
): Promise<readonly StoredBackup[]> {
  if (!isBucket(dir))
    await stat(dir).catch((error: unknown) => {
      throw fileFailure(`read the backup directory ${dir}`, error);
    });
  const target = await openTarget(dir, access);
  const folders = await target.folders();
  const live = (await listHolds(target.root)).filter(({ untilMs }) => untilMs > Date.now());
  const backups: StoredBackup[] = [];
  for (const [id, files] of await manifestsById(folders)) {
    const found = await withSummary(files);
    if (found.files.length === 0) continue;
    const summary = found.summary && sharingMembers(found.summary, backups.at(-1)?.summary);
    const holds = live.filter((hold) => holdCovers(hold, id));
    backups.push(assemble(dir, { id, summary, holds, files: found.files }));
  }
  backups.sort(oldestFirst);
  // Retention writes its note before it deletes, so the notes are read after the manifests.
  const isWhole = backups.every(({ state }) => state === 'complete');
  const expired = isWhole ? new Set<string>() : await expiredIn(folders);
  return backups.map((backup, at) => {
    const isNoted = expired.has(backup.id) && ['partial', 'unfinished'].includes(backup.state);
    if (!isNoted && !isRemnant(backup, backups.slice(at + 1))) return backup;
    const names = namesText(backup.parts.map(({ node }) => node.name));
    const what = names === '' ? 'is deleting it' : `deleted all but the data of ${names}`;
    const problem = damaged(`backup ${backup.id} has expired: retention ${what}`);
    return { ...backup, state: 'expired', problem };
  });
}

/**
 * Reads the segments of one part, oldest first, and checks its whole manifest.
 * @throws KvError KV_BACKUP_DAMAGED, KV_FORMAT_UNKNOWN, KV_IO_FAILED
 */
export async function readSegments({
  folder,
  head,
}: StoredPart): Promise<readonly BackupSegment[]> {
  const segments = await readSegmentList({ folder, id: head.id, stage: 'manifest' });
  if (segments instanceof KvError) throw segments;
  if (segments !== undefined) return segments;
  throw damaged(`backup ${head.id} has just been deleted from ${folder.path}`);
}

/** Groups the parts by folder, each group in the order of the backups. */
export function partsByFolder(
  backups: readonly StoredBackup[],
): readonly (readonly StoredPart[])[] {
  const byFolder = new Map<BackupFolder, StoredPart[]>();
  for (const part of backups.flatMap(({ parts }) => parts)) {
    byFolder.getOrInsert(part.folder, []);
    byFolder.get(part.folder)?.push(part);
  }
  return [...byFolder.values()];
}

async function manifestsById(
  folders: readonly BackupFolder[],
): Promise<readonly (readonly [string, readonly ManifestFile[]])[]> {
  const byFolder = new Map<BackupFolder, readonly ManifestFile[]>();
  await eachAtOnce(folders, HEADS_AT_ONCE, async (folder) => {
    byFolder.set(folder, await readManifests(folder));
  });
  const byId = new Map<string, ManifestFile[]>();
  for (const file of folders.flatMap((folder) => byFolder.get(folder) ?? [])) {
    byId.getOrInsert(file.id, []);
    byId.get(file.id)?.push(file);
  }
  return [...byId].sort(([a], [b]) => (a < b ? -1 : 1));
}

/** Reads the latest summary that is intact, and updates the files that it tried on the way. */
async function withSummary(
  listed: readonly ManifestFile[],
): Promise<Pick<StoredBackup, 'summary' | 'files'>> {
  const files = new Set(listed);
  const rank = ({ stage }: ManifestFile): number => Number(stage !== 'manifest');
  const partsOf = ({ head }: ManifestFile): number => (head instanceof KvError ? 0 : head.parts);
  const candidates = listed
    .filter(({ head }) => !(head instanceof KvError))
    .sort((a, b) => rank(a) - rank(b) || partsOf(a) - partsOf(b));
  for (const file of candidates) {
    let found = await readSummary(file);
    if (found === undefined && file.stage === 'pending')
      found = await readSummary({ ...file, stage: 'manifest' });
    if (found !== undefined && !(found instanceof KvError))
      return { summary: found, files: [...files] };
    files.delete(file);
    if (found !== undefined) files.add({ ...file, head: found });
  }
  return { summary: undefined, files: [...files] };
}

/** The members' tokens are most of a summary, and seldom change between backups. */
function sharingMembers(summary: BackupSummary, older: BackupSummary | undefined): BackupSummary {
  const members = older?.metadata.members;
  if (members === undefined || !isDeepStrictEqual(members, summary.metadata.members))
    return summary;
  return { ...summary, metadata: { ...summary.metadata, members } };
}

async function expiredIn(folders: readonly BackupFolder[]): Promise<ReadonlySet<string>> {
  const ids = new Set<string>();
  await eachAtOnce(folders, HEADS_AT_ONCE, async (folder) => {
    const note = await readPiece({ folder }, () => readBytes(folder, expiredPath(folder.name)));
    if (note !== undefined && !(note instanceof KvError))
      for (const id of utf8Decode(note.start).split('\n')) ids.add(id);
  });
  return ids;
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
      coversNamespaces(scopeOf(one.summary), summary.namespaces) &&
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
  throw badUsage(`${dir} has no backup ${JSON.stringify(id)}`, {
    hints: [`kv backup list ${shellQuote(dir)}`],
  });
}

function assemble(
  dir: string,
  { id, summary, files, holds }: Pick<StoredBackup, 'id' | 'summary' | 'files' | 'holds'>,
): StoredBackup {
  let unreadable: KvError | undefined;
  const finished = new Map<string, Omit<StoredPart, 'node'>>();
  for (const { folder, stage, head } of files) {
    if (stage !== 'manifest') continue;
    if (head instanceof KvError) unreadable ??= head;
    else finished.set(head.nodeId, { folder, head });
  }
  const nodes = summary?.parts ?? [];
  const parts = nodes.flatMap((node) => {
    const part = finished.get(node.nodeId);
    return part === undefined ? [] : [{ node, ...part }];
  });
  const found = { id, summary, parts, files, holds };
  if (unreadable !== undefined) return { state: 'unreadable', problem: unreadable, ...found };
  if (parts.length > 0 && parts.length === nodes.length)
    return { state: 'complete', problem: undefined, ...found };
  // A node that the backup went on without may have left its manifest behind.
  const absent = new Set(summary?.absent.map(({ nodeId }) => nodeId));
  const expected = files.filter(({ head }) => head instanceof KvError || !absent.has(head.nodeId));
  if (parts.length === 0 || parts.length < expected.length) {
    const problem = damaged(`backup ${id} is unfinished: it is still running, or was interrupted`);
    return { state: 'unfinished', problem, ...found };
  }
  const missing = nodes.filter(({ nodeId }) => !finished.has(nodeId)).map(({ name }) => name);
  const problem = damaged(
    `backup ${id} lacks the data of ${namesText(missing)}: copy every node's folder into ${dir}`,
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
