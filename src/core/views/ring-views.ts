import type { ModeView } from './namespace-views.js';
import type { RequestError, ShownState } from './node-views.js';

export interface RangeView {
  readonly start: number;
  /** Exclusive; less than or equal to `start` when the range wraps. */
  readonly end: number;
  /** Names, in preference order. */
  readonly replicas: readonly string[];
}

export interface RingNodeView {
  readonly name: string;
  readonly state: ShownState;
  readonly rack: string;
  readonly dc: string;
  readonly vnodes: number;
  readonly primary: number;
  readonly holds: number;
  /** The node's primary share of each 1/40 of the token space. */
  readonly strip: readonly number[];
}

export interface BalanceView {
  readonly dc: string;
  /** Undefined for the whole data centre. */
  readonly rack?: string | undefined;
  /** Largest replicated share divided by the mean. */
  readonly maxOverMean: number;
}

export interface RingView {
  readonly viewedFrom: string;
  readonly cluster: string;
  readonly hash: string;
  readonly epoch: number;
  readonly agreed: number;
  readonly asked: number;
  readonly replicationFactor: number;
  readonly nodes: readonly RingNodeView[];
  readonly balance: readonly BalanceView[];
  readonly replicaSets: {
    readonly distinct: number;
    readonly spanningRacks: number;
    readonly spanningHosts: number;
    readonly total: number;
  };
  /** Every range, if requested; otherwise empty. */
  readonly ranges: readonly RangeView[];
}

export interface OwnerView {
  readonly node: string;
  readonly rack: string;
  readonly role: 'primary' | 'replica';
  readonly state: ShownState;
  readonly forMs: number;
  /** `unknown` if the owner did not respond. */
  readonly copy: 'present' | 'tombstone' | 'missing' | 'corrupt' | 'unknown';
  readonly sizeBytes?: number | undefined;
  readonly version?: string | undefined;
  /** The time, in ms since 1970, from which the record counts as deleted. */
  readonly expiresAtMs?: number | undefined;
  /** `siblings` only: equal on owners with the same set. `expiresAtMs` is then the first expiry. */
  readonly setChecksum?: number | undefined;
  readonly error?: RequestError | undefined;
}

/**
 * Returns the state of an owner's record at a given time, distinguishing expired from present and
 * deleted.
 */
export function heldCopy(
  { copy, expiresAtMs, setChecksum }: OwnerView,
  atMs: number,
): OwnerView['copy'] | 'expired' {
  // Other siblings may outlive the first expiry.
  if (setChecksum !== undefined) return copy;
  return copy === 'present' && expiresAtMs !== undefined && expiresAtMs <= atMs ? 'expired' : copy;
}

/** Options for looking up a key's owners. */
export interface OwnersQuery {
  /** Uses only the ring, without querying the replicas. */
  readonly offline: boolean;
  /** The namespace of the key; `default` when left out. */
  readonly namespace?: string | undefined;
}

export interface OwnersView extends ModeView {
  readonly viewedFrom: string;
  /** The responding node's time, in ms since 1970. */
  readonly atMs: number;
  readonly namespace: string;
  readonly key: Uint8Array;
  readonly token: number;
  readonly range: { readonly start: number; readonly end: number };
  /**
   * Owners required and available. With per-data-centre quorums, these describe the worst data
   * centre.
   */
  readonly quorum: number;
  readonly alive: number;
  readonly replicas: readonly OwnerView[];
}
