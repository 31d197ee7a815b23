import type { KvClient } from '../client/client.js';
import type { NodeEndpoint } from '../client/cluster/node-calls.js';
import { ERRORS, KvError } from '../core/errors.js';
import { unknownNode } from '../core/metadata/unknown-node.js';
import type { NodeView } from '../core/views/node-views.js';
import type { StatusView } from '../core/views/status-views.js';
import { VIEW_LIMITS } from '../core/views/view-limits.js';
import { parseAddress } from '../host/host-port.js';
import { eachAtOnce } from '../stdx/at-once.js';
import type { MissingPart } from './output/envelope.js';

/** The responses of the queried nodes, and the nodes that did not respond. */
export interface NodeResponses<T> {
  readonly status: StatusView;
  readonly responses: readonly T[];
  readonly missing: readonly MissingPart[];
}

/** A node to query. */
export interface QueriedNode {
  readonly name: string;
  readonly endpoint: NodeEndpoint;
}

/**
 * Queries all nodes, a few at a time, or only the named node. Responses keep the nodes' order.
 * @throws KvError KV_USAGE for an unknown name; also the named node's error, or any error not
 * specific to one node
 */
export async function queryNodes<T>(
  client: KvClient,
  name: string | undefined,
  query: (node: QueriedNode) => Promise<T>,
): Promise<NodeResponses<T>> {
  const status = await client.status();
  return { status, ...(await queryEach({ among: status.nodes, name }, query)) };
}

/** Which nodes to query. */
interface NodeSelection {
  readonly among: StatusView['nodes'];
  readonly name: string | undefined;
  /** How many nodes are queried at the same time. */
  readonly atOnce?: number;
}

/** Like `queryNodes`, for an already known list of nodes. @throws as `queryNodes` */
export async function queryEach<T>(
  { among, name, atOnce = VIEW_LIMITS.nodesAtOnce }: NodeSelection,
  query: (node: QueriedNode) => Promise<T>,
): Promise<Omit<NodeResponses<T>, 'status'>> {
  const nodes = nodesNamed(among, name);
  const responses = nodes.map((): T[] => []);
  const missing = nodes.map((): MissingPart[] => []);
  await eachAtOnce(nodes.entries(), atOnce, async ([at, node]) => {
    const endpoint = parseAddress(node.address);
    const known = node.error ?? { code: 'KV_UNREACHABLE', message: `it is ${node.state}` };
    if ('wanted' in endpoint || (node.report === undefined && name === undefined)) {
      missing[at] = [{ node: node.name, error: known }];
      return;
    }
    try {
      responses[at] = [
        await query({ name: node.name, endpoint: { ...endpoint, node: node.nodeId } }),
      ];
    } catch (error) {
      if (!(error instanceof KvError) || !concernsOne(error)) throw error;
      if (name !== undefined) throw error.code === 'KV_UNREACHABLE' ? silent(node, error) : error;
      missing[at] = [{ node: node.name, error: { code: error.code, message: error.message } }];
    }
  });
  return { responses: responses.flat(), missing: missing.flat() };
}

/** Whether the error is specific to one node, so that the others may still succeed. */
function concernsOne({ code, row }: KvError): boolean {
  return row.retryable || code === 'KV_ANSWER_LOST';
}

/** Returns the exit code for a request that some nodes did not confirm, or undefined if all did. */
export function missingExit(missing: readonly MissingPart[]): number | undefined {
  if (missing.length === 0) return undefined;
  const isLost = missing.some(({ error }) => error.code === 'KV_ANSWER_LOST');
  return ERRORS[isLost ? 'KV_ANSWER_LOST' : 'KV_UNAVAILABLE'].exit;
}

/**
 * Builds the error for one unreachable node. Other nodes responded, so the endpoints are correct.
 */
function silent({ name, state }: NodeView, cause: KvError): KvError {
  const what = state === 'down' ? 'is down' : 'did not respond';
  // An error from a forwarding node already names the target.
  const isNamed = cause.message.startsWith(`${name} `);
  const message = isNamed ? cause.message : `${name} ${what} (${cause.message})`;
  return new KvError('KV_UNREACHABLE', message, {
    hints: ['kv status'],
    cause,
  });
}

/**
 * Returns the node with this name or id, or all nodes if no name is given.
 * @throws KvError KV_USAGE
 */
export function nodesNamed(
  nodes: StatusView['nodes'],
  name: string | undefined,
): StatusView['nodes'] {
  if (name === undefined) return nodes;
  const named = nodes.filter((node) => node.name === name || node.nodeId === name);
  if (named.length > 0) return named;
  throw unknownNode(
    name,
    nodes.map((node) => node.name),
  );
}
