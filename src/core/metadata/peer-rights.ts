import { KvError } from '../errors.js';
import type { Hello, MetaRequest } from '../messages.js';
import type { ClusterMetadata } from './cluster-metadata.js';
import { refuseRetired } from './member-changes.js';
import { memberOf } from './member-of.js';

/** The kinds of peer request. */
export type PeerRequestKind = 'data' | 'control' | 'repair' | MetaRequest['kind'];

/**
 * Returns the error for a request that an admitted peer may not make, or undefined to allow it.
 *
 * - A node without a cluster may only join and pull.
 * - An unknown node with this cluster's id is allowed: it joined in an epoch that this node has not
 *   applied.
 * - A removed node may keep gossiping over existing connections, so that it learns of its removal.
 *   A forgotten one may not, because it may have continued with a log of its own.
 */
export function refuseRequest(
  from: Hello,
  metadata: ClusterMetadata | undefined,
  requestKind: PeerRequestKind,
): KvError | undefined {
  if (requestKind === 'join' || requestKind === 'pull') return undefined;
  if (metadata === undefined)
    return new KvError('KV_NOT_READY', 'this node does not belong to a cluster yet');
  const member = memberOf(metadata, from.nodeId);
  const retired = refuseRetired(metadata, member);
  if (retired !== undefined)
    return requestKind === 'control' && member?.isForgotten !== true ? undefined : retired;
  if (member !== undefined || from.clusterId === metadata.clusterId) return undefined;
  return new KvError(
    'KV_CLUSTER_MISMATCH',
    `${from.name} is not a member of ${metadata.clusterName} and must join first`,
  );
}
