import type { KvClient } from '../../client/client.js';
import type { LogFigures } from '../../core/views/log-views.js';
import { askEach, type AskedNode, type NodeAnswers } from '../each-node.js';
import { FIRST_RELEASE, RECORD_LOG_RELEASE, type NodeFormats } from './upgrade-view.js';

/**
 * Finds the formats of every node that responds. Earlier versions do not state theirs, but they
 * differ in whether they have a record log.
 * @throws KvError if no endpoint responds
 */
export async function askFormats(client: KvClient): Promise<NodeAnswers<NodeFormats>> {
  const status = await client.status();
  // A node without a record log drops that part of its peers' reports.
  const relaysLogs = status.nodes.some(({ report }) => report?.log !== undefined);
  const logOf = async ({ name, endpoint }: AskedNode): Promise<LogFigures | undefined> => {
    if (relaysLogs || name === status.viewedFrom)
      return status.nodes.find(({ nodeId }) => nodeId === endpoint.node)?.report?.log;
    return (await client.askNode(endpoint, (node, ms) => node.storage(ms))).shards[0]?.log;
  };
  const found = await askEach<NodeFormats>(
    { among: status.nodes, name: undefined },
    async (asked) => {
      const nodeId = asked.endpoint.node;
      const log = await logOf(asked);
      if (log === undefined) return { nodeId, ...FIRST_RELEASE };
      const { formats } = await client.askNode(asked.endpoint, (node, ms) => node.describe(ms));
      return { nodeId, migration: log.migration, ...(formats ?? RECORD_LOG_RELEASE) };
    },
  );
  return { status, ...found };
}
