import { KvError } from '../../core/errors.js';
import type { ClusterMetadata } from '../../core/metadata/cluster-metadata.js';
import type { CertificateFault } from '../../core/security/certificate-times.js';
import { refuseStage } from '../../core/security/open-ports.js';
import { stageOf, type SecurityStage } from '../../core/security/security-state.js';
import type { SecurityReport } from '../../core/security/security-views.js';
import type { EventSink } from '../../core/views/event-views.js';
import type { NodeEnv } from '../../env/env.js';
import type { NodeCertificate, NodeTls, PeerRules } from '../../env/tls.js';
import type { Transport } from '../../env/transport.js';
import { peerRules } from './peer-rules.js';
import { SwitchingLink } from './switching-link.js';

export interface PeerSecurityParts {
  readonly env: Pick<NodeEnv, 'clock' | 'transport' | 'tls'>;
  readonly events: EventSink;
  readonly metadata: () => ClusterMetadata | undefined;
  /** False for a node that has yet to create or join its cluster. */
  readonly isMember: boolean;
}

const MAX_LISTED = 32;

/** Makes a node's peer connections follow the stage and the revocations in the metadata log. */
export class PeerSecurity {
  /** The transport for all of the node's services. */
  readonly transport: Transport;
  readonly #parts: PeerSecurityParts;
  readonly #links = new Set<SwitchingLink>();
  /** The newest certificate that each peer has shown, which explains its absence once it is revoked. */
  readonly #seen = new Map<string, NodeCertificate>();
  readonly #rules: PeerRules;
  #isMember: boolean;

  constructor(parts: PeerSecurityParts) {
    const { tls, transport } = parts.env;
    this.#parts = parts;
    this.#rules = peerRules(parts.metadata, () => this.#stage());
    this.#isMember = parts.isMember;
    this.transport = tls === undefined ? transport : this.#createTransport(tls);
  }

  /**
   * Call when the node has entered its cluster, and after each later entry of the log. Returns why
   * the node must stop, if the stage would open a guarded listener.
   */
  followMetadata(): KvError | undefined {
    this.#isMember = true;
    const names = new Set(this.#seen.size === 0 ? [] : this.#memberNames());
    for (const name of this.#seen.keys()) if (!names.has(name)) this.#seen.delete(name);
    this.#follow();
    return refuseStage(this.#parts.env.tls?.guarded ?? [], stageOf(this.#parts.metadata()));
  }

  report(): SecurityReport | undefined {
    const { tls } = this.#parts.env;
    if (tls === undefined) return undefined;
    const revokedPeers = [...this.#seen.values()]
      .filter((one) => this.#isRevoked(one))
      .slice(0, MAX_LISTED)
      .map(({ name }) => name);
    return { stage: this.#stage(), certificateFault: this.#fault(), revokedPeers, ...tls.report() };
  }

  /**
   * Returns the fault of this node's certificate if it keeps the node from serving: when TLS is
   * required, or when it is optional and the node has peers.
   */
  blockingFault(): CertificateFault | undefined {
    const stage = this.#stage();
    const fault = this.#fault();
    if (fault === undefined || stage === 'off') return undefined;
    return stage === 'required' || this.#memberNames().length > 1 ? fault : undefined;
  }

  #fault(): CertificateFault | undefined {
    const own = this.#parts.env.tls?.own();
    return own && (this.#isRevoked(own) ? 'revoked' : own.fault);
  }

  /**
   * Whether a current member's certificate is revoked. Removing a node revokes its certificate too,
   * but that is reported as a removal.
   */
  #isRevoked(certificate: NodeCertificate): boolean {
    return !this.#rules.allows(certificate) && this.#memberNames().includes(certificate.name);
  }

  #memberNames(): readonly string[] {
    const members = this.#parts.metadata()?.members ?? [];
    return members.filter(({ state }) => state !== 'removed').map(({ name }) => name);
  }

  #stage(): SecurityStage {
    const { tls } = this.#parts.env;
    // A joining node replays the log from its start, so the stage in it may be long out of date.
    if (!this.#isMember && tls?.generation() !== 0) return 'required';
    // A guarded node stops at any other stage, and admits no plain peer meanwhile.
    if (tls !== undefined && tls.guarded.length > 0) return 'required';
    return stageOf(this.#parts.metadata());
  }

  #follow(): void {
    this.#parts.env.tls?.closeUntrusted();
    for (const link of this.#links) link.follow();
  }

  #createTransport(tls: NodeTls): Transport {
    const { clock, transport } = this.#parts.env;
    return {
      start: (handler, hello) => {
        this.#attach(tls);
        transport.start(handler, hello);
      },
      link: (address) => {
        const link = new SwitchingLink(address, {
          clock,
          tls,
          stage: () => this.#stage(),
          closed: (closed) => this.#links.delete(closed),
        });
        this.#links.add(link);
        return link;
      },
      close: () => {
        for (const link of this.#links) link.close();
        return transport.close();
      },
    };
  }

  #attach(tls: NodeTls): void {
    const { events, metadata } = this.#parts;
    const stored = this.#isMember ? metadata() : undefined;
    const refusal = stored && refuseStage(tls.guarded, stageOf(stored));
    if (refusal !== undefined) throw refusal;
    if (this.#stage() !== 'off' && tls.generation() === 0)
      throw new KvError(
        'KV_CONFIG_INVALID',
        `the cluster uses TLS, but ${tls.report().directory} holds no certificate: install one, or pass --tls-dir`,
        { hints: ['kv help cert node'] },
      );
    tls.attach({
      rules: {
        ...this.#rules,
        refuse: (sender, shown) => {
          if (
            shown !== undefined &&
            shown.issuedMs > (this.#seen.get(shown.name)?.issuedMs ?? -Infinity)
          )
            this.#seen.set(shown.name, shown);
          return this.#rules.refuse(sender, shown);
        },
      },
      emit: (event) => events.emit(event),
      filesRead: () => this.#follow(),
    });
  }
}
