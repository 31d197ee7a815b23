import type { KvClient } from '../../client/client.js';
import type { DescribeView } from '../../core/views/describe-views.js';
import type { LogFigures } from '../../core/views/log-views.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { queryEach, type QueriedNode, type NodeResponses } from '../each-node.js';
import { FIRST_RELEASE, RECORD_LOG_RELEASE, type NodeFormats } from './upgrade-view.js';

/**
 * Finds the formats of every node that responds. Earlier versions do not state theirs, but they
 * differ in whether they have a record log.
 * @throws KvError if no endpoint responds
 */
export async function fetchFormats(client: KvClient): Promise<NodeResponses<NodeFormats>> {
  const status = await client.status();
  // A node without a record log drops that part of its peers' reports.
  const relaysLogs = status.nodes.some(({ report }) => report?.log !== undefined);
  const logOf = async ({ name, endpoint }: QueriedNode): Promise<LogFigures | undefined> => {
    if (relaysLogs || name === status.viewedFrom)
      return status.nodes.find(({ nodeId }) => nodeId === endpoint.node)?.report?.log;
    return (await client.askNode(endpoint, (node, ms) => node.storage(ms))).shards[0]?.log;
  };
  // Each description lists every member, so a large cluster is asked once per release.
  const described = new Map<string, Promise<DescribeView>>();
  const releases = new Map(status.nodes.map(({ nodeId, report }) => [nodeId, report?.release]));
  const describe = ({ endpoint }: QueriedNode): Promise<DescribeView> => {
    const fetch = (): Promise<DescribeView> =>
      client.askNode(endpoint, (node, ms) => node.describe(ms));
    if (status.nodes.length <= VIEW_LIMITS.completeMembers) return fetch();
    const release = releases.get(endpoint.node) ?? '';
    const response = described.get(release)?.catch(fetch) ?? fetch();
    described.set(release, response);
    return response;
  };
  const found = await queryEach<NodeFormats>(
    { among: status.nodes, name: undefined },
    async (node) => {
      const nodeId = node.endpoint.node;
      const log = await logOf(node);
      if (log === undefined) return { nodeId, ...FIRST_RELEASE };
      const { formats } = await describe(node);
      return { nodeId, migration: log.migration, ...(formats ?? RECORD_LOG_RELEASE) };
    },
  );
  return { status, ...found };
}
