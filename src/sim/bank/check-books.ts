import { ACCOUNTS, MERCHANT, type Transfer } from './transfer.js';

/** Counters at one instant, by key. A missing one counts as 0. */
export type Counters = ReadonlyMap<string, number>;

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
  for (const { marker, writes, outcome } of transfers) {
    const times = final.get(marker) ?? 0;
    if (!TIMES[outcome].includes(times))
      yield `the transfer ${marker} ended as ${outcome}, and was applied ${times} times`;
    for (const write of writes)
      if (write.kind === 'add')
        expected.set(write.key, (expected.get(write.key) ?? 0) + times * write.amount);
  }
  for (const [id, times] of timesOfIds(transfers, final))
    if (times > 1) yield `the id ${id} has paid ${times} times`;
  for (const [account, sum] of expected) {
    const balance = final.get(account) ?? 0;
    if (balance !== sum) yield `${account} has ${balance}, but its transfers add up to ${sum}`;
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
