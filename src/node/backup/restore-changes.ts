import type { RestoreChange } from '../../core/backup/restore-calls.js';
import {
  hasWriter,
  restoreCancelled,
  unfinishedRestore,
  versionOfRestore,
} from '../../core/backup/restore-state.js';
import { KvError } from '../../core/errors.js';
import type {
  ClusterMetadata,
  MetadataChange,
  Namespace,
  NamespaceRestore,
} from '../../core/metadata/cluster-metadata.js';
import { countOf } from '../../stdx/wording.js';
import { restoreId } from '../../wording/job-progress.js';

/**
 * Returns the metadata change for a step of a restore; undefined if the step is already recorded.
 * @param checkAge refuses a version that a purge watermark may have passed
 * @throws KvError KV_RESTORE_REFUSED, KV_NAMESPACE_UNKNOWN
 */
export function decideRestore(
  state: ClusterMetadata,
  change: RestoreChange,
  checkAge: (version: string, targets: readonly Namespace[]) => void,
): MetadataChange | undefined {
  const { step, namespaceIds, backup, version, workers, worker } = change;
  const targets = namespaceIds.map((id) => restoredNamespace(state, id));
  const set = (restore?: NamespaceRestore): MetadataChange => ({
    kind: 'set-restore',
    namespaceIds,
    restore,
  });
  const running = targets.flatMap((one) => unfinishedRestore(one) ?? [])[0];
  if (step === 'abandon') return running?.version === version ? set() : undefined;
  if (change.progress !== undefined && targets.some(({ restore }) => restore?.version !== version))
    throw restoreCancelled();
  for (const target of targets) refuseOther(target, change);
  const kept = running?.version ?? version;
  const isRecorded = targets.every(({ restore }) => restore?.version === kept);
  if (step === 'finish') {
    if (!isRecorded || kept !== version) throw restoreCancelled();
    if (running?.missing.includes(worker) !== true) return undefined;
    return set({ ...running, missing: running.missing.filter((one) => one !== worker) });
  }
  const unprotected = targets.filter((one) => unfinishedRestore(one)?.version !== kept);
  if (running === undefined || unprotected.length > 0) checkAge(kept, unprotected);
  if (isRecorded) return undefined;
  // Every worker starts as missing, even in a running restore: a namespace that was dropped and
  // created again has lost what the finished workers wrote.
  const missing = Array.from({ length: workers }, (_, at) => at + 1);
  return set({ backup, version: kept, workers, missing });
}

/** @throws KvError KV_NAMESPACE_UNKNOWN */
export function restoredNamespace({ namespaces }: ClusterMetadata, id: number): Namespace {
  const found = namespaces.find((one) => one.id === id);
  if (found !== undefined) return found;
  throw new KvError('KV_NAMESPACE_UNKNOWN', 'the namespace was dropped during the restore');
}

function refuseOther(target: Namespace, change: RestoreChange): void {
  const running = unfinishedRestore(target);
  if (running === undefined) return;
  const isSame = hasWriter(running, versionOfRestore(change));
  if (isSame && running.workers === change.workers) return;
  const difference = isSame
    ? `${countOf(running.workers, 'worker')}, not ${change.workers}`
    : running.backup === change.backup
      ? 'another --at or -n'
      : `backup ${running.backup}, not ${change.backup}`;
  throw new KvError(
    'KV_RESTORE_REFUSED',
    `the unfinished restore of ${target.name} uses ${difference}: repeat its options, or cancel it`,
    { hints: [`kv job show ${restoreId(running)}`] },
  );
}
