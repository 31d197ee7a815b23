import { coversNamespaces, scopeOf, type BackupSummary } from '../../core/backup/manifest.js';
import { badUsage, KvError } from '../../core/errors.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import { isLockName, userNamespaces } from '../../core/metadata/restart-lease.js';
import { backupCalled, type StoredBackup } from '../../host/backup/read-backups.js';
import { shortened } from '../../stdx/nearest.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { namesText } from '../../stdx/wording.js';

const FUTURE_MS = 60_000;

/** What the user asked to restore. */
export interface BackupChoice {
  readonly dir: string;
  /** Defaults to the newest backup with any of the namespaces, or the first with all after `atMs`. */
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
  if (id === undefined) refuseMixed(chosen, retained.filter(isReadable), choice);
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
  if (atMs !== undefined) {
    const later = backups.filter(({ summary }) => (summary?.upToMs ?? 0) >= atMs);
    const covering = later.find(
      ({ summary }) => summary !== undefined && coversNamespaces(scopeOf(summary), namespaces),
    );
    return covering ?? later[0] ?? backups.at(-1);
  }
  const has = ({ summary }: StoredBackup): boolean =>
    namespaces.length === 0 ||
    namespaces.some((name) => summary?.namespaces.includes(name) !== false);
  return (
    backups.findLast((one) => has(one) && !isFromFuture(one)) ??
    backups.findLast(has) ??
    backups.at(-1)
  );
}

/**
 * Refuses to choose if a wanted namespace is only in another backup. One of the two would restore
 * too little, and the other could restore older values than the directory has.
 */
function refuseMixed(
  { id, summary }: ReadableBackup,
  others: readonly ReadableBackup[],
  { dir, atMs, namespaces }: BackupChoice,
): void {
  // For an earlier moment, a full backup also brings back the namespaces that were dropped.
  if (atMs !== undefined && scopeOf(summary).hasAllNamespaces) return;
  const existing = userNamespaces(summary.metadata.namespaces).map(({ name }) => name);
  const wanted = namespaces.length > 0 ? namespaces : existing;
  const lacking = wanted.filter((name) => !summary.namespaces.includes(name));
  const other = others.findLast((one) =>
    lacking.some((name) => one.summary.namespaces.includes(name)),
  );
  if (other === undefined) return;
  const elsewhere = lacking.filter((name) => other.summary.namespaces.includes(name));
  throw badUsage(
    `backup ${id} lacks ${namesText(elsewhere)}, which backup ${other.id} has: restore one namespace at a time with -n NAME, or choose a backup with --backup ID`,
    { hints: [`kv backup list ${shellQuote(dir)}`] },
  );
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
  for (const { namespace, droppedAtMs } of chosen.summary.metadata.dropped ?? [])
    if (droppedAtMs < (atMs ?? Infinity)) byId.delete(namespace.id);
    else if (scopeOf(chosen.summary).hasAllNamespaces && !isLockName(namespace.name))
      byId.set(namespace.id, namespace);
  const names = new Set([...byId.values()].map(({ name }) => name));
  const unknown = wanted.find((name) => !names.has(name));
  if (unknown !== undefined)
    throw new KvError(
      'KV_NAMESPACE_UNKNOWN',
      `backup ${chosen.id} has no namespace ${JSON.stringify(shortened(unknown))}; it has ${[...names].join(', ')}`,
    );
  return [...byId.values()].filter(({ name }) => wanted.length === 0 || wanted.includes(name));
}
