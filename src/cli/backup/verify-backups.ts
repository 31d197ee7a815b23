import type { BackupSegment } from '../../core/backup/manifest.js';
import { badUsage, expected, KvError } from '../../core/errors.js';
import { addedBytesOf } from '../../host/backup/added-bytes.js';
import type { BackupFolder } from '../../host/backup/backup-target.js';
import { DAMAGED_SUFFIX, segmentFileName, segmentPath } from '../../host/backup/layout.js';
import { listManifests, readSegmentList, writeBytes } from '../../host/backup/manifest-files.js';
import {
  backupCalled,
  partsByFolder,
  type StoredBackup,
  type StoredPart,
} from '../../host/backup/read-backups.js';
import { MISSING, verifySegment } from '../../restore/io/verify-segment.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { shortened } from '../../stdx/nearest.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { formatSize } from '../../stdx/size.js';
import { countOf } from '../../stdx/wording.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';

const FOLDERS_AT_ONCE = 4;
const SEGMENTS_AT_ONCE = 2;
/** The damaged segments that are named for one part. The others are counted. */
const PROBLEMS_SHOWN = 20;

interface VerifiedBackup {
  readonly id: string;
  readonly nodes: readonly string[];
  readonly segments: number;
  readonly bytes: number;
  /** Empty if the backup is intact. */
  readonly problems: readonly KvError[];
}

interface VerifyOptions {
  /** Whether other nodes' parts may be missing, as on one of several hosts. */
  readonly allowsPartial: boolean;
  readonly progress: (doneBytes: number, totalBytes: number) => Promise<void>;
}

interface FolderCheck {
  /** The damage of each segment that was read, by file name; undefined if it is intact. */
  readonly damage: Map<string, string | undefined>;
  readonly advance: (bytes: number) => Promise<void>;
}

/** What the user asked to verify. */
interface VerifyChoice {
  readonly dir: string;
  readonly id: string | undefined;
  /** Empty for all. */
  readonly nodes: readonly string[];
}

/** Returns the chosen backups, with the parts of the chosen nodes. @throws KvError */
export function partsToVerify(
  all: readonly StoredBackup[],
  { dir, id, nodes }: VerifyChoice,
): readonly StoredBackup[] {
  const chosen =
    id === undefined
      ? all.filter(({ state }) => state !== 'unfinished' && state !== 'expired')
      : [backupCalled(all, id, dir)];
  const hints = [`kv backup list ${shellQuote(dir)}`];
  if (chosen.length === 0)
    throw new KvError('KV_BACKUP_DAMAGED', `${dir} has no finished backup`, { hints });
  if (nodes.length === 0) return chosen;
  const namesIn = ({ summary }: StoredBackup): readonly string[] =>
    summary?.parts.map(({ name }) => name).filter((name) => nodes.includes(name)) ?? [];
  const known = new Set(chosen.flatMap(namesIn));
  const unknown = nodes.find((name) => !known.has(name));
  if (unknown !== undefined) {
    const message = `--node: ${dir} has no backup with a part from ${JSON.stringify(shortened(unknown))}`;
    throw badUsage(message, { hints });
  }
  return chosen.flatMap((backup) => {
    const parts = backup.parts.filter(({ node }) => nodes.includes(node.name));
    const wanted = namesIn(backup).length;
    if (wanted === 0 && backup.summary !== undefined) return [];
    const isPresent = backup.state === 'partial' && parts.length === wanted;
    return { ...backup, parts, problem: isPresent ? undefined : backup.problem };
  });
}

/**
 * Verifies backups folder by folder, reading a shared segment once. The result leaves out a backup
 * that was deleted meanwhile.
 * @throws KvError KV_IO_FAILED
 */
