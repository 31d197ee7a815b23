import { KvError } from '../../core/errors.js';
import { isMissingMethod } from '../../core/features.js';
import type { HotView } from '../../core/hot/hot-views.js';

/** Runs a request for hot keys, and explains the failure of a node that is too old for it. */
export async function fetchHot(request: () => Promise<HotView>): Promise<HotView> {
  try {
    return await request();
  } catch (cause) {
    if (!isMissingMethod(cause)) throw cause;
    throw new KvError(
      'KV_PLAN_REFUSED',
      'the node runs an older version of kv that does not count hot keys: upgrade it, or ask another node',
      { hints: ['kv cluster upgrade'], cause },
    );
  }
}
