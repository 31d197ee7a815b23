import type { KvError } from '../../core/errors.js';
import { errorReply, limitReply, type ErrorReply } from '../reply.js';

/**
 * Returns the reply for a failed operation, which says whether it may have been applied. Clients
 * resend after errors such as TRYAGAIN, so the prefix is always ERR or NOPERM.
 */
export function failureReply(error: KvError): ErrorReply {
  const { code, outcome, hints } = error;
  const message = hints.length === 0 ? error.message : `${error.message}; try: ${hints.join('; ')}`;
  if (outcome !== 'not_applied') return errorReply(`ERR ${code} outcome unknown: ${message}`);
  if (code === 'KV_FORBIDDEN') return errorReply(`NOPERM ${message}`);
  return limitReply(`ERR ${code} not applied: ${message}`);
}
