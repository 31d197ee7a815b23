import type { KvError } from '../../core/errors.js';
import { quoteBytes } from '../../core/quote-bytes.js';
import { errorReply, type ErrorReply } from '../reply.js';

/**
 * Returns the reply for a failed operation, which says whether it may have been applied. Clients
 * resend after errors such as TRYAGAIN, so the prefix is always ERR or NOPERM.
 */
export function failureReply(error: KvError): ErrorReply {
  const { code, outcome, hints } = error;
  const message = hints.length === 0 ? error.message : `${error.message}; try: ${hints.join('; ')}`;
  if (outcome !== 'not_applied') return errorReply(`ERR ${code} outcome unknown: ${message}`);
  if (code === 'KV_FORBIDDEN') return errorReply(`NOPERM ${message}`);
  return errorReply(`ERR ${code} not applied: ${message}`);
}

/** Returns the reply for two keys that one atomic step cannot use. */
export function crossSlotReply(a: Uint8Array, b: Uint8Array): ErrorReply {
  return errorReply(
    `CROSSSLOT Keys in request don't hash to the same slot: ${quoteBytes(a)} and ${quoteBytes(b)} do not share a hash tag; give them the same {tag}, as in {user:1}:name and {user:1}:email`,
  );
}
