import type { ClusterMetadata } from '../../core/metadata/cluster-metadata.js';
import type { AlertView } from '../../core/views/status-views.js';
import type { PeerAddress } from '../../env/transport.js';
import type { OtherNode } from '../identity/other-clusters.js';
import { alert } from './alert.js';

const CLIENTS = 'Clients that are given nodes of both clusters do not find their keys';

/**
 * Nodes of another cluster where one of this cluster should be: mostly a member that has lost its directory and has begun a cluster
 * of its own, often with the same name. Both sides say so, with both ids.
 */
export function otherClusterAlerts(
  metadata: ClusterMetadata,
  others: readonly OtherNode[],
): AlertView[] {
  const own = `${metadata.clusterName} (${metadata.clusterId})`;
  const callers = others.filter(({ address }) => address === undefined);
  const ids = [...new Set(callers.map(({ clusterId }) => clusterId))];
  return [
    ...others.flatMap(({ clusterId, address }) =>
      address === undefined ? [] : [strangerAt(address, clusterId, metadata)],
    ),
    ...ids.map((id) => {
      const names = callers.filter(({ clusterId }) => clusterId === id).map(({ name }) => name);
      const [who, take] = [names.sort().join(' and '), names.length === 1 ? 'takes' : 'take'];
      const message = `${who} of cluster ${id} ${take} this node for a member, but it belongs to ${own}: was it started with --init on an empty directory? ${CLIENTS}`;
      return bad({ node: undefined, message, hints: [] });
    }),
  ];
}

function strangerAt(
  { host, port }: PeerAddress,
  clusterId: string,
  { members, clusterName, clusterId: ownId }: ClusterMetadata,
): AlertView {
  const member = members.find(
    ({ state, addresses }) =>
      state !== 'removed' && addresses.host === host && addresses.peerPort === port,
  );
  const whose = member === undefined ? '' : `, the address of ${member.name},`;
  const message = `${host}:${port}${whose} belongs to cluster ${clusterId}, not to ${clusterName} (${ownId}): was a node started there with --init on an empty directory? ${CLIENTS}`;
  const hints = member === undefined ? [] : [`kv status -e ${host}:${member.addresses.clientPort}`];
  return bad({ node: member?.name, message, hints });
}

function bad(rest: Pick<AlertView, 'node' | 'message' | 'hints'>): AlertView {
  return alert('bad', 'KV_CLUSTER_MISMATCH', rest);
}
