import { createHash } from 'node:crypto';
import { KeySelector, type KeySelection } from '../../core/backup/key-selection.js';
import { unfinishedRestore } from '../../core/backup/restore-state.js';
import type { NamespaceSnapshot, RestoreSource, Share } from '../../core/backup/snapshot.js';
import { KvError } from '../../core/errors.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import { hasPlainFiles, openTarget, type BackupAccess } from '../../host/backup/backup-target.js';
import { readBackups, type StoredBackup } from '../../host/backup/read-backups.js';
import { loadNativeChecksum } from '../../host/native-checksum.js';
import { loadNativeSnappy } from '../../host/native-snappy.js';
import { formatShare } from '../../stdx/figures.js';
import { countOf, namesText } from '../../stdx/wording.js';
import type { BackupLogs } from '../backup-log.js';
import { logsAt } from '../backup-moment.js';
import { BackupOwners } from '../backup-owners.js';
import { obstacleOf } from '../by-node/restored-cluster.js';
import { mergeLogs } from '../merge-logs.js';
import { TaskRunner } from '../task-runner.js';
import { BackupOutage } from './backup-outage.js';
import {
  chooseBackup,
  chooseNamespaces,
  isFromFuture,
  type BackupChoice,
  type ReadableBackup,
} from './choose-backup.js';
import { DiskWorkFolder } from './disk-work-folder.js';
import { HoldKeeper } from './hold-keeper.js';
import { RestoreFiles } from './restore-files.js';

export interface BackupRequest extends BackupChoice, BackupAccess {
  /** Undefined for all keys. */
  readonly selection?: KeySelection | undefined;
  readonly tempDir: string;
  readonly share: Share;
  readonly dryRun: boolean;
  /** Goes on even if the parts that are read may lack acknowledged writes. */
  readonly acceptsLoss: boolean;
  /** The least bytes of the backup that are worth a piece of their own. */
  readonly pieceBytes?: number | undefined;
}

interface OpenParts {
  readonly files: RestoreFiles;
  readonly folder: DiskWorkFolder;
  readonly keeper: HoldKeeper;
  readonly complete: () => void;
}

/** The layout of the temporary files, and the rule that divides the work. */
const WORK_FORMAT = 4;
const PIECE_BYTES = 16 * 1024 * 1024;
/** Every piece reads a section from the file of every other piece, so their number is limited. */
const PIECES_MAX = { tasksOfWorker: 64, inAll: 32_768 };

/**
 * Chooses and checks a backup, and keeps its files open while `use` runs. The temporary files stay
 * for as long as another run can use them. @throws KvError
 */
export async function withBackup<T>(
  request: BackupRequest,
  use: (source: RestoreSource) => Promise<T>,
): Promise<T> {
  const { tempDir, share, dryRun } = request;
  const files = new RestoreFiles();
  const folder = new DiskWorkFolder(tempDir, share);
  const keeper = new HoldKeeper();
  const state = { isComplete: false, hasFailed: false };
  const complete = (): void => void (state.isComplete = true);
  // Without the addon a restore is only slower.
  await Promise.all([loadNativeChecksum(undefined), loadNativeSnappy(undefined)]);
  try {
    const result = await use(await openBackup(request, { files, folder, keeper, complete }));
    if (share.job === 0 && state.isComplete) await folder.delete();
    else if (share.job === 0 && dryRun) await folder.leave();
    return result;
  } catch (error) {
    const isFinal = error instanceof KvError && !error.row.retryable && error.outcome !== 'unknown';
    state.hasFailed = isFinal && !(error instanceof BackupOutage) && share.workers === 1;
    if (state.hasFailed && share.job === 0) await folder.delete();
    throw error;
  } finally {
    const how = state.isComplete || dryRun ? 'over' : state.hasFailed ? 'failed' : 'resumable';
    await Promise.all([files.close(), folder.close(), keeper.end(how)]);
  }
}

