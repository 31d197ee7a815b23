import type { KvClient } from '../../client/client.js';
import { unfinishedRestore } from '../../core/backup/restore-state.js';
import type { NamespaceRestore } from '../../core/metadata/cluster-metadata.js';
import type { NamespaceView } from '../../core/views/namespace-views.js';
import { callRestore } from './restore-writer.js';

/**
 * Makes the cluster forget the restore that these namespaces share. Returns undefined if they have
 * no unfinished one.
 * @throws KvError
 */
export async function abandonRestore(
  client: KvClient,
  targets: readonly NamespaceView[],
  epoch: number,
): Promise<NamespaceRestore | undefined> {
  const unfinished = targets[0] && unfinishedRestore(targets[0]);
  if (unfinished === undefined) return undefined;
  const namespaceIds = targets.map(({ id }) => id);
  const change = { step: 'abandon', namespaceIds, worker: 1, epoch, ...unfinished };
  await callRestore(client, (calls, ms) => calls.change(change, ms));
  return unfinished;
}
