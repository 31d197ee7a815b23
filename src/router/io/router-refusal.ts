import { KvError } from '../../core/errors.js';
import { HandshakeError } from '../../core/security/handshake-error.js';

/**
 * Rewords a node's refusal of the router itself for the router's operator, who has neither contexts
 * nor `--cert`. Returns undefined for any other error.
 * @param node the node's address, if it is known
 */
export function routerRefusal(error: KvError, node = 'a node'): KvError | undefined {
  const { code, message, reason, subject = node, brief = message } = error;
  if (reason === 'tls-required')
    return refusal('the cluster requires TLS: restart the router with a certificate in --tls-dir');
  if (error instanceof HandshakeError || code === 'KV_TLS_FAILED') {
    const text =
      reason === 'untrusted'
        ? `${subject}: the certificate is from another authority. Install its cluster's ca.crt in --tls-dir, or correct --join.`
        : reason === 'no-tls'
          ? `${subject} does not speak TLS. Install its certificate, or start the router without --tls-dir.`
          : message;
    return new KvError('KV_TLS_FAILED', text, { cause: error });
  }
  if (reason === 'bad-certificate')
    return refusal(`${node} refused the router: ${brief}. Install a new one in --tls-dir`);
  return code === 'KV_FORBIDDEN' ? refusal(`${node} refused the router: ${message}`) : undefined;
}

export function refusal(message: string): KvError {
  return new KvError('KV_FORBIDDEN', message, { hints: ['kv help cert router'] });
}
