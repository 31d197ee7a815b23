import type { Proof } from './rights.js';

/** The proofs that a router passes on. It refuses a failed login itself. */
export type RoutedProof = Extract<Proof, { readonly kind: 'none' | 'certificate' | 'password' }>;

/** The client for whom a router sends a request. The node derives the rights from the proof. */
export interface RoutedCaller {
  readonly proof: RoutedProof;
  /** The client's address, for the audit log. */
  readonly address: string;
  /** Equal for equal proofs. Only requests with equal keys may share a flight or a cached read. */
  readonly key: string;
}

/** Create one for each login, not for each request: its encoded form is kept with the object. */
export function routedCaller(proof: RoutedProof, address: string): RoutedCaller {
  return { proof, address, key: keyOf(proof) };
}

function keyOf(proof: RoutedProof): string {
  if (proof.kind === 'none') return proof.tls ? 'tls' : 'plain';
  if (proof.kind === 'password') return JSON.stringify([proof.user, proof.salt]);
  const { cluster, kind, name, issuedMs } = proof.subject;
  return JSON.stringify([cluster, kind, name, issuedMs]);
}
