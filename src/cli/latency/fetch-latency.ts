import { KvError } from '../../core/errors.js';
import { isMissingMethod } from '../../core/features.js';
import type { LatencyView } from '../../core/latency/latency-views.js';

/** Runs a request for the latency, and explains the failure of a node that is too old for it. */
export async function fetchLatency(request: () => Promise<LatencyView>): Promise<LatencyView> {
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
