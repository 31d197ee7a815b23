import { randomInt, randomUUID } from 'node:crypto';
import type { KvClient } from '../../../src/client/client.js';
import type { TransactionInput } from '../../../src/client/input/transaction-input.js';
import type { RealCluster } from '../../support/real-cluster.js';
import { figuresOf, inTurns, ratioOf, type Case } from '../serial/comparison.js';

const ACCOUNTS = Array.from({ length: 10_000 }, (_, n) => `{account-${n}}`);
const IN_FLIGHT = 64;
const RIVALS = [1, 30, 300];

/** Payers are even and payees odd, so that no call names a key twice. */
const anyAccount = (half: 0 | 1): string => ACCOUNTS[2 * randomInt(ACCOUNTS.length / 2) + half]!;
const add = (key: string, amount: number) => ({ kind: 'add', key, amount }) as const;

/** Measures the payments of a real ledger, and `transaction()` on two hot keys. */
export class Shapes {
  readonly #client: KvClient;
  readonly #pids: readonly number[];

  static async open(cluster: RealCluster): Promise<Shapes> {
    const client = await cluster.serialClient('ledger');
    await client.putMany([...ACCOUNTS, 'fees', 'merchant', 'open'].map((key) => [key, '1000000']));
    return new Shapes(client, cluster.pids);
  }

  private constructor(client: KvClient, pids: readonly number[]) {
    this.#client = client;
    this.#pids = pids;
  }

  /** Each rate is compared with that of payments with only a fee account. */
  async payments(durationMs: number): Promise<object[]> {
    const conditions = [{ kind: 'present', key: 'open' }] as const;
    const calls = {
      'a fee': () => this.#pay(anyAccount(0), anyAccount(1)),
      'a fee, one merchant': () => this.#pay(anyAccount(0), 'merchant'),
      'a fee, a tested flag': () => this.#pay(anyAccount(0), anyAccount(1), { conditions }),
      'a fee, one merchant, an id, a statement, an outbox': () => this.#order(anyAccount(0)),
    };
    const cases = Object.values(calls).map((operate) => ({ pids: this.#pids, operate }));
    const rounds = await inTurns(cases, { inFlight: IN_FLIGHT, durationMs });
    return Object.keys(calls).map((name, at) => ({
      with: name,
      ...figuresOf(rounds[at]!),
      rateOverFee: ratioOf('perSecond', rounds[at], rounds[0]),
    }));
  }

  /** Each rate is compared with that of one caller. */
  async hotKeys(durationMs: number): Promise<object[]> {
    const operate = () =>
      this.#client.transaction(async (t) => {
        const [fees, merchant] = await Promise.all([t.get('fees'), t.get('merchant')]);
        t.put('fees', String(Number(fees.text()) - 1));
        t.put('merchant', String(Number(merchant.text()) + 1));
      });
    const cases = RIVALS.map((inFlight): Case => ({ pids: this.#pids, operate, inFlight }));
    // A turn ends with its last call, and a short one would mostly measure that wait.
    const rounds = await inTurns(cases, { inFlight: 1, durationMs, turnMs: durationMs });
    return rounds.map((round, at) => ({
      callers: RIVALS[at],
      ...figuresOf(round),
      rateOverOne: ratioOf('perSecond', round, rounds[0]),
    }));
  }

  close(): PromiseLike<void> {
    return this.#client.close();
  }

  #order(from: string): Promise<unknown> {
    const id = randomUUID();
    const writes = [`${from}:statement:`, '{outbox}:'].map(
      (key) => ({ kind: 'append', key, value: id }) as const,
    );
    return this.#pay(from, 'merchant', { writes, id });
  }

  #pay(from: string, to: string, more: TransactionInput & { id?: string } = {}): Promise<unknown> {
    const { conditions = [], writes = [], id } = more;
    return this.#client.transact(
      {
        conditions: [{ kind: 'number', key: from, comparison: '>=', operand: 2 }, ...conditions],
        writes: [add(from, -2), add(to, 1), add('fees', 1), ...writes],
      },
      { id },
    );
  }
}
