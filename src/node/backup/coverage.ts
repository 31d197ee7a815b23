import type { AbsentNode } from '../../core/backup/manifest.js';
import { KvError } from '../../core/errors.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import { ownerQuorums } from '../../core/topology/owner-quorums.js';
import { rangesOfOwner } from '../../core/topology/owner-ranges.js';
import type { ClusterView } from '../services.js';

/**
 * Checks that no write quorum consists of absent nodes alone. While a range moves, only the owners
 * that serve its reads are sure to have its older writes.
 * @throws KvError KV_UNAVAILABLE
 */
export function checkCoverage(
  view: ClusterView,
  namespaces: readonly Namespace[],
  absent: readonly AbsentNode[],
): void {
  if (absent.length === 0) return;
  const ids = new Set(absent.map(({ nodeId }) => nodeId));
  const quorumsOf = ownerQuorums(view.metadata);
  const uncovered = namespaces.filter((namespace) =>
    [...ids].some((absentId) =>
      rangesOfOwner(view, namespace, absentId).some(({ owners }) =>
        quorumsOf(namespace, owners).some(
          (quorum) =>
            quorum.owners === owners.read &&
            quorum.nodeIds.filter((nodeId) => ids.has(nodeId)).length >= quorum.needed,
        ),
      ),
    ),
  );
  if (uncovered.length === 0) return;
  const names = uncovered.map(({ name }) => name).join(', ');
  const others = uncovered.length < namespaces.length ? '; --namespace can back up the others' : '';
  throw new KvError(
    'KV_UNAVAILABLE',
    `${absent.map(({ reason }) => reason).join(', ')}, so quorum writes to ${names} could be missing${others}`,
  );
}
