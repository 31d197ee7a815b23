import type { NodeEndpoint } from '../client/cluster/node-calls.js';
import { KvError } from '../core/errors.js';
import type { DescribedNode, DescribeView } from '../core/views/describe-views.js';

/**
 * Returns the client endpoint of the node that sent the description.
 * @throws KvError KV_NOT_READY if it is not a member yet
 */
export function describedEndpoint({ nodeId, nodes }: DescribeView): NodeEndpoint {
  const own = nodes.find((node) => node.nodeId === nodeId);
  if (own !== undefined) return endpointOf(own);
  throw new KvError('KV_NOT_READY', 'the node that responded is not a cluster member yet');
}

export function endpointOf({ nodeId, addressHost, clientPort }: DescribedNode): NodeEndpoint {
  return { host: addressHost, port: clientPort, node: nodeId };
}
