import type { ErrorFacts } from '../error-reasons.js';
import { KvError } from '../errors.js';

/** What is wrong with a handshake or a certificate, and what to do. */
export interface TlsProblem extends Pick<ErrorFacts, 'reason' | 'subject'> {
  readonly message: string;
}

/**
 * A failed TLS handshake with one node. Nothing was sent and another node may work, so callers
 * treat the node as unreachable. The client reports KV_TLS_FAILED once every node has failed so.
 */
export class HandshakeError extends KvError {
  /** Node.js's code for the failure, such as `CERT_HAS_EXPIRED`. */
  readonly tlsCode: string;

  constructor(tlsCode: string, { message, reason, subject }: TlsProblem) {
    super('KV_UNREACHABLE', message, { reason, subject });
    this.tlsCode = tlsCode;
  }
}
