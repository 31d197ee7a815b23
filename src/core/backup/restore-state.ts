import { shortened } from '../../stdx/nearest.js';
import { countOf, namesText } from '../../stdx/wording.js';
import { KvError } from '../errors.js';
import type {
  ClusterMetadata,
  Member,
  Namespace,
  NamespaceRestore,
  NodeAddresses,
} from '../metadata/cluster-metadata.js';
import { formatVersion, parseVersion, type Version } from '../version/version.js';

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
export function restoreText(restore: NamespaceRestore, members?: readonly Member[]): string {
  const { backup, workers, missing } = restore;
  if (missing.length === 0) return `complete, from backup ${backup}`;
  const done = `${workers - missing.length} of ${countOf(workers, 'share')} done`;
  const shares = workers === 1 ? '' : `: ${done}, waiting for ${awaitedText(restore, members)}`;
  return `unfinished, from backup ${backup}${shares}`;
}

/** Marks the version of a restore by node. It writes no record, and only limits the watermarks. */
const BY_NODE = { logical: 0, writerHi: 0x62792d6e, writerLo: 0x6f646500 };

/**
 * Returns the first state of a restore by node. Of N members, the one whose `joinedEpoch` is i has
 * share i for loading its part, and share N + i for comparing its ranges.
 */
export function beginByNode(backup: string, members: number, ms: number): NamespaceRestore {
  const missing = Array.from({ length: 2 * members }, (_, at) => at + 1);
  return { backup, version: formatVersion({ ms, ...BY_NODE }), workers: missing.length, missing };
}

export function isByNode({ version }: Pick<NamespaceRestore, 'version'>): boolean {
  const parsed = parseVersion(version);
  return parsed?.writerHi === BY_NODE.writerHi && parsed.writerLo === BY_NODE.writerLo;
}

/** Returns the restore by node for which the cluster still refuses clients, if there is one. */
export function unfinishedByNode(
  metadata: Pick<ClusterMetadata, 'namespaces'> | undefined,
): NamespaceRestore | undefined {
  return metadata?.namespaces.find(
    (one) => unfinishedRestore(one) && one.restore && isByNode(one.restore),
  )?.restore;
}

/** Returns the current step, the `joinedEpoch` of the members in it, and what their shares add. */
export function stepByNode({ workers, missing }: NamespaceRestore): {
  readonly step: 'loading' | 'comparing';
  readonly nodes: readonly number[];
  readonly offset: number;
} {
  const offset = workers / 2;
  const loading = missing.filter((share) => share <= offset);
  if (loading.length > 0) return { step: 'loading', nodes: loading, offset: 0 };
  return { step: 'comparing', nodes: missing.map((share) => share - offset), offset };
}

/** Words what an unfinished restore waits for. Without `members`, it only counts nodes. */
export function awaitedText(restore: NamespaceRestore, members?: readonly Member[]): string {
  if (!isByNode(restore)) return workersText(restore.missing);
  const { step, nodes } = stepByNode(restore);
  const names = members?.filter((one) => nodes.includes(one.joinedEpoch)).map(({ name }) => name);
  const who = names === undefined ? countOf(nodes.length, 'node') : namesText(names);
  return `${who} to ${step === 'loading' ? 'load the backup' : 'compare ranges'}`;
}

/** The addresses of a member of a restore by node until it has started. Nothing can listen on port 0. */
export const UNSTARTED: NodeAddresses = {
  host: '127.0.0.1',
  clientPort: 0,
  peerPort: 0,
  httpPort: 0,
};

/** Whether this is the peer port of a member that has yet to restore its part and start. */
export function isUnstarted(peerPort: number | undefined): boolean {
  return peerPort === UNSTARTED.peerPort;
}
