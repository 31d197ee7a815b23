import type { ManifestHead } from '../../core/backup/manifest.js';
import type { MetadataLog } from '../../core/metadata/metadata-log.js';
import { hasDerivedId } from '../../restore/by-node/cluster-id.js';

/**
 * Returns a test for the scheduled backups that this cluster has made. A twin has the same ids, and
 * so writes into the same folders. It runs from copies of the data directories, or release 0.6.0 has
 * restored it from the same backup. Each cluster's log names its own recent backups.
 */
export function ownBackups({
  base,
  entries,
  state,
}: MetadataLog): (backup: Pick<ManifestHead, 'id' | 'upToMs'>) => boolean {
  const ids = new Set([...(base?.backup?.kept ?? []), base?.backup?.running?.id]);
  for (const { change } of entries) if (change.kind === 'begin-backup') ids.add(change.id);
  // What is older than the log counts as this cluster's, unless a twin is likely.
  const mayBeTwin = state !== undefined && hasDerivedId(state);
  const sinceMs = entries.find(({ atMs }) => atMs !== undefined)?.atMs ?? Infinity;
  return ({ id, upToMs }) => ids.has(id) || (!mayBeTwin && upToMs < sinceMs);
}
