import { KvError } from '../../../core/errors.js';
import type { Namespace } from '../../../core/metadata/cluster-metadata.js';
import type { NamespaceSnapshot, RestoreSource } from '../../../core/restore/snapshot.js';
import { formatShare } from '../../../stdx/figures.js';
import { shellQuote } from '../../../stdx/shell-words.js';
import { BackupHistory } from '../../restore/backup-history.js';
import type { BackupLog, BackupLogs } from '../../restore/backup-log.js';
import { BackupOwners } from '../../restore/backup-owners.js';
import { mergeLogs } from '../../restore/merge-logs.js';
import { readBackups, type StoredBackup } from '../backup/read-backups.js';
import {
  chooseBackup,
  chooseNamespaces,
  type BackupChoice,
  type ReadableBackup,
} from './choose-backup.js';
import { checkSizes, RestoreFiles } from './restore-files.js';

export interface BackupRequest extends BackupChoice {
  readonly tempDir: string;
  /** Goes on even if the parts that are read may lack acknowledged writes. */
  readonly acceptsLoss: boolean;
}

/** How many backups on each side of a refused moment are searched for covered windows. */
const NEARBY_BACKUPS = 2;

/** Chooses and checks a backup, and keeps its files open while `use` runs. @throws KvError */
export async function withBackup<T>(
  request: BackupRequest,
  use: (source: RestoreSource) => Promise<T>,
): Promise<T> {
  const files = new RestoreFiles(request.tempDir);
  try {
    return await use(await openBackup(request, files));
  } finally {
    await files.close();
  }
}

async function openBackup(request: BackupRequest, files: RestoreFiles): Promise<RestoreSource> {
  const { dir, atMs, without } = request;
  const all = await readBackups(dir);
  const { chosen, series } = chooseBackup(all, request);
  const namespaces = chooseNamespaces({ chosen, series }, request);
  const backups: BackupLogs[] = [];
  // Only an earlier moment needs the segments of other backups.
  const needed = atMs === undefined ? [chosen] : series;
  for (const { id, summary, parts } of needed) {
    const logs: BackupLog[] = [];
    for (const part of parts)
      if (!without.includes(part.node.name)) logs.push(await files.logOf(part));
    backups.push({ id, upToMs: summary.upToMs, metadata: summary.metadata, logs });
  }
  const index = needed.indexOf(chosen);
  const losses = checkCoverage(backups[index]!, namespaces, request);
  // A backup's own moment needs no history, and includes acknowledged writes with later versions.
  const earlierMs = atMs === chosen.summary.upToMs ? undefined : atMs;
  const backup =
    earlierMs === undefined
      ? backups[index]!
      : await covering(backups, index, { dir, atMs: earlierMs });
  for (const log of backup.logs) await checkSizes(log);
  const segments = backup.logs.flatMap((log) => log.segments);
  const bytes = segments.reduce((sum, segment) => sum + segment.bytes, 0);
  return {
    id: backup.id,
    cluster: backup.metadata.clusterName,
    atMs: atMs ?? backup.upToMs,
    namespaces,
    files: { nodes: backup.logs.length, segments: segments.length, bytes },
    warnings: [...surprisesOf(all, chosen, request), ...losses],
    read: async (nowMs, onProgress) => {
      const scratch = files.scratch.bind(files);
      const merged = await mergeLogs({
        backup,
        namespaces,
        atMs: earlierMs,
        nowMs,
        scratch,
        onProgress,
      });
      return { ...merged, namespaces: existing(merged.namespaces, backup, request) };
    },
  };
}

