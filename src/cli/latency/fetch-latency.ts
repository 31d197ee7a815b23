import type { KvClient } from '../../client/client.js';
import type { LatencyQuery, LatencyView } from '../../core/latency/latency-views.js';

/** Asks any node. @throws KvError */
export function clusterLatency(client: KvClient, query: LatencyQuery): Promise<LatencyView> {
  return client.askAny((node, ms) => node.latency(query, ms));
}
