import type { AbsentNode } from './manifest.js';
import { KvError } from '../errors.js';
import type { Namespace } from '../metadata/cluster-metadata.js';
import type { ClusterView } from '../metadata/cluster-view.js';
import { userNamespaces } from '../metadata/restart-lease.js';
import { ownerQuorums } from '../rebalance/owner-quorums.js';
import { rangesOfOwner } from '../rebalance/owner-ranges.js';
import { namesText } from '../../stdx/wording.js';

/**
 * Returns an error if a write quorum consists of absent nodes alone. While a range moves, only the owners
 * that serve its reads are sure to have its older writes.
 */
export function coverageProblem(
  view: ClusterView,
  namespaces: readonly Namespace[],
  absent: readonly AbsentNode[],
): KvError | undefined {
  const ids = new Set(absent.map(({ nodeId }) => nodeId));
  const quorumsOf = ownerQuorums(view.metadata);
  const uncovered = userNamespaces(namespaces).filter((namespace) =>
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
  if (uncovered.length === 0) return undefined;
  const reasons = namesText(
    absent.map(({ reason }) => reason),
    { separator: ', ' },
  );
  const names = namesText(
    uncovered.map(({ name }) => name),
    { separator: ', ' },
  );
  const others =
    uncovered.length < userNamespaces(namespaces).length
      ? '; -n NAME --with-other-data can back up the others'
      : '';
  return new KvError(
    'KV_UNAVAILABLE',
    `${reasons}, so quorum writes to ${names} could be missing${others}`,
  );
}
