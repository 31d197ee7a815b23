import { KvError } from '../../core/errors.js';
import { isMissingMethod } from '../../core/features.js';

const ABILITIES = { hot: 'count hot keys', latency: 'measure its latency' } as const;

/** Waits for a request, and explains the failure of a node that is too old for its method. */
export async function explainOlderNode<T>(
  method: keyof typeof ABILITIES,
  request: Promise<T>,
): Promise<T> {
  try {
    return await request;
  } catch (cause) {
    if (!isMissingMethod(cause)) throw cause;
    throw new KvError(
      'KV_PLAN_REFUSED',
      `the node runs an older version of kv that does not ${ABILITIES[method]}: upgrade it, or ask another node`,
      { hints: ['kv cluster upgrade'], cause },
    );
  }
}
