import type { SecurityReport } from '../../core/security/security-views.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';

// In a large cluster, a TLS handshake between every two nodes would take more than a million
// connections. Each node dials a few others instead, and trust is checked from their reports.

const DIALS = 16;

/** Returns the nodes that the one at `at` dials. Every node is dialled by equally many. */
export function dialTargets<Node>(nodes: readonly Node[], at: number): readonly Node[] {
  if (nodes.length <= VIEW_LIMITS.completeMembers) return nodes;
  // Spread over the list, because neighbours often share a host or rack.
  const stride = Math.floor((nodes.length - 1) / DIALS);
  return Array.from({ length: DIALS }, (_, i) => nodes[(at + (i + 1) * stride) % nodes.length]!);
}

/** The certificates of one node. */
export type NodeTrust = Pick<SecurityReport, 'certificate' | 'authorities'> & {
  readonly node: string;
};

/** Finds the nodes that do not trust the authority of another node's certificate. */
export function missingTrust(nodes: readonly NodeTrust[]): { node: string; detail: string }[] {
  const holders = new Map(
    nodes.flatMap(({ node, certificate }) => (certificate ? [[certificate.authority, node]] : [])),
  );
  const keyIds = new Map(
    nodes.flatMap(({ authorities }) => authorities.map((one) => [one.fingerprint, one.keyId])),
  );
  const keyOf = (fingerprint: string): string => keyIds.get(fingerprint) ?? fingerprint;
  return nodes.flatMap(({ node, authorities }) =>
    [...holders]
      .filter(
        ([issuer]) => !authorities.some(({ fingerprint }) => keyOf(fingerprint) === keyOf(issuer)),
      )
      .map(([, holder]) => ({
        node,
        detail: `does not trust the authority of ${holder}'s certificate: add it to ca.crt`,
      })),
  );
}
