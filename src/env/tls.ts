import type { KvError } from '../core/errors.js';
import type { Hello } from '../core/messages.js';
import type { CertificateFault } from '../core/security/certificate-times.js';
import type { TlsReport } from '../core/security/security-views.js';
import type { EventView } from '../core/views/event-views.js';
import type { PeerAddress, PeerLink } from './transport.js';

/** A verified certificate of a node of this cluster. */
export interface NodeCertificate {
  readonly name: string;
  /** When its validity would start if kv had issued it. */
  readonly issuedMs: number;
}

/** The node's decisions about peers. A plain connection has no certificate. */
export interface PeerRules {
  /** The cluster's name, once the node belongs to one. */
  cluster(): string | undefined;
  /** Whether a connection may carry requests now. */
  allows(certificate: NodeCertificate | undefined): boolean;
  /** Checks the sender of a hello. Runs before `PeerHandler.admit`, which records the hello. */
  refuse(
    sender: Pick<Hello, 'nodeId' | 'name'>,
    certificate: NodeCertificate | undefined,
  ): KvError | undefined;
}

/** The node, as its TLS layer sees it. */
export interface TlsOwner {
  readonly rules: PeerRules;
  emit(event: Pick<EventView, 'kind' | 'severity' | 'message'>): void;
  /** Called each time the certificate files have been read. */
  filesRead(): void;
}

/** A link that can be prepared before it takes over, and drained afterwards. */
export interface ReplaceableLink extends PeerLink {
  connect(): void;
  /** Whether any request awaits its reply. */
  isBusy(): boolean;
  /** False once a connection that the link has made would no longer be accepted. */
  isTrusted(): boolean;
}

export interface LinkOptions {
  readonly tls: boolean;
  /** Called when the peer refuses the link because it is plain. */
  readonly onTlsRequired?: () => void;
}

/** A node's certificates, and the connections that depend on them. */
export interface NodeTls {
  /** The addresses of the listeners that must never serve a caller without a login. */
  readonly guarded: readonly string[];
  /**
   * Call before `Transport.start`.
   * @throws KvError KV_CONFIG_INVALID if the certificate is for another cluster
   */
  attach(owner: TlsOwner): void;
  /** Counts the sets of certificate files loaded so far; 0 means that there is no certificate. */
  generation(): number;
  /** The loaded certificate, and why its dates make it invalid now. */
  own(): (NodeCertificate & { readonly fault?: CertificateFault | undefined }) | undefined;
  /** Reads the certificate files now. */
  reload(): void;
  /** Like `Transport.link`. TLS needs a certificate. */
  link(address: PeerAddress, options: LinkOptions): ReplaceableLink;
  /** Closes the inbound connections that would no longer be accepted. */
  closeUntrusted(): void;
  report(): TlsReport;
}
