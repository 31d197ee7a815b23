import type { KvClient } from '../../client/client.js';
import { expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { STATE_KEYS, STATE_KIND } from '../../core/serial/state-format.js';
import type { Random } from '../../env/random.js';
import { SHARD_FOLDER } from '../../store/api/format.js';
import type { ModeClient, ModeParts, ModeWorkload } from '../run/mode-workload.js';
import { chanceOf } from '../run/world.js';
import { NAMESPACE } from '../serial/serial-calls.js';
import { keepsIds, SerialWorkload, untilBeatMs } from '../serial/serial-workload.js';
import { pick } from '../workload/key-space.js';
import { auditProblems, bookProblems, MERCHANT, type Transfer } from './check-books.js';
import { Restores } from './restores.js';
import { snapshotOf, SpreadGroups } from './spread-groups.js';

const CUSTOMERS = Array.from({ length: 12 }, (_, i) => `customer-${i}`);
const ACCOUNTS = [MERCHANT, ...CUSTOMERS];
const SERIAL = { namespace: NAMESPACE };
const SETTLE_MS = 6 * LIMITS.clientTotalMs;
const POLL_MS = 500;
const FINAL_ATTEMPTS = 5;
const FINAL_PAUSE_MS = 3_000;

/** Transactions across partitions: the serial workload on spread groups, and transfers with audits and restores. */
export class BankWorkload implements ModeWorkload {
  readonly #parts: ModeParts;
  readonly #groups: SerialWorkload;
  readonly #transfers: Transfer[] = [];
  readonly #restores: Restores;
  readonly #counts = { total: 0, acknowledged: 0, failed: 0, unknown: 0 };
  #clients: readonly ModeClient[] = [];
  #pending = 0;
  #stopped = false;

  constructor(parts: ModeParts) {
    const random = chanceOf(parts.options.seed, 'groups');
    this.#parts = parts;
    this.#restores = new Restores(parts, this.#transfers);
    this.#groups = new SerialWorkload(parts, new SpreadGroups(parts.world.cluster, random));
  }

  async start(clients: readonly ModeClient[]): Promise<void> {
    await this.#groups.start(clients);
    this.#clients = clients;
    this.#restores.start();
    for (const client of clients)
      this.#next(client, chanceOf(this.#parts.options.seed, `bank ${client.name}`));
  }

  stop(): void {
    this.#stopped = true;
    this.#groups.stop();
    this.#restores.stop();
  }

  async audit(auditor: ModeClient): Promise<void> {
    const { world, findings } = this.#parts;
    const { scheduler } = world.cluster;
    if (!(await scheduler.reached(() => this.#pending === 0, SETTLE_MS)))
      findings.add('waits-for-ever', `no result for ${this.#pending} transfers or audits`);
    // Before the final reads, which would finish what the nodes must finish alone.
    for (let ms = 0; ms < SETTLE_MS && this.#nodesWithLedgers().length > 0; ms += POLL_MS)
      await scheduler.advance(POLL_MS);
    if (this.#nodesWithLedgers().length > 0)
      findings.add(
        'not-converged',
        `intents or outcomes are left on ${this.#nodesWithLedgers().join(', ')} after ${SETTLE_MS} ms without faults`,
      );
    await this.#groups.audit(auditor);
    await this.#closeBooks(auditor.client);
    await this.#restores.check(ACCOUNTS);
  }

  check(): ReturnType<ModeWorkload['check']> {
    const { operations, linearized } = this.#groups.check();
    const counts = { ...this.#counts };
    for (const name of ['total', 'acknowledged', 'failed', 'unknown'] as const)
      counts[name] += operations[name];
    return { operations: counts, linearized };
  }

  #nodesWithLedgers(): readonly string[] {
    const machines = this.#parts.world.cluster.running().map(({ machine }) => machine);
    return machines
      .filter(({ disk }) =>
        disk.keys(SHARD_FOLDER, STATE_KEYS).some((key) => key[1] === STATE_KIND.pending),
      )
      .map(({ name }) => name);
  }

  /** Adds 0 to every counter in one transaction, which reads them and shows that none is locked. */
  async #closeBooks(client: KvClient): Promise<void> {
    const { world, findings } = this.#parts;
    const { scheduler } = world.cluster;
    const keys = [...ACCOUNTS, ...this.#transfers.map(({ marker }) => marker)];
    const writes = keys.map((key) => ({ kind: 'add', key, amount: 0 }) as const);
    const write = () =>
      scheduler.settle(client.transact({ writes }, SERIAL).catch(expected), SETTLE_MS);
    let result = await write();
    for (let i = 1; i < FINAL_ATTEMPTS && result instanceof KvError; i++) {
      await scheduler.advance(FINAL_PAUSE_MS);
      result = await write();
    }
    if (result instanceof KvError) {
      findings.add('not-converged', `the accounts cannot be written: ${result.message}`);
      return;
    }
    const final = new Map(result.sums?.map((sum, at) => [keys[at]!, Number(sum)]));
    for (const problem of bookProblems(this.#transfers, final))
      findings.add('books-differ', problem);
  }

  #next(client: ModeClient, random: Random): void {
    const { cluster } = this.#parts.world;
    client.process.after(untilBeatMs(cluster.scheduler.nowMs(), random), () => {
      if (this.#stopped) return;
      this.#pending += 1;
      const call =
        random.nextFloat() < 0.1
          ? this.#auditAccounts(client, random)
          : this.#transfer(client, random);
      // Any error but a KvError is a bug, and stops the simulation.
      void call.then((error) => {
        this.#pending -= 1;
        this.#counts.total += 1;
        this.#counts[
          error === undefined ? 'acknowledged' : error.outcome === 'unknown' ? 'unknown' : 'failed'
        ] += 1;
        cluster.scheduler.trace.text(`${client.name} ${error?.code ?? 'ok'}`);
        this.#next(client, random);
      });
    });
  }

  async #auditAccounts({ client }: ModeClient, random: Random): Promise<KvError | undefined> {
    const { world, findings } = this.#parts;
    const reading =
      random.nextFloat() < 0.5 ? readAccounts(client) : snapshotOf(world.cluster, ACCOUNTS, random);
    const values = await reading.catch(expected);
    if (values instanceof KvError) return values;
    const balances = new Map(values.map((value, at) => [ACCOUNTS[at]!, Number(value)]));
    for (const problem of auditProblems(balances))
      findings.add('books-differ', `in an audit, ${problem}`);
    return undefined;
  }

  async #transfer({ name, client }: ModeClient, random: Random): Promise<KvError | undefined> {
    const { world, levels } = this.#parts;
    const transfer = this.#chooseTransfer(random);
    const id = transfer.hasId === true ? transfer.marker : undefined;
    const callers = id === undefined ? [client] : [client, pick(this.#clients, random).client];
    const pay = random.nextFloat() < 0.3 ? payByFunction : payByCondition;
    const startMs = world.cluster.scheduler.nowMs();
    const ends = await Promise.all(callers.map((one) => pay(one, transfer, id).catch(expected)));
    const outcomes = ends.map((end) => (end instanceof KvError ? end.outcome : end));
    if (outcomes.includes('applied')) transfer.outcome = 'applied';
    else if (!outcomes.includes('unknown')) transfer.outcome = 'not_applied';
    const error = ends[0] instanceof KvError ? ends[0] : undefined;
    const about = { kind: 'transfer', key: transfer.marker, needs: ACCOUNTS, level: 'serial' };
    levels.ended({ client: name, startMs, result: error ?? [], ...about, ...SERIAL });
    return error;
  }

  #chooseTransfer(random: Random): Transfer {
    const customer = pick(CUSTOMERS, random);
    const others = CUSTOMERS.filter((one) => one !== customer);
    const other = random.nextFloat() < 0.5 ? MERCHANT : pick(others, random);
    const [from, to] = random.nextFloat() < 0.5 ? [customer, other] : [other, customer];
    const marker = `{${customer}}:${this.#transfers.length}`;
    const amount = 1 + (random.nextU32() % (from === MERCHANT ? 1_000 : 300));
    const hasId = random.nextFloat() < 0.2 && keepsIds(this.#parts);
    const transfer: Transfer = { marker, from, to, amount, hasId, outcome: 'unknown' };
    this.#transfers.push(transfer);
    return transfer;
  }
}

function readAccounts(client: KvClient): Promise<readonly string[]> {
  return client.transaction(
    (t) => Promise.all(ACCOUNTS.map(async (account) => (await t.get(account)).text() ?? '')),
    SERIAL,
  );
}

async function payByFunction(
  client: KvClient,
  { marker, from, to, amount }: Transfer,
  id: string | undefined,
): Promise<Transfer['outcome']> {
  const outcome = await client.transaction(
    async (t): Promise<Transfer['outcome']> => {
      const balance = Number((await t.get(from)).text() ?? 0);
      if (balance < amount && from !== MERCHANT) return 'not_applied';
      t.put(from, String(balance - amount));
      t.add(to, amount);
      t.add(marker, 1);
      return 'applied';
    },
    { id, ...SERIAL },
  );
  // A repeat of the id has no result.
  return outcome ?? 'applied';
}

async function payByCondition(
  client: KvClient,
  { marker, from, to, amount }: Transfer,
  id: string | undefined,
): Promise<Transfer['outcome']> {
  const covered = { kind: 'number', key: from, comparison: '>=', operand: amount } as const;
  const writes = [
    { kind: 'add', key: from, amount: -amount },
    { kind: 'add', key: to, amount },
    { kind: 'add', key: marker, amount: 1 },
  ] as const;
  const conditions = from === MERCHANT ? [] : [covered];
  const result = await client.transact({ conditions, writes }, { id, ...SERIAL }).catch(expected);
  if (!(result instanceof KvError)) return 'applied';
  if (result.code === 'KV_CONDITION_FAILED' && result.outcome === 'not_applied')
    return result.outcome;
  throw result;
}