export async function verifyBackups(
  backups: readonly StoredBackup[],
  { allowsPartial, progress }: VerifyOptions,
): Promise<readonly VerifiedBackup[]> {
  const totalBytes = (await addedBytesOf(backups)).values().reduce((a, b) => a + b, 0);
  let doneBytes = 0;
  const advance = (bytes: number): Promise<void> => progress((doneBytes += bytes), totalBytes);
  const found = new Map<StoredPart, readonly KvError[]>();
  const deleted = new Set<string>();
  await eachAtOnce(partsByFolder(backups), FOLDERS_AT_ONCE, async (parts) => {
    const check: FolderCheck = { damage: new Map(), advance };
    for (const part of parts) {
      const problems = deleted.has(part.head.id) ? undefined : await verifyPart(part, check);
      if (problems === undefined) deleted.add(part.head.id);
      else found.set(part, problems);
    }
  });
  return backups
    .filter(({ id }) => !deleted.has(id))
    .map(({ id, state, parts, problem }) => ({
      id,
      nodes: parts.map(({ node }) => node.name),
      segments: parts.reduce((sum, { node }) => sum + node.segments, 0),
      bytes: parts.reduce((sum, { node }) => sum + node.bytes, 0),
      problems: [
        ...(problem === undefined || (allowsPartial && state === 'partial') ? [] : [problem]),
        ...parts.flatMap((part) => found.get(part) ?? []),
      ],
    }));
}

/** Returns a part's problems, or undefined if it has been deleted. */
async function verifyPart(
  { folder, head: { id } }: StoredPart,
  { damage, advance }: FolderCheck,
): Promise<readonly KvError[] | undefined> {
  const segments = await readSegmentList({ folder, id, stage: 'manifest' });
  if (segments === undefined || segments instanceof KvError) return segments && [segments];
  await eachAtOnce(segments, SEGMENTS_AT_ONCE, async (segment) => {
    const name = segmentFileName(segment);
    if (damage.has(name)) return;
    damage.set(name, await verifyAndMark(folder, segment));
    await advance(segment.bytes);
  });
  const damageOf = (segment: BackupSegment): string | undefined =>
    damage.get(segmentFileName(segment));
  const bad = segments.filter((segment) => damageOf(segment) !== undefined);
  if (bad.length === 0) return [];
  // A deletion moves the manifest before it removes any segment.
  const left = await listManifests(folder);
  if (!left.some((file) => file.id === id && file.stage === 'manifest')) return undefined;
  const problems = bad.slice(0, PROBLEMS_SHOWN).map((segment) => {
    const message = `${segmentPath(folder.path, segment)} ${damageOf(segment) ?? ''}`;
    return new KvError('KV_BACKUP_DAMAGED', message);
  });
  if (bad.length <= PROBLEMS_SHOWN) return problems;
  const more = countOf(bad.length - PROBLEMS_SHOWN, 'more segment');
  const rest = new KvError('KV_BACKUP_DAMAGED', `${folder.path} has ${more} missing or damaged`);
  return [...problems, rest];
}

/** Returns a segment's damage, and marks the file so that no new backup reuses it. */
async function verifyAndMark(
  folder: BackupFolder,
  segment: BackupSegment,
): Promise<string | undefined> {
  const name = segmentPath(folder.name, segment);
  const damage = await verifySegment(folder.store, name, segment);
  if (damage === undefined || damage === MISSING) return damage;
  const failure = await writeBytes(folder, `${name}${DAMAGED_SUFFIX}`, new Uint8Array(0)).catch(
    expected,
  );
  return failure instanceof KvError
    ? `${damage}; move it away, or new backups reuse it (${failure.message})`
    : `${damage}; new backups will not reuse it`;
}

export function verifiedLines(
  { id, nodes, segments, bytes, problems }: VerifiedBackup,
  { paint }: RenderOptions,
): readonly string[] {
  if (problems.length > 0)
    return [
      `backup ${id} ${paint('bad', 'fails')}:`,
      ...problems.map(({ message }) => `  ${cleanText(message)}`),
    ];
  const size = `${countOf(nodes.length, 'node')}, ${countOf(segments, 'segment')}, ${formatSize(bytes)}`;
  return [`backup ${id} ${paint('ok', 'is intact')}: ${size}`];
}
