/** The only account that may be overdrawn. All money comes from it, so the total is always 0. */
export const MERCHANT = 'merchant';

/** A payment, and what its callers know of it. */
export interface Transfer {
  /** A counter to which this transfer alone adds 1. */
  readonly marker: string;
  readonly from: string;
  readonly to: string;
  readonly amount: number;
  /** Whether its callers give the marker as an id. */
  readonly hasId?: boolean;
  outcome: 'applied' | 'not_applied' | 'unknown';
}

/** Counters at one instant, by key. A missing one counts as 0. */
export type Counters = ReadonlyMap<string, number>;

/** Returns what is wrong with the balances of all accounts. */
export function* auditProblems(balances: Counters): Generator<string> {
  const total = [...balances.values()].reduce((sum, balance) => sum + balance, 0);
  if (total !== 0) yield `the accounts add up to ${total}`;
  for (const [account, balance] of balances)
    if (balance < 0 && account !== MERCHANT) yield `${account} is overdrawn at ${balance}`;
}

/** Returns where the final accounts and markers differ from the transfers. */
export function* bookProblems(transfers: readonly Transfer[], final: Counters): Generator<string> {
  const expected = new Map<string, number>();
  for (const { marker, from, to, amount, outcome } of transfers) {
    const times = final.get(marker) ?? 0;
    if (!TIMES[outcome].includes(times))
      yield `the transfer ${marker} ended as ${outcome}, and was applied ${times} times`;
    expected.set(from, (expected.get(from) ?? 0) - times * amount);
    expected.set(to, (expected.get(to) ?? 0) + times * amount);
  }
  for (const [account, sum] of expected) {
    const balance = final.get(account) ?? 0;
    if (balance !== sum) yield `${account} has ${balance}, but its transfers add up to ${sum}`;
  }
}

/** What a restore brings back. */
export interface Restored {
  readonly counters: Counters;
  readonly appliedIds: ReadonlySet<string>;
}

interface Restore extends Restored {
  readonly accounts: readonly string[];
  /** The transfers that had ended as applied when the backup began. */
  readonly acknowledged: ReadonlySet<Transfer>;
}

/** Returns where a restore lacks a transfer, or has one in part or without its id. */
export function* restoreProblems(
  transfers: readonly Transfer[],
  { counters, appliedIds, accounts, acknowledged }: Restore,
): Generator<string> {
  yield* auditProblems(new Map(accounts.map((one) => [one, counters.get(one) ?? 0])));
  const known = transfers.map((one): Transfer => {
    const isLater = one.outcome === 'applied' && !acknowledged.has(one);
    return isLater ? { ...one, outcome: 'unknown' } : one;
  });
  yield* bookProblems(known, counters);
  for (const { marker, hasId = false } of transfers)
    if (hasId && appliedIds.has(marker) !== (counters.get(marker) === 1))
      yield `the transfer ${marker} and its id do not come back together`;
}

const TIMES = { applied: [1], not_applied: [0], unknown: [0, 1] };
