import { KvError } from '../errors.js';

const REQUIRES_TLS = 'requires TLS';

/** What a node tells a plain caller, with KV_FORBIDDEN. Older clients print it as it is. */
export const TLS_REQUIRED_MESSAGE = `this node ${REQUIRES_TLS}`;

/** Whether a node refused a call because the connection is not encrypted. */
export function isTlsRequired({ code, message }: Pick<KvError, 'code' | 'message'>): boolean {
  return code === 'KV_FORBIDDEN' && message.includes(REQUIRES_TLS);
}

/** Adds the address, which only the caller knows, and the way out to a node's refusal. */
export function tlsRequiredAt(address: string, { code }: KvError): KvError {
  const advice = 'Pass --ca and --cert, or choose a context: kv context use NAME.';
  return new KvError(code, `${address} ${REQUIRES_TLS}. ${advice}`, { hints: ['kv context list'] });
}
