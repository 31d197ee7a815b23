import { shortened } from '../../stdx/nearest.js';
import { countOf } from '../../stdx/wording.js';
import { KvError } from '../errors.js';
import type { Namespace, NamespaceRestore } from '../metadata/cluster-metadata.js';
import { parseVersion, type Version } from '../version/version.js';

export const WORKERS_MAX = 4096;
/** The most runs of worker numbers in a message. */
const MAX_RUNS_LISTED = 12;

/** Returns the restore of a namespace if some of its shares are missing. */
export function unfinishedRestore({
  restore,
}: Pick<Namespace, 'restore'>): NamespaceRestore | undefined {
  return restore !== undefined && restore.missing.length > 0 ? restore : undefined;
}

/** How often each worker reports. Together they make at most 200 calls a second. */
export function progressIntervalMs(workers: number): number {
  return Math.max(500, 5 * workers);
}

export function restoreCancelled(): KvError {
  return new KvError(
    'KV_RESTORE_REFUSED',
    'the restore was cancelled, and the keys that it has written stay: to continue it, run the command again',
    { hints: ['kv job list'] },
  );
}

/** @throws KvError KV_FORMAT_UNKNOWN */
export function versionOfRestore({ version }: Pick<NamespaceRestore, 'version'>): Version {
  const parsed = parseVersion(version);
  if (parsed !== undefined) return parsed;
  throw new KvError('KV_FORMAT_UNKNOWN', `${JSON.stringify(shortened(version))} is not a version`);
}

/** Whether a restore has this writer id, which identifies the backup, moment and namespaces. */
export function hasWriter(
  restore: NamespaceRestore,
  writer: Pick<Version, 'writerHi' | 'writerLo'>,
): boolean {
  const { writerHi, writerLo } = versionOfRestore(restore);
  return writerHi === writer.writerHi && writerLo === writer.writerLo;
}

/**
 * Returns the highest purge watermark that a namespace allows. A watermark at an unfinished
 * restore's version would drop its records, and purge the deletes that they must not undo.
 */
export function watermarkLimitMs(namespace: Pick<Namespace, 'restore'> | undefined): number {
  const restore = namespace && unfinishedRestore(namespace);
  return restore === undefined ? Infinity : versionOfRestore(restore).ms - 1;
}

/** Words ascending worker numbers, such as `workers 2-4, 7`. */
export function workersText(workers: readonly number[]): string {
  const runs: [first: number, last: number][] = [];
  for (const worker of workers) {
    const run = runs.at(-1);
    if (run?.[1] === worker - 1) run[1] = worker;
    else runs.push([worker, worker]);
  }
  const listed = runs.slice(0, MAX_RUNS_LISTED).map((run) => [...new Set(run)].join('-'));
  const more = runs.length > MAX_RUNS_LISTED ? ' and more' : '';
  return `${workers.length === 1 ? 'worker' : 'workers'} ${listed.join(', ')}${more}`;
}

/** Words the state of a restore, such as `complete, from backup 20260301-020000-9f3a`. */
export function restoreText({ backup, workers, missing }: NamespaceRestore): string {
  if (missing.length === 0) return `complete, from backup ${backup}`;
  const done = `${workers - missing.length} of ${countOf(workers, 'share')} done`;
  const shares = workers === 1 ? '' : `: ${done}, waiting for ${workersText(missing)}`;
  return `unfinished, from backup ${backup}${shares}`;
}
