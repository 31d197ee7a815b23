import type { KvClient } from '../client/client.js';
import { failOver } from '../client/cluster/fail-over.js';
import type { NodeEndpoint } from '../client/cluster/node-calls.js';
import type { AdminCalls } from '../core/admin-calls.js';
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

/**
 * Queries any reachable cluster member. Prefers the last one that responded, so that successive
 * replies are consistent.
 */
export class MemberCaller {
  readonly #client: KvClient;
  #endpoints: readonly NodeEndpoint[];

  constructor(client: KvClient, described: DescribeView) {
    this.#client = client;
    const own = describedEndpoint(described);
    const others = described.nodes
      .filter(({ nodeId, membership }) => membership !== 'removed' && nodeId !== described.nodeId)
      .map(endpointOf);
    this.#endpoints = [own, ...others];
  }

  /** @throws KvError if no member responds or one rejects the request */
  async query<T>(query: (node: AdminCalls, timeoutMs: number) => Promise<T>): Promise<T> {
    return await failOver(this.#endpoints, async (endpoint) => {
      const response = await this.#client.askNode(endpoint, query);
      this.#endpoints = [endpoint, ...this.#endpoints.filter((one) => one !== endpoint)];
      return response;
    });
  }
}

export function endpointOf({ nodeId, addressHost, clientPort }: DescribedNode): NodeEndpoint {
  return { host: addressHost, port: clientPort, node: nodeId };
}
