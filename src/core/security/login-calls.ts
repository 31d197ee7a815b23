import type { Rights } from './rights.js';
import type { AnonymousClient } from './security-views.js';

/** The most proofs in one recheck. */
export const RECHECK_PROOFS_MAX = 64;

/** A client's login at a router: the text of a proof, or else a user name and a password. */
export interface LoginRequest {
  readonly address: string;
  readonly proof: string;
  readonly user: string;
  readonly password: string;
  /** An operation that the router has refused itself, for the audit log. */
  readonly refused?: { readonly namespace: string; readonly isWrite: boolean } | undefined;
}

interface CheckedLogin {
  readonly epoch: number;
  /** Empty if the password was not accepted. */
  readonly proof: string;
  readonly rights: Rights;
}

interface RecheckRequest {
  readonly proofs: readonly string[];
  readonly anonymousClients: readonly AnonymousClient[];
}

export interface RecheckedLogins {
  readonly epoch: number;
  readonly stage: string;
  /** Whether the audit log records data operations. */
  readonly auditsData: boolean;
  /** In the order of the proofs. */
  readonly rights: readonly Rights[];
}

/** How a router has its clients' logins checked. A call fails only if the router is refused. */
export interface LoginCalls {
  check(request: LoginRequest, timeoutMs: number): Promise<CheckedLogin>;
  recheck(request: RecheckRequest, timeoutMs: number): Promise<RecheckedLogins>;
}