async function openBackup(
  request: BackupRequest,
  { files, folder, keeper, complete }: OpenParts,
): Promise<RestoreSource> {
  const { dir, atMs, without, pieceBytes = PIECE_BYTES } = request;
  const all = await readBackups(dir, request);
  const found = chooseBackup(all, request);
  const namespaces = chooseNamespaces(found, request);
  const series = seriesOf(found, request, files);
  const chosen = series[found.series.indexOf(found.chosen)]!;
  const losses = [
    ...checkCoverage(chosen, namespaces, request),
    ...checkFilled(chosen, namespaces, request),
  ];
  const { workers, jobs } = request.share;
  const workerBytes = chosen.logs.reduce((sum, { bytes }) => sum + bytes, 0) / workers;
  const piecesEach = Math.min(
    Math.ceil(workerBytes / pieceBytes) || 1,
    PIECES_MAX.tasksOfWorker,
    Math.floor(PIECES_MAX.inAll / workers),
  );
  const pieces = piecesEach * workers;
  const share = { ...request.share, jobs: Math.min(jobs, piecesEach) };
  // A backup's own moment needs no history, and includes acknowledged writes with later versions.
  const earlierMs = atMs === chosen.upToMs ? undefined : atMs;
  const selection = request.selection && digestOf(request.selection);
  const options = [
    `backup ${chosen.id}`,
    countOf(workers, 'worker'),
    `the moment ${timeText(atMs ?? chosen.upToMs)}`,
    `the namespaces ${namespaces.map(({ name }) => name).join()}`,
    selection === undefined ? 'all keys' : `the choice ${selection} of --prefix and --tag`,
    without.length === 0 ? 'all nodes' : `--without ${[...new Set(without)].sort().join()}`,
    request.dryRun ? '--dry-run' : 'no --dry-run',
    `format ${WORK_FORMAT} and ${countOf(pieces, chosen.isStreamed ? 'streamed piece' : 'piece')}`,
  ];
  return {
    id: chosen.id,
    cluster: chosen.metadata.clusterName,
    atMs: atMs ?? chosen.upToMs,
    namespaces,
    selection,
    share,
    warnings: [...choiceWarnings(all, found.chosen, request), ...losses],
    fitsByNode:
      (atMs ?? selection ?? request.namespaces[0] ?? obstacleOf(found.chosen.summary)) ===
      undefined,
    prepare: (target) => folder.join([...options, ...target]),
    hold: holding(found, request, keeper),
    read: async ({ nowMs, onProgress, wait }) => {
      const parts = { runner: new TaskRunner(folder, share, wait), onProgress };
      const search = { series, namespaces, timeText, dir };
      const moment =
        earlierMs === undefined
          ? { backup: chosen }
          : await logsAt({ backup: chosen, atMs: earlierMs, ...search, ...parts });
      const selector = request.selection && new KeySelector(request.selection);
      const readOptions = { namespaces, selector, pieces, nowMs, folder, ...moment, ...parts };
      const merged = await mergeLogs(readOptions);
      return { ...merged, namespaces: existing(merged.namespaces, chosen, request) };
    },
    complete,
  };
}

function holding(
  { chosen, series }: ReturnType<typeof chooseBackup>,
  request: BackupRequest,
  keeper: HoldKeeper,
): RestoreSource['hold'] {
  const { dir, atMs, namespaces, selection, dryRun } = request;
  const coversEarlier = atMs !== undefined;
  // Retention deletes only scheduled backups, so the others' holds are worth no warning.
  const canExpire = (coversEarlier ? series : [chosen]).some(({ summary }) => summary.isScheduled);
  return async ({ as, onFailure, ...target }) => {
    const options = [chosen.id, atMs, namespaces.toSorted(), dryRun, target.clusterId, as];
    const restore = digestOf(selection ? [...options, selection] : options).slice(0, 8);
    const hold = { backup: chosen.id, coversEarlier, restore, ...target };
    const { root } = await openTarget(dir, request);
    await keeper.take(root, hold, canExpire ? onFailure : () => undefined);
  };
}

