import { expected, KvError } from '../../core/errors.js';
import type { ClientRequest } from '../../core/operations.js';
import { missingRole } from '../../core/security/authorize.js';
import { Caller } from '../../core/security/caller.js';
import type { LoginRequest } from '../../core/security/login-calls.js';
import {
  ADMIN_BITS,
  permits,
  uniformRights,
  type Rights,
  type RoutedProof,
} from '../../core/security/rights.js';
import { routedCaller, type RoutedCaller } from '../../core/security/routed-caller.js';
import { isAccepted, type ClientRights, type ProofRights } from './client-rights.js';

const EVERYTHING = uniformRights(ADMIN_BITS);

/**
 * A router's client. While its login is accepted, the router passes on whatever it asks for, so that
 * a node decides with the latest roles, and audits a refusal.
 */
export class RouterCaller extends Caller {
  override readonly routed: RoutedCaller | undefined;
  readonly #all: ClientRights;
  /** Undefined on a router without a certificate, whose clients are all anonymous. */
  readonly #reported: ProofRights | undefined;
  #isAuditing = false;

  constructor(
    { proof, address }: { readonly proof: RoutedProof; readonly address: string },
    all: ClientRights,
    reported: ProofRights | undefined,
  ) {
    super(proof, address, () => undefined);
    this.routed = reported && routedCaller(proof, address);
    this.#all = all;
    this.#reported = reported;
  }

  override rights(): Rights {
    const { refusal } = this.#all;
    if (refusal !== undefined) return uniformRights(0, notReady(refusal));
    const rights = this.#reported?.rights;
    return rights === undefined || isAccepted(rights)
      ? EVERYTHING
      : uniformRights(0, rights.refusal);
  }

  /** Returns the error that a node would give, by the rights that it last reported, and audits it. */
  refusalOf(action: 'read' | 'write', namespace: string): KvError | undefined {
    const { refusal } = this.rights();
    const rights = this.#reported?.rights ?? EVERYTHING;
    if (refusal !== undefined || permits(rights, action, namespace)) return refusal;
    void this.#audit({ namespace, isWrite: action === 'write' });
    return missingRole(this, action, namespace);
  }

  mayRead(namespace: string | undefined): boolean {
    const rights = this.#reported?.rights ?? EVERYTHING;
    return this.rights().refusal === undefined && permits(rights, 'read', namespace);
  }

  /** Whether the router may answer a read itself. */
  mayUseCache(namespace: string): boolean {
    const reported = this.#reported;
    if (reported === undefined) return true;
    return permits(reported.rights, 'read', namespace) && this.#all.isCurrent(reported);
  }

  /** One at a time for each login: the audit log would only count the repeats. */
  async #audit(refused: LoginRequest['refused']): Promise<void> {
    if (this.routed === undefined || this.#isAuditing) return;
    const { address, key: proof } = this.routed;
    this.#isAuditing = true;
    // The client is refused either way. A router that reaches no node says so itself.
    await this.#all
      .check({ address, proof, user: '', password: '', refused }, address)
      .catch(expected);
    this.#isAuditing = false;
  }
}

/** Adds the caller to a request, and sends it past the cache unless the caller may certainly read. */
export function routedRequest(caller: Caller, request: ClientRequest): ClientRequest {
  const { routed } = caller;
  const acceptsCopy = 'maxStaleMs' in request && request.maxStaleMs !== undefined;
  if (acceptsCopy && !(caller instanceof RouterCaller && caller.mayUseCache(request.namespace)))
    return { ...request, caller: routed, maxStaleMs: 0 };
  return routed === undefined ? request : { ...request, caller: routed };
}

/** A client can use another router, so the router's own problem is no refusal of the client. */
export function notReady({ message }: KvError): KvError {
  return new KvError('KV_NOT_READY', `the router is not ready: ${message}`);
}
