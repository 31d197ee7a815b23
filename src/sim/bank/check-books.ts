/** The only account that may be overdrawn. All money comes from it, so the total is always 0. */
export const MERCHANT = 'merchant';
export const CUSTOMERS = Array.from({ length: 12 }, (_, i) => `customer-${i}`);
export const ACCOUNTS = [MERCHANT, ...CUSTOMERS];

/** A payment, and what its callers know of it. */
export interface Transfer {
  /** A counter to which this transfer alone adds 1. */
  readonly marker: string;
  readonly from: string;
  readonly to: string;
  readonly amount: number;
  /** The id that its callers give. Of the transfers that share one, at most one may apply. */
  readonly id?: string | undefined;
  /** Virtual times: of its first call, and of the first answer that it has applied. */
  readonly startMs: number;
  appliedMs?: number;
  /** The time in its version, if a caller has learnt that. */
  versionMs?: number | undefined;
  outcome: 'applied' | 'not_applied' | 'unknown';
}

/** Counters at one instant, by key. A missing one counts as 0. */
export type Counters = ReadonlyMap<string, number>;

/** The balances that one call has read. */
export interface Reading {
  readonly balances: Counters;
  readonly startMs: number;
  readonly endMs: number;
}

/** Returns what is wrong with the balances of all accounts. */
export function* auditProblems(balances: Counters): Generator<string> {
  const total = balances.values().reduce((sum, balance) => sum + balance, 0);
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
  for (const [id, times] of timesOfIds(transfers, final))
    if (times > 1) yield `the id ${id} has paid ${times} times`;
  for (const [account, sum] of expected) {
    const balance = final.get(account) ?? 0;
    if (balance !== sum) yield `${account} has ${balance}, but its transfers add up to ${sum}`;
  }
}

/** Returns the balances that no moment of their reading explains, such as stale ones. */
export function* readingProblems(
  readings: readonly Reading[],
  transfers: readonly Transfer[],
  final: Counters,
): Generator<string> {
  const applied = transfers.filter(({ marker }) => final.get(marker) === 1);
  for (const { balances, startMs, endMs } of readings)
    for (const [account, balance] of balances) {
      let certain = 0;
      const possible = new Set([0]);
      for (const { from, to, amount, appliedMs = Infinity, ...transfer } of applied) {
        if ((from !== account && to !== account) || transfer.startMs > endMs) continue;
        const change = to === account ? amount : -amount;
        if (appliedMs < startMs) certain += change;
        else for (const sum of Array.from(possible)) possible.add(sum + change);
      }
      if (!possible.has(balance - certain))
        yield `${account} had ${certain} at ${Math.floor(startMs)} ms, and no later transfers explain that it was read as ${balance}`;
    }
}

/** What a restore brings back. */
export interface Restored {
  readonly counters: Counters;
  /** Undefined if the restore does not list them. */
  readonly appliedIds?: ReadonlySet<string>;
}

/**
 * Returns where a restore lacks a transfer, or has one in part or without its id.
 * @param transfers with the outcomes that they had at the restored moment
 */
export function* restoreProblems(
  transfers: readonly Transfer[],
  { counters, appliedIds }: Restored,
): Generator<string> {
  yield* auditProblems(new Map(ACCOUNTS.map((one) => [one, counters.get(one) ?? 0])));
  yield* bookProblems(transfers, counters);
  if (appliedIds === undefined) return;
  for (const [id, times] of timesOfIds(transfers, counters))
    if (appliedIds.has(id) !== times > 0)
      yield `the id ${id} and its transfer do not come back together`;
}

function timesOfIds(transfers: readonly Transfer[], counters: Counters): Counters {
  const times = new Map<string, number>();
  for (const { id, marker } of transfers)
    if (id !== undefined) times.set(id, (times.get(id) ?? 0) + (counters.get(marker) ?? 0));
  return times;
}

const TIMES = { applied: [1], not_applied: [0], unknown: [0, 1] };