function seriesOf(
  { series, chosen }: ReturnType<typeof chooseBackup>,
  { atMs, without }: BackupRequest,
  files: RestoreFiles,
): readonly BackupLogs[] {
  const used = (atMs === undefined ? [chosen] : series).flatMap(({ parts }) => parts);
  const owners = [...new Map(used.map(({ folder, node }) => [folder, node.nodeId]))];
  const isStreamed = owners.some(([folder]) => !hasPlainFiles(folder));
  const foldersOf = (nodeId: string) =>
    owners.filter(([, id]) => id === nodeId).map(([one]) => one);
  return series.map(({ id, summary: { upToMs, cutMs, metadata }, parts }) => {
    const logs = parts
      .filter(({ node }) => !without.includes(node.name))
      .map((part) =>
        isStreamed ? files.streamedLogOf(part, foldersOf(part.node.nodeId)) : files.logOf(part),
      );
    return { id, upToMs, cutMs, metadata, logs, isStreamed };
  });
}

function digestOf(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 16);
}

function timeText(ms: number): string {
  return new Date(ms).toISOString();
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
  const prefix = `without the data of ${namesText(absent.map(({ name }) => name))}`;
  const owners = new BackupOwners(backup);
  const gaps = namespaces.flatMap((namespace) => {
    const share = owners.uncoveredShare(namespace);
    return share === 0 ? [] : [`${formatShare(share)} of ${namespace.name}`];
  });
  if (gaps.length === 0)
    return [`${prefix}, writes that were acknowledged below quorum may be missing`];
  const loss = `${prefix}, acknowledged writes and deletes may be missing in ${gaps.join(', ')}`;
  if (acceptsLoss) return [loss];
  throw new KvError('KV_BACKUP_DAMAGED', `${loss}: choose another backup, or add --accept-loss`);
}

/** Returns a warning about half-restored namespaces. @throws KvError unless that loss is accepted */
function checkFilled(
  { id }: BackupLogs,
  namespaces: readonly Namespace[],
  { acceptsLoss }: BackupRequest,
): readonly string[] {
  const names = namespaces.flatMap((one) => (unfinishedRestore(one) === undefined ? [] : one.name));
  if (names.length === 0) return [];
  const loss = `backup ${id} was taken during an unfinished restore of ${namesText(names)}, so keys may be missing`;
  if (acceptsLoss) return [loss];
  throw new KvError(
    'KV_BACKUP_DAMAGED',
    `${loss}: choose another backup, name the other namespaces with -n, or add --accept-loss`,
  );
}

/** Warns if the choice is not the whole of the newest backup. */
function choiceWarnings(
  all: readonly StoredBackup[],
  chosen: ReadableBackup,
  request: BackupRequest,
): readonly string[] {
  const { summary } = chosen;
  const warnings: string[] = [];
  if (request.backupKeyFile !== undefined && chosen.parts.some(({ folder }) => !folder.keyId))
    warnings.push(`backup ${chosen.id} is not encrypted, so the key file does not vouch for it`);
  const newest = all.at(-1) ?? chosen;
  if (newest !== chosen && (request.id ?? request.atMs) === undefined) {
    const why =
      newest.state === 'unfinished'
        ? 'is unfinished'
        : isFromFuture(newest)
          ? 'is dated in the future'
          : 'lacks a chosen namespace';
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
  for (const one of merged) {
    const { id, name } = one.namespace;
    const isExpected =
      request.namespaces.includes(name) || metadata.namespaces.some((kept) => kept.id === id);
    if (one.whole.keys + one.whole.unreadable > 0 || (isExpected && !byName.has(name)))
      byName.set(name, one);
  }
  return [...byName.values()];
}
