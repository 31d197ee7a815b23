import { KvError } from '../errors.js';

const REQUIRES_TLS = 'requires TLS';

/** The KV_FORBIDDEN message for a caller without TLS. Older clients print it unchanged. */
export const TLS_REQUIRED_MESSAGE = `this node ${REQUIRES_TLS}`;

/** Whether a node refused a call because the connection is not encrypted. */
export function isTlsRequired({ code, message }: Pick<KvError, 'code' | 'message'>): boolean {
  return code === 'KV_FORBIDDEN' && message.includes(REQUIRES_TLS);
}

/** Adds the node's address and advice to a "requires TLS" error. */
export function tlsRequiredAt(address: string, { code }: KvError): KvError {
  const advice = 'Pass --ca and --cert, or choose a context: kv context use NAME.';
  return new KvError(code, `${address} ${REQUIRES_TLS}. ${advice}`, { hints: ['kv context list'] });
}
