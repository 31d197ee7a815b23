import type { KvClient } from '../../../src/client/client.js';
import type { TransactionInput } from '../../../src/client/input/transaction-input.js';
import { expected, KvError } from '../../../src/core/errors.js';
import { SERIAL_LIMITS } from '../../../src/node/serial/serial-limits.js';
import { NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { add, transact, transactionCluster } from './transaction-cluster.js';

export const WHERE = { namespace: NAMESPACE };
export const NODES = ['n1', 'n2', 'n3', 'n4', 'n5'];

export const plus = (key: string, amount: number) => ({ kind: 'add', key, amount }) as const;

/** Five nodes with a fee account, a merchant and a flag, and two clients that pay. */
export async function marketplace(prepare?: Parameters<typeof transactionCluster>[0]) {
  const stage = await transactionCluster(prepare, {}, NODES.length);
  const { cluster } = stage;
  const clients = ['c1', 'c2'].map((name) => cluster.client(name).client);
  const kv = clients[0]!;
  await cluster.run(
    Promise.all(['fees', 'merchant', 'open'].map((key) => kv.put(key, '0', WHERE))),
  );
  let payers = 0;
  /** Pays 1 to the merchant and 1 in fees, from an account that nobody else uses. */
  const pay = (client: KvClient, more: TransactionInput = {}, id?: string) => {
    const writes = [plus(`payer-${payers++}`, -2), plus('merchant', 1), plus('fees', 1)];
    const all = { ...more, writes: [...writes, ...(more.writes ?? [])] };
    return client.transact(all, { id, ...WHERE });
  };
  /** Makes `total` calls, `callers` at a time. */
  const rush = async <T>(
    callers: number,
    total: number,
    call: (client: KvClient, nth: number) => Promise<T>,
  ) => {
    const startMs = cluster.scheduler.nowMs();
    const results: T[] = [];
    const errors: KvError[] = [];
    let begun = 0;
    const work = async (_: unknown, caller: number): Promise<void> => {
      while (begun < total) {
        const end = await call(clients[caller % clients.length]!, begun++).catch(expected);
        if (end instanceof KvError) errors.push(end);
        else results.push(end);
      }
    };
    await Promise.all(Array.from({ length: callers }, work));
    const perSecond = (1_000 * results.length) / (cluster.scheduler.nowMs() - startMs);
    return { results, errors, perSecond };
  };
  /** Makes every coordinator know that the merchant and the fees are busy. */
  const warmUp = async (): Promise<void> => {
    const nothing = transact([add('merchant', 0), add('fees', 0)]);
    for (const node of NODES)
      for (let i = 0; i < SERIAL_LIMITS.uses.busy; i++) await stage.call(nothing, node);
    await stage.wait(200);
  };
  return {
    ...stage,
    kv,
    pay,
    rush,
    warmUp,
    numberOf: async (key: string) => Number((await cluster.run(kv.get(key, WHERE))).text()),
    total: (metric: string, labels?: Record<string, string>): number =>
      NODES.reduce((sum, name) => sum + cluster.at(name).metrics.value(metric, labels), 0),
  };
}

/** Moves 1 from the fees to the merchant, in a function that reads both. */
export function move(client: KvClient, options: { readonly timeoutMs?: number } = {}) {
  return client.transaction(
    async (t) => {
      const [fees, merchant] = await Promise.all([t.get('fees'), t.get('merchant')]);
      t.put('fees', String(Number(fees.text()) - 1));
      t.put('merchant', String(Number(merchant.text()) + 1));
    },
    { ...options, ...WHERE },
  );
}
