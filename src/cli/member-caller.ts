import type { KvClient } from '../client/client.js';
import { failOver } from '../client/cluster/fail-over.js';
import type { NodeEndpoint } from '../client/cluster/node-calls.js';
import type { AdminCalls } from '../core/admin-calls.js';
import { KvError, type ErrorCode } from '../core/errors.js';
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
  readonly #client: Pick<KvClient, 'askNode'>;
  #endpoints: readonly NodeEndpoint[];

  constructor(client: Pick<KvClient, 'askNode'>, described: DescribeView) {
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
      const response = await this.#client.askNode(endpoint, query).catch(leftAsUnreachable);
      this.#endpoints = [endpoint, ...this.#endpoints.filter((one) => one !== endpoint)];
      return response;
    });
  }
}

/**
 * How a query to a member fails once that member has left: its reply is cut off, it refuses, another
 * cluster has its address, or the node that is to forward the query knows no such member.
 */
const LEFT: ReadonlySet<ErrorCode> = new Set([
  'KV_ANSWER_LOST',
  'KV_IDENTITY_REMOVED',
  'KV_CLUSTER_MISMATCH',
  'KV_USAGE',
]);

/** The other members can still respond, so a departure must not end the query. */
function leftAsUnreachable(cause: unknown): never {
  if (!(cause instanceof KvError) || !LEFT.has(cause.code)) throw cause;
  throw new KvError('KV_UNREACHABLE', 'a node has stopped or left the cluster', { cause });
}

export function endpointOf({ nodeId, addressHost, clientPort }: DescribedNode): NodeEndpoint {
  return { host: addressHost, port: clientPort, node: nodeId };
}
