import type { KvClient } from '../../client/client.js';
import type { DescribeView } from '../../core/views/describe-views.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { assert } from '../../stdx/assert.js';
import { queryEach, type QueriedNode, type NodeResponses } from '../each-node.js';
import type { NodeFormats } from './upgrade-view.js';

/** Finds the formats of every node that responds. @throws KvError if no endpoint responds */
export async function fetchFormats(client: KvClient): Promise<NodeResponses<NodeFormats>> {
  const status = await client.status();
  // Each description lists every member, so a large cluster is asked once per release.
  const described = new Map<string, Promise<DescribeView>>();
  const reports = new Map(status.nodes.map(({ nodeId, report }) => [nodeId, report]));
  const describe = ({ endpoint }: QueriedNode): Promise<DescribeView> => {
    const fetch = (): Promise<DescribeView> =>
      client.askNode(endpoint, (node, ms) => node.describe(ms));
    if (status.nodes.length <= VIEW_LIMITS.completeMembers) return fetch();
    const release = reports.get(endpoint.node)?.release ?? '';
    const response = described.get(release)?.catch(fetch) ?? fetch();
    described.set(release, response);
    return response;
  };
  const found = await queryEach<NodeFormats>(
    { among: status.nodes, name: undefined },
    async (node) => {
      const nodeId = node.endpoint.node;
      const { formats } = await describe(node);
      assert(formats !== undefined, 'a description without formats is refused');
      return { nodeId, migration: reports.get(nodeId)?.log?.migration, ...formats };
    },
  );
  return { status, ...found };
}
