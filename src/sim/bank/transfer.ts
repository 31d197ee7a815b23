import type { Version } from '../../core/version/version.js';

/** The only account that may be overdrawn. All money comes from it, so the total is always 0. */
export const MERCHANT = 'merchant';
/** The accounts that most payments use. */
export const SHOP = 'shop';
export const FEES = 'fees';
export const CUSTOMERS = Array.from({ length: 12 }, (_, i) => `customer-${i}`);
export const ACCOUNTS = [MERCHANT, SHOP, FEES, ...CUSTOMERS];
/** Payments test it, and it seldom changes. */
export const FLAG = 'flag';
export const OUTBOX = '{outbox}:job:';
/** The accounts that have holds, each with their prefix. One is busy, and one is quiet. */
export const HOLDS = [SHOP, 'guest'].map((tag) => [tag, `{${tag}}:hold:`] as const);

/** What must hold when a transfer applies. The key of `fewer` and `first` is a prefix. */
export type Test = { readonly key: string } & (
  | { readonly kind: 'covers'; readonly amount: number }
  | { readonly kind: 'value'; readonly value: string }
  | { readonly kind: 'absent' }
  | { readonly kind: 'fewer'; readonly than: number }
  | { readonly kind: 'first'; readonly first: string }
);

/** The key of an `append` is a prefix. */
export type Write = { readonly key: string } & (
  | { readonly kind: 'add'; readonly amount: number }
  | { readonly kind: 'put'; readonly value: string; readonly ttlMs?: number }
  | { readonly kind: 'append'; readonly value: string }
  | { readonly kind: 'delete' }
);

export interface Terms {
  readonly tests: readonly Test[];
  readonly writes: readonly Write[];
  /** The id that its callers give. Of the transfers that share one, at most one may apply. */
  readonly id?: string | undefined;
}

/** A transaction, and what its callers know of it. */
export interface Transfer extends Terms {
  /** A counter to which this transfer alone adds 1, so it shows whether and when that has applied. */
  readonly marker: string;
  /** Virtual times: of its first call, and of the first answer that it has applied. */
  readonly startMs: number;
  appliedMs?: number;
  /** The last transfer that its client had finished when it began. */
  after?: Transfer | undefined;
  outcome: 'applied' | 'not_applied' | 'unknown';
  version?: Version | undefined;
  /** The sums and appended keys that a caller has got, by the key of their write. */
  results?: ReadonlyMap<string, string>;
  /** The lowest node clock since the start, and the highest until the end. They bound expiry. */
  lowestWallMs: number;
  setBackMs?: number;
  highestWallMs?: number;
}

export function isRange({ kind }: Test): boolean {
  return kind === 'fewer' || kind === 'first';
}

export function dependsOn(test: Test, key: string): boolean {
  if (!isRange(test)) return key === test.key;
  return key.startsWith(test.key) && (test.kind !== 'first' || key <= test.first);
}

/** @param found the live keys that the test depends on, in ascending order, with their values */
export function passes(test: Test, found: ReadonlyMap<string, string>): boolean {
  switch (test.kind) {
    case 'covers':
      return Number(found.get(test.key)) >= test.amount;
    case 'value':
      return found.get(test.key) === test.value;
    case 'absent':
      return found.size === 0;
    case 'fewer':
      return found.size < test.than;
    case 'first':
      return found.keys().next().value === test.first;
  }
}
