import { asKvError, badUsage } from '../../core/errors.js';
import { authorize } from '../../core/security/authorize.js';
import { Caller, type MetadataSource } from '../../core/security/caller.js';
import type { Proof } from '../../core/security/rights.js';
import { parseProof, type ClaimedCaller } from '../../core/security/routed-caller.js';

/** An IPv6 address with a zone and a port is shorter. */
const ADDRESS_LENGTH_MAX = 80;
/** There is one proof for each password or certificate in use. */
const PROOFS_MAX = 4096;

/** Turns the proofs that a router sends into callers. It parses each once. */
export class RoutedCallers {
  readonly #sender: Caller;
  readonly #metadata: MetadataSource;
  readonly #proofs = new Map<string, Proof>();

  /** `sender` is the caller of the connection, who may be anyone. */
  constructor(sender: Caller, metadata: MetadataSource) {
    this.#sender = sender;
    this.#metadata = metadata;
  }

  /** Returns a caller without rights if the sender is not a router, or the claim is malformed. */
  callerOf({ key, address }: ClaimedCaller): Caller {
    const proof = this.#proofs.get(key) ?? this.#parse(key);
    if (proof.kind !== 'routed') return this.#refused(proof);
    if (address.length <= ADDRESS_LENGTH_MAX) return new Caller(proof, address, this.#metadata);
    const error = badUsage("the address of a router's client is too long");
    return this.#refused({ kind: 'failed', error });
  }

  #parse(key: string): Proof {
    const { user } = this.#sender;
    const router = this.#sender.asRouter();
    const refusal = authorize(this.#sender, 'route');
    if (router === undefined || refusal !== undefined)
      return { kind: 'failed', user, error: asKvError(refusal) };
    try {
      const proof = { kind: 'routed', router, client: parseProof(key) } as const;
      if (this.#proofs.size >= PROOFS_MAX) this.#proofs.clear();
      this.#proofs.set(key, proof);
      return proof;
    } catch (error) {
      return { kind: 'failed', error: asKvError(error) };
    }
  }

  #refused(proof: Proof): Caller {
    return new Caller(proof, this.#sender.address, this.#metadata);
  }
}
