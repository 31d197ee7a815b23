import type { KvClient } from '../../client/client.js';
import type { AdminCalls } from '../../core/admin-calls.js';
import { isMissingMethod } from '../../core/features.js';
import type { LatencyQuery, LatencyView } from '../../core/latency/latency-views.js';
import { compareNames } from '../../stdx/compare-names.js';
import { explainOlderNode } from '../errors/older-node.js';
import { endpointOf } from '../member-endpoint.js';

/** Asks any node, or an upgraded one if that node is too old. @throws KvError */
export function clusterLatency(client: KvClient, query: LatencyQuery): Promise<LatencyView> {
  const ask = (node: AdminCalls, ms: number): Promise<LatencyView> => node.latency(query, ms);
  return explainOlderNode(
    'latency',
    client.askAny(ask).catch(async (error: unknown) => {
      if (!isMissingMethod(error)) throw error;
      const [status, { nodes }] = await Promise.all([
        client.status({ complete: false }),
        client.describe(),
      ]);
      const [newest] = status.nodes
        .flatMap(({ report }) => report ?? [])
        .sort((a, b) => compareNames(b.release, a.release));
      const node = nodes.find(({ nodeId }) => nodeId === newest?.nodeId);
      if (node === undefined) throw error;
      return await client.askNode(endpointOf(node), ask);
    }),
  );
}
