import type { ClusterMetadata, NodeId } from '../../core/metadata/cluster-metadata.js';
import { targetVoters } from '../../core/metadata/voters.js';
import type { RecoveryReport } from '../../core/repair/repair-views.js';
import { hostsOf, sharesHosts } from '../../core/views/locations.js';
import { CHOOSING_VOTERS } from '../../core/views/voter-state.js';
import type { LivenessService } from '../services.js';

/**
 * Says why the node cannot yet stand in for another replica, for a disruption budget. While another
 * member is down, the data may never arrive and that member holds the budget, so this returns
 * undefined: the nodes that are left must stay in their load balancer.
 */
export function awaitedData(
  { members, voters }: ClusterMetadata,
  own: { readonly name: string; readonly recovery: RecoveryReport | undefined },
  liveness: Pick<LivenessService, 'stateOf'>,
): string | undefined {
  const { name, recovery } = own;
  const present = members.filter(({ state }) => state !== 'removed');
  const isDown = (nodeId: NodeId): boolean => liveness.stateOf(nodeId) === 'down';
  if (present.some((one) => one.formerName === undefined && isDown(one.nodeId))) return undefined;
  if (present.some(({ formerName }) => formerName === name))
    return 'the node is being replaced in place and does not have its data yet';
  // Only the new voter fails the check, or all nodes would leave their load balancer at once.
  const ownId = present.find((one) => one.name === name)?.nodeId ?? '';
  if (!voters.includes(ownId) && targetVoters(members).includes(ownId))
    return `${CHOOSING_VOTERS}, and the node is to become one`;
  // A power cut can make every node drop a frame, which affects only a few keys.
  if (recovery === undefined || recovery.droppedFrame === true) return undefined;
  return `the node is recovering lost data: ${recovery.back} of ${recovery.ranges} ranges are back`;
}

/**
 * Says why the node is probably cut off, for the load balancer of clients that cannot retry
 * elsewhere. Suspected peers count as missing, because it takes seconds more to declare them down.
 */
export function missingPeers(
  { members }: ClusterMetadata,
  name: string,
  liveness: Pick<LivenessService, 'stateOf'>,
): string | undefined {
  const present = members.filter(({ state }) => state !== 'removed');
  const dc = present.find((one) => one.name === name)?.dc;
  const local = present.filter((one) => one.dc === dc);
  const { what, reached, all } = reachOf(local, liveness);
  if (2 * reached >= all) return undefined;
  return `the node reaches only ${reached} of the ${all} ${what} in ${dc ?? ''}, counting itself`;
}

/** Whether the node reaches none of the other machines, so that no range has a quorum here. */
export function isAlone(
  { members }: ClusterMetadata,
  liveness: Pick<LivenessService, 'stateOf'>,
): boolean {
  const present = members.filter(({ state }) => state !== 'removed');
  const { reached, all } = reachOf(present, liveness);
  return reached <= 1 && all > 1;
}

function reachOf(nodes: ClusterMetadata['members'], liveness: Pick<LivenessService, 'stateOf'>) {
  const up = nodes.filter(({ nodeId }) => liveness.stateOf(nodeId) === 'up');
  // The nodes of one machine reach each other even when it is cut off.
  return sharesHosts(nodes)
    ? { what: 'hosts', reached: hostsOf(up).length, all: hostsOf(nodes).length }
    : { what: 'nodes', reached: up.length, all: nodes.length };
}
