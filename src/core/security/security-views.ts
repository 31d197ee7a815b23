import type { Validity } from './certificate-times.js';
import type { SecurityStage } from './security-state.js';

/** A certificate authority that a node trusts. */
export interface AuthorityReport extends Validity {
  readonly name: string;
  /** SHA-256, as OpenSSL prints it. */
  readonly fingerprint: string;
  /** Stays the same when an authority is renewed with its key. */
  readonly keyId?: string | undefined;
  /** Inbound connections with a certificate from this authority. */
  readonly connections: number;
}

/** Client connections from one host that stage `required` would refuse. */
export interface AnonymousClient {
  readonly host: string;
  readonly tls: boolean;
  readonly connections: number;
}

/** The routers with one certificate that have just had their logins rechecked by a node. */
export interface RouterCertificate extends Validity {
  readonly name: string;
  /** The fingerprint of its authority. */
  readonly authority: string;
  readonly workers: number;
}

/** A node's certificates and inbound connections. */
export interface TlsReport {
  readonly directory: string;
  /** Undefined if the node has no certificate. `authority` is a fingerprint. */
  readonly certificate?: (Validity & { readonly authority: string }) | undefined;
  readonly authorities: readonly AuthorityReport[];
  /** Why the files in `directory` were not loaded; otherwise empty. */
  readonly loadError: string;
  /** The listeners that other machines can reach. */
  readonly exposed: readonly string[];
  /** Whether the node runs only at stage `required`: it listens beyond loopback without `--insecure`. */
  readonly isGuarded?: boolean | undefined;
  readonly clientConnections: number;
  readonly anonymousConnections: number;
  /** The hosts with the most anonymous connections. */
  readonly anonymousClients: readonly AnonymousClient[];
  /** Names of the peers that are connected without TLS. */
  readonly plainPeers: readonly string[];
  /** The anonymous clients of these routers count as the node's own. */
  readonly routers: readonly RouterCertificate[];
}

/** The security part of a node's report. */
export interface SecurityReport extends TlsReport {
  /** The stage that this node has applied. */
  readonly stage: string;
  /** A `CertificateFault` of its own certificate. Later releases may add faults. */
  readonly certificateFault?: string | undefined;
  /** The members whose newest certificate that this node has seen is revoked. */
  readonly revokedPeers: readonly string[];
}

/** A request to change the stage. */
export interface StageRequest {
  readonly stage: SecurityStage;
  /** Leaves nodes that are down out of the checks. */
  readonly skipDown: boolean;
  /** Runs the checks without changing anything. */
  readonly dryRun: boolean;
}

export interface StageChanged {
  readonly epoch: number;
  /** The nodes that were down and not checked. */
  readonly skipped: readonly string[];
}

/** A request to revoke the certificates of a node or router name. */
export interface RevokeRequest {
  readonly name: string;
  /** The caller's Unix time, which may be ahead of the cluster's. */
  readonly nowMs?: number | undefined;
}

/** The calls that change how a cluster uses TLS. */
export interface SecurityCalls {
  setStage(request: StageRequest, timeoutMs: number): Promise<StageChanged>;
  /** Refuses all certificates issued so far for a node name. */
  revokeNode(
    name: string,
    timeoutMs: number,
    nowMs?: RevokeRequest['nowMs'],
  ): Promise<{ readonly epoch: number }>;
  /** Refuses all certificates issued so far for a router name. */
  revokeRouter: SecurityCalls['revokeNode'];
}

/** The outcome of one node's test of its peer connections. */
export interface TlsCheck {
  /** One sentence for each peer that the node could not reach over TLS. */
  readonly failures: readonly string[];
  readonly plainPeers: readonly string[];
}
