import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import {
  CERTIFICATE_FAULTS,
  type CertificateFault,
} from '../../core/security/certificate-times.js';
import { faultOf, remedyText } from '../../core/views/link-failures.js';
import type { NodeTls } from '../../env/tls.js';
import type { LivenessService } from '../services.js';

export interface ShutOutParts {
  readonly tls: Pick<NodeTls, 'generation'> | undefined;
  /**
   * The fault that the node finds in its own certificate. It takes precedence, because link
   * failures prove nothing if the peers' certificates have failed too.
   */
  readonly fault: () => CertificateFault | undefined;
  readonly liveness: Pick<LivenessService, 'stateOf' | 'linkFailure'>;
}

const ENDS = { from: 'this node', to: 'its peers' };

/** Detects that the peers refuse this node because of its own certificate. */
export class ShutOut {
  readonly #parts: ShutOutParts;
  /**
   * A revocation that a peer reported, and the generation of the certificate files that it
   * concerns. It holds even while that peer is away, until the files change or a link works.
   */
  #revoked: { readonly generation: number; readonly reason: string } | undefined;

  constructor(parts: ShutOutParts) {
    this.#parts = parts;
  }

  /** Whether the last `reason` was a revocation. */
  isRevoked(): boolean {
    return this.#revoked !== undefined || this.#parts.fault() === 'revoked';
  }

  /**
   * Returns why the node is shut out, if it is. One peer proves a revocation, because it has
   * applied the entry. Any other cause counts only while no link works.
   */
  reason(peers: readonly NodeId[]): string | undefined {
    const { tls, liveness } = this.#parts;
    if (tls === undefined) return undefined;
    const fault = this.#parts.fault();
    if (fault !== undefined) return `the certificate of this node ${CERTIFICATE_FAULTS[fault]}`;
    const generation = tls.generation();
    const failures = peers.map((nodeId) => liveness.linkFailure(nodeId));
    const revoked = failures.find((failure) => failure?.cause === 'own-revoked');
    const isLinked = peers.some(
      (nodeId, at) => failures[at] === undefined && liveness.stateOf(nodeId) === 'up',
    );
    if (revoked !== undefined) this.#revoked = { generation, reason: remedyText(revoked, ENDS) };
    else if (isLinked || this.#revoked?.generation !== generation) this.#revoked = undefined;
    if (this.#revoked !== undefined || isLinked) return this.#revoked?.reason;
    const own = failures.find(
      (failure) => failure?.isLasting === true && faultOf(failure) === 'own',
    );
    return own && remedyText(own, ENDS);
  }
}