/** Returns warnings about absent nodes. @throws KvError if they may have had the only copies */
function checkCoverage(
  backup: BackupLogs,
  namespaces: readonly Namespace[],
  { acceptsLoss }: BackupRequest,
): readonly string[] {
  const present = new Set(backup.logs.map(({ nodeId }) => nodeId));
  const absent = backup.metadata.members.filter(
    ({ nodeId, state }) => state !== 'removed' && !present.has(nodeId),
  );
  if (absent.length === 0) return [];
  const lead = `without the data of ${absent.map(({ name }) => name).join(' ')}`;
  const owners = new BackupOwners(backup);
  const gaps = namespaces.flatMap((namespace) => {
    const share = owners.uncoveredShare(namespace);
    return share === 0 ? [] : [`${formatShare(share)} of ${namespace.name}`];
  });
  if (gaps.length === 0)
    return [`${lead}, writes that were acknowledged below quorum may be missing`];
  const loss = `${lead}, acknowledged writes and deletes may be missing in ${gaps.join(', ')}`;
  if (acceptsLoss) return [loss];
  throw new KvError('KV_BACKUP_DAMAGED', `${loss}: choose another backup, or add --accept-loss`);
}

/** Returns the logs that hold a moment. @throws KvError KV_USAGE, naming the covered windows */
async function covering(
  backups: readonly BackupLogs[],
  index: number,
  { dir, atMs }: { readonly dir: string; readonly atMs: number },
): Promise<BackupLogs> {
  const history = new BackupHistory(backups);
  const covered = backups[index]!;
  const found = (await history.windowsOf(covered)).find(
    ({ fromMs, toMs }) => fromMs <= atMs && atMs <= toMs,
  );
  if (found !== undefined) return { ...covered, logs: found.logs };
  const spans: (readonly [fromMs: number, toMs: number])[] = [];
  for (const backup of backups.slice(Math.max(0, index - NEARBY_BACKUPS), index + NEARBY_BACKUPS)) {
    for (const { fromMs, toMs } of await history.windowsOf(backup)) spans.push([fromMs, toMs]);
    spans.push([backup.upToMs, backup.upToMs]);
  }
  const windows: [fromMs: number, toMs: number][] = [];
  for (const [fromMs, toMs] of spans.sort((a, b) => a[0] - b[0])) {
    const last = windows.at(-1);
    if (last !== undefined && fromMs <= last[1]) last[1] = Math.max(last[1], toMs);
    else windows.push([fromMs, toMs]);
  }
  const text = (ms: number): string => new Date(ms).toISOString();
  const listed = windows.map((window) => [...new Set(window)].map(text).join(' to ')).join(', ');
  const problem = atMs > covered.upToMs ? 'was taken before' : 'does not hold the full history of';
  throw new KvError(
    'KV_USAGE',
    `--at: backup ${covered.id} ${problem} ${text(atMs)}; the nearest backups cover ${listed}`,
    {
      hints: [`kv backup list ${shellQuote(dir)}`],
    },
  );
}

/** Warns if the default choice is not the whole of the newest backup. */
function surprisesOf(
  all: readonly StoredBackup[],
  chosen: ReadableBackup,
  request: BackupRequest,
): readonly string[] {
  const { summary } = chosen;
  const warnings: string[] = [];
  const newest = all.at(-1) ?? chosen;
  if (newest !== chosen && (request.id ?? request.atMs) === undefined) {
    const why = newest.state === 'unfinished' ? 'is unfinished' : 'lacks a chosen namespace';
    warnings.push(`the newest backup, ${newest.id}, ${why}, so ${chosen.id} is used`);
  }
  if (
    request.namespaces.length === 0 &&
    summary.namespaces.length < summary.metadata.namespaces.length
  )
    warnings.push(`backup ${chosen.id} was limited to ${summary.namespaces.join(', ')}`);
  return warnings;
}

/** Metadata has no times, so a dropped namespace counts as existing at a moment if it had keys. */
function existing(
  merged: readonly NamespaceSnapshot[],
  { metadata }: BackupLogs,
  request: BackupRequest,
): readonly NamespaceSnapshot[] {
  const byName = new Map<string, NamespaceSnapshot>();
  for (const one of merged.toSorted((a, b) => a.namespace.id - b.namespace.id)) {
    const { id, name } = one.namespace;
    const isExpected =
      request.namespaces.includes(name) || metadata.namespaces.some((kept) => kept.id === id);
    if (one.keys + one.unreadable > 0 || (isExpected && !byName.has(name))) byName.set(name, one);
  }
  return [...byName.values()];
}
