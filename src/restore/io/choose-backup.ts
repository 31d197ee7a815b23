import type { BackupSummary } from '../../core/backup/manifest.js';
import { badUsage, KvError } from '../../core/errors.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import { isLockName } from '../../core/metadata/restart-lease.js';
import { backupCalled, type StoredBackup } from '../../host/backup/read-backups.js';
import { shortened } from '../../stdx/nearest.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { namesText } from '../../stdx/wording.js';

const FUTURE_MS = 60_000;

/** What the user asked to restore. */
export interface BackupChoice {
  readonly dir: string;
  /** Defaults to the newest backup that has the namespaces, or to the first one after `atMs`. */
  readonly id?: string | undefined;
  readonly atMs?: number | undefined;
  /** Empty for all. */
  readonly namespaces: readonly string[];
  /** The nodes whose parts are not read. */
  readonly without: readonly string[];
}

export type ReadableBackup = StoredBackup & { readonly summary: BackupSummary };

/** Picks a backup, and lists the finished backups of its cluster. @throws KvError */
export function chooseBackup(
  all: readonly StoredBackup[],
  choice: BackupChoice,
): { readonly chosen: ReadableBackup; readonly series: readonly ReadableBackup[] } {
  const { dir, id } = choice;
  const finished = all.filter(({ state }) => state !== 'unfinished');
  const retained = finished.filter(({ state }) => state !== 'expired');
  const chosen =
    id === undefined ? (defaultOf(retained, choice) ?? all.at(-1)) : backupCalled(all, id, dir);
  if (chosen === undefined || !isReadable(chosen))
    throw (
      chosen?.problem ??
      badUsage(`${dir} holds no backup: name the directory that has one folder for each node`)
    );
  const readable = all.filter(isReadable).filter((one) => one === chosen || finished.includes(one));
  const { clusterId } = chosen.summary.metadata;
  const series = readable.filter(({ summary }) => summary.metadata.clusterId === clusterId);
  if (id === undefined && series.length < readable.length)
    throw badUsage(`${dir} holds backups of several clusters: choose one with --backup ID`, {
      hints: [`kv backup list ${shellQuote(dir)}`],
    });
  checkParts(chosen, choice);
  return { chosen, series };
}

/** Whether a backup was dated by a fast clock. It sorts last, but need not be the newest. */
export function isFromFuture({ summary }: StoredBackup): boolean {
  return (summary?.upToMs ?? 0) > Date.now() + FUTURE_MS;
}

function isReadable(backup: StoredBackup): backup is ReadableBackup {
  return backup.summary !== undefined;
}

/** An unreadable backup is not passed over, because an older one would silently lose data. */
function defaultOf(
  backups: readonly StoredBackup[],
  { atMs, namespaces }: BackupChoice,
): StoredBackup | undefined {
  const has = ({ summary }: StoredBackup): boolean =>
    namespaces.every((name) => summary?.namespaces.includes(name) !== false);
  const found =
    atMs === undefined
      ? (backups.findLast((one) => has(one) && !isFromFuture(one)) ?? backups.findLast(has))
      : backups.find(({ summary }) => (summary?.upToMs ?? 0) >= atMs);
  return found ?? backups.at(-1);
}

function checkParts(
  { id, summary, parts, problem }: ReadableBackup,
  { without }: BackupChoice,
): void {
  const names = summary.parts.map(({ name }) => name);
  const unknown = without.find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw badUsage(
      `--without: backup ${id} has no part from ${JSON.stringify(shortened(unknown))}; it has ${namesText(names)}`,
    );
  const present = parts.map(({ node }) => node.name);
  const missing = names.filter((name) => !present.includes(name) && !without.includes(name));
  if (problem === undefined || missing.length === 0) return;
  if (parts.length === 0 || problem.code !== 'KV_BACKUP_DAMAGED') throw problem;
  const advice = `to restore from the other replicas, use --without ${[...without, ...missing].join(',')}`;
  throw new KvError(problem.code, `${problem.message}; ${advice}`, { cause: problem });
}

/**
 * Returns the namespaces to read. For an earlier moment they include those that were dropped since
 * the previous backup, so one name can occur twice. @throws KvError KV_NAMESPACE_UNKNOWN
 */
export function chooseNamespaces(
  { chosen, series }: ReturnType<typeof chooseBackup>,
  { atMs, namespaces: wanted }: BackupChoice,
): readonly Namespace[] {
  const offeredBy = ({ summary }: ReadableBackup): readonly Namespace[] =>
    summary.metadata.namespaces.filter(
      ({ name }) => summary.namespaces.includes(name) && !isLockName(name),
    );
  const previous = series.findLast(({ summary }) => summary.upToMs < (atMs ?? 0));
  const byId = new Map([previous ?? chosen, chosen].flatMap(offeredBy).map((one) => [one.id, one]));
  const names = new Set([...byId.values()].map(({ name }) => name));
  const unknown = wanted.find((name) => !names.has(name));
  if (unknown !== undefined)
    throw new KvError(
      'KV_NAMESPACE_UNKNOWN',
      `backup ${chosen.id} has no namespace ${JSON.stringify(shortened(unknown))}; it has ${[...names].join(', ')}`,
    );
  return [...byId.values()].filter(({ name }) => wanted.length === 0 || wanted.includes(name));
}
