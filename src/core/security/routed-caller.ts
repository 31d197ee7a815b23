import { badUsage, type KvError } from '../errors.js';
import type { RoutedProof } from './rights.js';
import { isHolderKind } from './security-state.js';

/** The client for whom a router sends a request. The node derives the rights from the proof. */
export interface RoutedCaller {
  readonly proof: RoutedProof;
  /** The client's address, for the audit log. */
  readonly address: string;
  /**
   * The proof as text, which is also its form on the wire. Only requests with equal keys may share a
   * flight or a cached read.
   */
  readonly key: string;
}

/** A routed caller as a node receives it. */
export type ClaimedCaller = Pick<RoutedCaller, 'address' | 'key'>;

/** Builds a routed caller. It encodes the proof, so create one for each login, not each request. */
export function routedCaller(proof: RoutedProof, address: string): RoutedCaller {
  return { proof, address, key: proofText(proof) };
}

export function proofText(proof: RoutedProof): string {
  if (proof.kind === 'none') return proof.tls ? 'tls' : 'plain';
  if (proof.kind === 'password') return JSON.stringify([proof.user, proof.salt]);
  const { cluster, kind, name, issuedMs } = proof.subject;
  return JSON.stringify([cluster, kind, name, issuedMs]);
}

/** The longest proof that a node parses: far more than the names in a certificate take. */
const PROOF_LENGTH_MAX = 1024;

/** Reads the result of `proofText`. @throws KvError KV_USAGE */
export function parseProof(text: string): RoutedProof {
  if (text === 'tls' || text === 'plain') return { kind: 'none', tls: text === 'tls' };
  const fields = text.length <= PROOF_LENGTH_MAX ? listIn(text) : [];
  const [first, second, name, issuedMs] = fields;
  if (typeof first !== 'string' || typeof second !== 'string') throw malformed();
  if (fields.length === 2) return { kind: 'password', user: first, salt: second };
  const isTime = typeof issuedMs === 'number' && Number.isSafeInteger(issuedMs);
  if (fields.length !== 4 || !isHolderKind(second) || typeof name !== 'string' || !isTime)
    throw malformed();
  return { kind: 'certificate', subject: { cluster: first, kind: second, name, issuedMs } };
}

function listIn(text: string): readonly unknown[] {
  try {
    const parsed: unknown = JSON.parse(text);
    return Array.isArray(parsed) ? parsed : [];
  } catch (cause) {
    throw malformed(cause);
  }
}

function malformed(cause?: unknown): KvError {
  return badUsage("the proof of a router's client is malformed", { cause });
}
