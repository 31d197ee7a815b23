import type { KvClient } from '../../client/client.js';
import type { AdminCalls } from '../../core/admin-calls.js';
import { KvError } from '../../core/errors.js';
import { isMissingMethod } from '../../core/features.js';
import type { LatencyQuery, LatencyView } from '../../core/latency/latency-views.js';
import { compareNames } from '../../stdx/compare-names.js';
import { endpointOf } from '../member-caller.js';

/** Asks any node, or an upgraded one if that node is too old. @throws KvError */
export function clusterLatency(client: KvClient, query: LatencyQuery): Promise<LatencyView> {
  const ask = (node: AdminCalls, ms: number): Promise<LatencyView> => node.latency(query, ms);
  return fetchLatency(() =>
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

/** Runs a request for the latency, and explains the failure of a node that is too old for it. */
async function fetchLatency(request: () => Promise<LatencyView>): Promise<LatencyView> {
  try {
    return await request();
  } catch (cause) {
    if (!isMissingMethod(cause)) throw cause;
    throw new KvError(
      'KV_PLAN_REFUSED',
      'the node runs an older version of kv that does not measure its latency: upgrade it, or ask another node',
      { hints: ['kv cluster upgrade'], cause },
    );
  }
}
