import { KvError } from '../../core/errors.js';
import type { ClusterMetadata } from '../../core/metadata/cluster-metadata.js';
import { refuseRetired } from '../../core/metadata/member-changes.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { isRevoked } from '../../core/security/certificate-times.js';
import { certsSinceOf, type SecurityStage } from '../../core/security/security-state.js';
import { tlsRequired } from '../../core/security/tls-required.js';
import type { PeerRules } from '../../env/tls.js';

const HINTS = ['kv help cert node'];

/** Decides which peers to accept, from the stage and the revocations in the metadata log. */
export function peerRules(
  metadata: () => ClusterMetadata | undefined,
  stage: () => SecurityStage,
): PeerRules {
  const allows: PeerRules['allows'] = (certificate) => {
    if (certificate === undefined) return stage() !== 'required';
    const state = metadata();
    if (state === undefined) return true;
    return !isRevoked(certificate.issuedMs, certsSinceOf(state, 'node', certificate.name));
  };
  return {
    allows,
    cluster: () => metadata()?.clusterName,
    refuse: (sender, certificate) => {
      const state = metadata();
      const member = state && memberOf(state, sender.nodeId);
      if (certificate === undefined) {
        // At `optional` the members dial with TLS, so they could never reach a new node without TLS.
        const isAccepted = stage() === 'off' || (allows(undefined) && member !== undefined);
        return isAccepted ? undefined : tlsRequired(HINTS);
      }
      const { name } = certificate;
      if (sender.name !== name || (member?.formerName ?? member?.name ?? name) !== name)
        return new KvError(
          'KV_FORBIDDEN',
          `the certificate of ${name} was presented for another node`,
          { reason: 'wrong-name', hints: HINTS },
        );
      if (allows(certificate)) return undefined;
      // A removed node stops only when it gets this code.
      return (state && refuseRetired(state, member)) ?? revoked(name);
    },
  };
}

/** Builds the refusal of a node whose certificate was revoked. */
export function revoked(name: string): KvError {
  const message = `the certificate of ${name} was revoked: issue and install a new one`;
  return new KvError('KV_FORBIDDEN', message, { reason: 'revoked', subject: name, hints: HINTS });
}
