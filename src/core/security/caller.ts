import type { ClusterMetadata } from '../metadata/cluster-metadata.js';
import { rightsOf, type Proof, type Rights, type VerifiedLogin } from './rights.js';
import type { Author } from './security-state.js';

/** Returns the node's current metadata, or undefined while the node is starting. */
export type MetadataSource = () => ClusterMetadata | undefined;

/** The sender of a request. Its rights follow the metadata, however long a session holds it. */
export class Caller {
  /** Undefined for an anonymous client or a node. */
  readonly user: string | undefined;
  readonly address: string;
  /** How the caller logged in to this node. */
  readonly auth: 'none' | 'certificate' | 'password';
  readonly #proof: Proof;
  readonly #metadata: MetadataSource;
  #evaluatedAgainst: ClusterMetadata | undefined;
  #rights: Rights;

  constructor(proof: Proof, address: string, metadata: MetadataSource) {
    this.user = userOf(proof);
    this.address = address;
    this.auth = proof.kind === 'certificate' || proof.kind === 'password' ? proof.kind : 'none';
    this.#proof = proof;
    this.#metadata = metadata;
    this.#evaluatedAgainst = metadata();
    this.#rights = rightsOf(proof, this.#evaluatedAgainst);
  }

  /** Returns the current rights, which are computed once per epoch. */
  rights(): Rights {
    const metadata = this.#metadata();
    if (metadata !== this.#evaluatedAgainst) {
      this.#evaluatedAgainst = metadata;
      this.#rights = rightsOf(this.#proof, metadata);
    }
    return this.#rights;
  }

  /** Returns this caller with the rights of one epoch. */
  at(metadata: ClusterMetadata): Caller {
    return new Caller(this.#proof, this.address, () => metadata);
  }

  /** Describes the login for the target of a forwarded call. Undefined without a login here. */
  login(): VerifiedLogin | undefined {
    const proof = this.#proof;
    // The call was admitted at this epoch, even if the node has applied another since.
    const epoch = this.#evaluatedAgainst?.epoch ?? 0;
    if (proof.kind === 'password') return { epoch, salt: proof.salt };
    return proof.kind === 'certificate' ? { epoch, issuedMs: proof.subject.issuedMs } : undefined;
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

function userOf(proof: Proof): string | undefined {
  if (proof.kind === 'none') return undefined;
  if (proof.kind !== 'certificate') return proof.user;
  return proof.subject.kind === 'user' ? proof.subject.name : undefined;
}
