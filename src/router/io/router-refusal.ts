import { KvError } from '../../core/errors.js';
import { isMissingMethod, waitsForUpgrade } from '../../core/features.js';
import { HandshakeError } from '../../core/security/handshake-error.js';
import { isTlsRequired } from '../../core/security/tls-required.js';

/** How a node words its objection to a client's certificate. Release 0.2.0 does the same. */
const BAD_CERTIFICATE = /the node refused this client: (.*)\. Check --cert/;

/**
 * Rewords a node's refusal of the router itself for the router's operator, who has neither contexts
 * nor `--cert`. Returns undefined for any other error.
 * @param node the node's address, if it is known
 */
export function routerRefusal(error: KvError, node = 'a node'): KvError | undefined {
  const { code, message } = error;
  if (isTlsRequired(error))
    return refusal('the cluster requires TLS: restart the router with a certificate in --tls-dir');
  if (error instanceof HandshakeError || code === 'KV_TLS_FAILED') {
    const text = message
      .replace(
        /Check the context.*?--ca FILE\./g,
        "Install its cluster's ca.crt in --tls-dir, or correct --join.",
      )
      .replace(/choose a context without TLS/g, 'start the router without --tls-dir');
    return new KvError('KV_TLS_FAILED', text, { cause: error });
  }
  const problem = code === 'KV_FORBIDDEN' ? BAD_CERTIFICATE.exec(message)?.[1] : undefined;
  // The router has checked its own subject, so only an older node can object to it.
  if (isMissingMethod(error) || problem?.includes('does not have the subject') === true)
    return waitsForUpgrade([node], 'routers');
  if (problem !== undefined)
    return refusal(`${node} refused the router: ${problem}. Install a new one in --tls-dir`);
  if (code === 'KV_FORBIDDEN') return refusal(`${node} refused the router: ${message}`);
  return code === 'KV_PLAN_REFUSED' ? error : undefined;
}

export function refusal(message: string): KvError {
  return new KvError('KV_FORBIDDEN', message, { hints: ['kv help cert router'] });
}
