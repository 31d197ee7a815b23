import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import { KvError } from '../../../src/core/errors.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { WarmStage } from '../../support/processes/warm-stage.js';

interface Transfer {
  readonly id: string;
}

/** What these tests use of `examples/bank/bank.mjs`. */
interface Bank {
  open(name: string): Promise<void>;
  pay(order: object): Promise<boolean>;
  hold(order: object): Promise<boolean>;
  capture(id: string): Promise<boolean>;
  undo(id: string): Promise<boolean>;
  batch(name: string): Promise<string[]>;
  statement(name: string): Promise<{ balance: bigint; held: bigint }>;
  deliver(handle: (transfer: Transfer) => unknown): Promise<number>;
  audit(): Promise<string[]>;
}

const BUYERS = Array.from({ length: 10 }, (_, n) => `buyer-${n}`);
const ROUNDS = 4;
const pathOf = (file: string): string =>
  fileURLToPath(new URL(`../../../examples/bank/${file}`, import.meta.url));

const stage = new WarmStage();
let cluster: RealCluster;
let clients: KvClient[] = [];

beforeAll(async () => {
  cluster = await RealCluster.start(stage, 3);
  for (const name of ['market', 'market-test']) {
    const line = `namespace create ${name} --mode serial -e ${cluster.endpoints()}`;
    expect(await stage.command(line.split(' '))).toMatchObject({ code: 0 });
  }
  clients = [1, 2].map(() => cluster.client(undefined, { namespace: 'market' }));
});

afterAll(async () => {
  await stage.clear();
  for (const client of clients) await client.close();
});

/** Repeats a call after every `KvError`, as the example tells its callers to. */
async function surely<T>(call: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++)
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof KvError) || attempt === 10) throw error;
    }
}

it('passes its own tests', async () => {
  const program = stage.run(
    [process.execPath, '--test', '--test-reporter=tap', pathOf('bank.test.mjs')],
    { env: { KV_ENDPOINTS: cluster.endpoints() } },
  );
  expect((await program.ended).code, program.stdout).toBe(0);
  expect(program.stdout).toContain('# pass 9\n');
});

it('stays exact while a crowd sends everything twice, and a node is killed', async () => {
  const example = (await import(pathOf('bank.mjs'))) as { Bank: new (kv: KvClient) => Bank };
  const banks = clients.map((client) => new example.Bank(client));
  const bank = banks[0]!;
  const twice = (call: (one: Bank) => Promise<unknown>) =>
    Promise.all(banks.map((one) => surely(() => call(one))));
  const made = new Set<string>();
  let killed: Promise<void> | undefined;

  async function shop(from: string): Promise<void> {
    await twice((one) => one.open(from));
    await twice((one) => one.pay({ id: from, from: 'cash', to: from, amount: 100 * ROUNDS }));
    made.add(from);
    for (let round = 0; round < ROUNDS; round++) {
      const order = { id: `${from}-${round}`, from, to: 'shop', amount: 100, fee: 3 };
      if (round === 0) await twice((one) => one.pay({ ...order, batch: 'wrong' }));
      else if (round % 2 === 0) await twice((one) => one.pay(order));
      else {
        await twice((one) => one.hold({ ...order, ttlMs: 3_600_000 }));
        await twice((one) => one.capture(order.id));
      }
      made.add(order.id);
      if (made.size > 2 * BUYERS.length) killed ??= cluster.node('n2').process.kill();
    }
  }

  async function undo(): Promise<void> {
    for (const id of await surely(() => bank.batch('wrong'))) {
      await twice((one) => one.undo(id));
      made.add(`undo:${id}`);
    }
  }

  const delivered = new Set<string>();
  const deliver = () => surely(() => bank.deliver(({ id }) => delivered.add(id)));
  const audit = async () => expect(await surely(() => bank.audit())).toEqual([]);
  const crowd = new AbortController();
  async function meanwhile(work: () => Promise<unknown>): Promise<void> {
    while (!crowd.signal.aborted) await work();
  }

  await surely(() => bank.open('shop'));
  const sales = Promise.all(BUYERS.map(shop)).then(undo);
  await Promise.all([sales.finally(() => crowd.abort()), meanwhile(deliver), meanwhile(audit)]);
  await killed;
  while ((await deliver()) > 0);

  expect(cluster.running()).toHaveLength(2);
  expect(delivered).toEqual(made);
  await audit();
  const sold = BigInt(BUYERS.length * (ROUNDS - 1));
  const names = ['shop', 'fees', ...BUYERS];
  const funds = await Promise.all(names.map((name) => surely(() => bank.statement(name))));
  expect(funds).toMatchObject(
    [97n * sold, 3n * sold, ...BUYERS.map(() => 100n)].map((balance) => ({ balance, held: 0n })),
  );
});
