import type { ClusterMetadata } from '../metadata/cluster-metadata.js';
import { rightsOf, type Proof, type Rights, type Subject, type VerifiedLogin } from './rights.js';
import type { RoutedCaller } from './routed-caller.js';
import type { Author } from './security-state.js';

/** Returns the node's current metadata, or undefined while the node is starting. */
export type MetadataSource = () => ClusterMetadata | undefined;

/**
 * Caches the latest rights of each proof that a router sent. The cache is outside `Caller`, because
 * each routed operation gets a new one.
 */
const ROUTED_RIGHTS = new WeakMap<Proof, readonly [ClusterMetadata | undefined, Rights]>();

/** The sender of a request. Its rights follow the metadata, however long a session holds it. */
export class Caller {
  /** Undefined for an anonymous client or a node. */
  readonly user: string | undefined;
  readonly address: string;
  /** The name in the certificate of the router that sent the request, if one did. */
  readonly router: string | undefined;
  /** Set only on a router that has a certificate: how its requests name this caller. */
  readonly routed: RoutedCaller | undefined;
  /** How the caller logged in to this node, or to the router. */
  readonly auth: 'none' | 'certificate' | 'password';
  readonly #proof: Proof;
  readonly #metadata: MetadataSource;
  #evaluatedAgainst: ClusterMetadata | undefined;
  #rights: Rights;

  constructor(proof: Proof, address: string, metadata: MetadataSource) {
    const own = proof.kind === 'routed' ? proof.client : proof;
    this.user = userOf(own);
    this.router = 'router' in proof ? proof.router?.name : undefined;
    this.address = address;
    this.auth = own.kind === 'certificate' || own.kind === 'password' ? own.kind : 'none';
    this.#proof = proof;
    this.#metadata = metadata;
    this.#evaluatedAgainst = metadata();
    this.#rights = evaluate(proof, this.#evaluatedAgainst);
  }

  /** Returns the current rights, which are computed once per epoch. */
  rights(): Rights {
    const metadata = this.#metadata();
    if (metadata !== this.#evaluatedAgainst) {
      this.#evaluatedAgainst = metadata;
      this.#rights = evaluate(this.#proof, metadata);
    }
    return this.#rights;
  }

  /** Returns the metadata that decides the caller's rights. */
  metadata(): ClusterMetadata | undefined {
    return this.#metadata();
  }

  /** Returns this caller with the rights of one epoch. */
  at(metadata: ClusterMetadata): Caller {
    return new Caller(this.#proof, this.address, () => metadata);
  }

  /** Describes the login for the target of a forwarded call. Undefined without a login here. */
  login(): VerifiedLogin | undefined {
    const proof = this.#proof.kind === 'routed' ? this.#proof.client : this.#proof;
    // The call was admitted at this epoch, even if the node has applied another since.
    const epoch = this.#evaluatedAgainst?.epoch ?? 0;
    if (proof.kind === 'password') return { epoch, salt: proof.salt };
    return proof.kind === 'certificate' ? { epoch, issuedMs: proof.subject.issuedMs } : undefined;
  }

  /** Returns the subject of the caller's certificate, if the caller is itself a router. */
  asRouter(): Subject | undefined {
    const proof = this.#proof;
    return proof.kind === 'certificate' && proof.subject.kind === 'router'
      ? proof.subject
      : undefined;
  }

  /** Whether the caller may do anything at all. */
  isAccepted(): boolean {
    return this.rights().everywhere !== 0;
  }
}

/** Names a caller in a log entry or a forwarded call. */
export function authorOf({ user, address }: Caller): Author {
  return { user, address };
}

function evaluate(proof: Proof, metadata: ClusterMetadata | undefined): Rights {
  if (proof.kind !== 'routed') return rightsOf(proof, metadata);
  const known = ROUTED_RIGHTS.get(proof);
  if (known !== undefined && known[0] === metadata) return known[1];
  const rights = rightsOf(proof, metadata);
  ROUTED_RIGHTS.set(proof, [metadata, rights]);
  return rights;
}

function userOf(proof: Exclude<Proof, { kind: 'routed' }>): string | undefined {
  if (proof.kind === 'none') return undefined;
  if (proof.kind !== 'certificate') return proof.user;
  return proof.subject.kind === 'user' ? proof.subject.name : undefined;
}
