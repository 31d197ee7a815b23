import type { DetailedPeerCertificate } from 'node:tls';
import { KvError } from '../../../core/errors.js';
import type { Hello } from '../../../core/messages.js';
import { isName } from '../../../core/metadata/names.js';
import { isExpiry } from '../../../core/security/certificate-times.js';
import type { TlsProblem } from '../../../core/security/handshake-error.js';
import type { PeerRules } from '../../../env/tls.js';
import { authorityOf } from '../../../host/security/certificate-chain.js';
import type { DialSecurity } from '../../../rpc/dial-security.js';
import {
  holderOf,
  type Holder,
  type VerifiedCertificate,
} from '../../../server/tls/certificate.js';
import type { TlsDirectory } from '../../../server/tls/tls-directory.js';
import type { Inbound } from '../../../server/tls/tls-inbound.js';
import type { Refusals } from '../../../server/tls/tls-refusals.js';
import { revoked } from '../peer-rules.js';

export type Sender = Pick<Hello, 'nodeId' | 'name'>;

export interface PeerGateParts {
  readonly directory: TlsDirectory;
  readonly refusals: Refusals;
  /** Undefined until the node has read its metadata. It exchanges no hello before that. */
  readonly rules: () => PeerRules | undefined;
}

/** The checks on one outbound connection. */
export interface PeerDial {
  readonly security: () => DialSecurity | undefined;
  /** Compares a hello with the certificate of the latest handshake. */
  refuse(sender: Sender): KvError | undefined;
  isTrusted(): boolean;
}

/** Checks the identity of peers on inbound and outbound connections: by name, never by address. */
export class PeerGate {
  readonly #parts: PeerGateParts;
  readonly #plainNames = new WeakMap<Inbound, string>();

  constructor(parts: PeerGateParts) {
    this.#parts = parts;
  }

  /**
   * Whether a new connection may speak HTTP/2. Plain and revoked peers may, because they act on the
   * coded refusal of their hello.
   */
  admits({ tls, host, certificate, certificateError }: Inbound): boolean {
    if (!tls) return true;
    const problem =
      certificate === undefined
        ? (certificateError?.message ?? 'it sent no certificate')
        : this.#explainNotPeer(certificate);
    if (problem !== undefined) this.#parts.refusals.add('peer', host, problem);
    return problem === undefined;
  }

  /** Checks the sender of a hello on an inbound connection. */
  refuse(inbound: Inbound | undefined, sender: Sender): KvError | undefined {
    if (inbound === undefined) return new KvError('KV_UNREACHABLE', 'the connection has closed');
    const refusal = this.#evaluate(sender, inbound.certificate);
    if (refusal?.code === 'KV_FORBIDDEN')
      this.#parts.refusals.add('peer', inbound.host, refusal.message);
    if (refusal === undefined && !inbound.tls)
      this.#plainNames.set(inbound, isName(sender.name) ? sender.name : inbound.host);
    return refusal;
  }

  /** Returns the names of the peers that use these connections without TLS. */
  plainPeers(connections: readonly Inbound[]): string[] {
    return [...new Set(connections.flatMap((one) => this.#plainNames.get(one) ?? []))].sort();
  }

  /** Whether an open connection with this certificate, or a plain one, may stay open. */
  trusts(certificate: VerifiedCertificate | undefined): boolean {
    if (certificate !== undefined && this.#parts.directory.hasLapsed(certificate)) return false;
    return this.#parts.rules()?.allows(certificate) ?? true;
  }

  /** Returns the checks for a new outbound connection. */
  dial(tls: boolean): PeerDial {
    let server: VerifiedCertificate | undefined;
    const checkServer = (certificate: DetailedPeerCertificate): TlsProblem | undefined => {
      const holder = holderOf(certificate);
      if (holder === undefined)
        return { message: 'the certificate names no node', reason: 'wrong-name' };
      const authority = authorityOf(certificate, this.#parts.directory.current()?.ca ?? '');
      if (authority === undefined)
        return { message: 'the certificate is from another authority', reason: 'untrusted' };
      const message = this.#explainNotPeer(holder);
      if (message !== undefined) return { message, reason: 'wrong-name' };
      if (this.#parts.rules()?.allows(holder) === false) return revoked(holder.name);
      server = { authority, ...holder };
      return undefined;
    };
    const explainRejection = (): TlsProblem =>
      isExpiry(this.#parts.directory.fault())
        ? { message: "this node's certificate has expired", reason: 'own-expired' }
        : { message: "the peer does not accept this node's certificate", reason: 'own-untrusted' };
    return {
      security: () => {
        const files = tls ? this.#parts.directory.current() : undefined;
        return files && { tls: { checkServer, explainRejection, ...files } };
      },
      refuse: (sender) => this.#evaluate(sender, server),
      isTrusted: () => (tls && server === undefined) || this.trusts(server),
    };
  }

  /** Reports once why TLS keeps this node from a peer. */
  dialFailed(address: string, error: KvError): void {
    const { directory, refusals } = this.#parts;
    if (error.reason !== 'tls-required') {
      const why = error.message.startsWith(address)
        ? error.message
        : `${address}: ${error.message}`;
      refusals.report(`cannot connect to a peer: ${why}`);
    } else if (directory.current() === undefined) {
      refusals.report(`the cluster requires TLS: install a certificate in ${directory.path}`);
    }
  }

  #evaluate(sender: Sender, certificate: VerifiedCertificate | undefined): KvError | undefined {
    const rules = this.#parts.rules();
    if (rules === undefined) return new KvError('KV_NOT_READY', 'the node is starting');
    return rules.refuse(sender, certificate);
  }

  #explainNotPeer({ cluster, kind, name }: Holder): string | undefined {
    if (cluster !== this.#parts.directory.current()?.own.cluster)
      return `the certificate is for another cluster, ${JSON.stringify(cluster)}`;
    if (kind === 'node' && isName(name)) return undefined;
    return `the certificate is for ${kind} ${JSON.stringify(name)}, which is not a node`;
  }
}
