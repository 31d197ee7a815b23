import type { KvClient } from '../../client/client.js';
import { expected, KvError } from '../../core/errors.js';
import { isAvailable } from '../../core/features.js';
import { LIMITS } from '../../core/limits.js';
import { STATE_KEYS, STATE_KIND } from '../../core/serial/state-format.js';
import type { Random } from '../../env/random.js';
import { SHARD_FOLDER } from '../../store/api/format.js';
import { needsOf, type CallKeys } from '../data-centres/ended-operation.js';
import type { ModeClient, ModeParts, ModeWorkload } from '../run/mode-workload.js';
import { chanceOf } from '../run/world.js';
import { NAMESPACE } from '../serial/serial-calls.js';
import { keepsIds, SerialWorkload, untilBeatMs } from '../serial/serial-workload.js';
import { pick } from '../workload/key-space.js';
import {
  ACCOUNTS,
  auditProblems,
  bookProblems,
  CUSTOMERS,
  MERCHANT,
  readingProblems,
  type Reading,
  type Transfer,
} from './check-books.js';
import {
  bookingOf,
  BY_CONDITION,
  BY_FUNCTION,
  REVERSED,
  type Paid,
  type Payment,
} from './payments.js';
import { Restores } from './restores.js';
import { snapshotOf, SpreadGroups } from './spread-groups.js';

const SERIAL = { namespace: NAMESPACE };
const PAYMENTS = [BY_CONDITION, REVERSED, BY_FUNCTION];
const SETTLE_MS = 6 * LIMITS.clientTotalMs;
const POLL_MS = 500;
const FINAL_ATTEMPTS = 5;
const FINAL_PAUSE_MS = 3_000;

/** One call that makes a transfer. */
interface Order {
  readonly transfer: Transfer;
  readonly payment: Payment;
  /** The keys of another transfer with the same id. */
  readonly earlier?: CallKeys['earlier'];
}

/** Transactions across partitions: the serial workload on spread groups, and transfers with audits and restores. */
export class BankWorkload implements ModeWorkload {
  readonly #parts: ModeParts;
  readonly #groups: SerialWorkload;
  readonly #transfers: Transfer[] = [];
  readonly #readings: Reading[] = [];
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
    for (let ms = 0; ms < SETTLE_MS && this.#nodesWithLockTables().length > 0; ms += POLL_MS)
      await scheduler.advance(POLL_MS);
    if (this.#nodesWithLockTables().length > 0)
      findings.add(
        'not-converged',
        `intents or outcomes are left on ${this.#nodesWithLockTables().join(', ')} after ${SETTLE_MS} ms without faults`,
      );
    await this.#groups.audit(auditor);
    await this.#closeBooks(auditor.client);
    await this.#restores.check();
  }

  check(): ReturnType<ModeWorkload['check']> {
    const { operations, linearized } = this.#groups.check();
    const counts = { ...this.#counts };
    for (const name of ['total', 'acknowledged', 'failed', 'unknown'] as const)
      counts[name] += operations[name];
    return { operations: counts, linearized };
  }

  #nodesWithLockTables(): readonly string[] {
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
    for (const problem of readingProblems(this.#readings, this.#transfers, final))
      findings.add('books-differ', problem);
  }

  #next(client: ModeClient, random: Random): void {
    const { cluster } = this.#parts.world;
    client.process.after(untilBeatMs(cluster.scheduler.nowMs(), random), () => {
      if (this.#stopped) return;
      this.#pending += 1;
      // Any error but a KvError is a bug, and stops the simulation.
      void this.#act(client, random).then(() => {
        this.#pending -= 1;
        this.#next(client, random);
      });
    });
  }

  async #act(caller: ModeClient, random: Random): Promise<void> {
    const share = random.nextFloat();
    if (share < 0.05) await this.#auditByFunction(caller);
    else if (share < 0.1) await this.#auditBySnapshot(random);
    else if (share < 0.25) await this.#readBalance(caller, pick(ACCOUNTS, random));
    else if (share < 0.75 || !keepsIds(this.#parts)) await this.#transfer(caller, random);
    else if (share < 0.9 || !this.#hasNamespaceIds()) await this.#transferTwice(caller, random);
    else await this.#book(caller, random);
  }

  /** Makes a call of the library, and has it judged by the keys that it uses. */
  async #call<T>(
    { name }: ModeClient,
    { kind, ...keys }: CallKeys & { readonly kind: string },
    run: () => Promise<T>,
  ): Promise<T | KvError> {
    const startMs = this.#nowMs();
    const end = await run().catch(expected);
    const error = end instanceof KvError ? end : undefined;
    const key = keys.writes?.at(-1) ?? keys.reads?.[0] ?? '';
    const about = {
      client: name,
      kind,
      key,
      level: 'serial',
      startMs,
      ...SERIAL,
      ...needsOf(keys),
    };
    this.#parts.levels.ended({ result: error ?? [], isRefused: end === 'refused', ...about });
    this.#count(name, error);
    return end;
  }

  #count(caller: string, error: KvError | undefined): void {
    this.#counts.total += 1;
    if (error === undefined) this.#counts.acknowledged += 1;
    else this.#counts[error.outcome === 'unknown' ? 'unknown' : 'failed'] += 1;
    this.#parts.world.cluster.scheduler.trace.text(`${caller} ${error?.code ?? 'ok'}`);
  }

  #nowMs(): number {
    return this.#parts.world.cluster.scheduler.nowMs();
  }

  async #readBalance(caller: ModeClient, account: string): Promise<void> {
    const read = async () => [(await caller.client.get(account, SERIAL)).text() ?? ''];
    const call = { kind: 'get of a balance', reads: [account] };
    await this.#noteReading([account], this.#call(caller, call, read));
  }

  async #auditByFunction(caller: ModeClient): Promise<void> {
    const read = () =>
      caller.client.transaction(
        (t) => Promise.all(ACCOUNTS.map(async (account) => (await t.get(account)).text() ?? '')),
        SERIAL,
      );
    const call = { kind: 'audit by transaction()', reads: ACCOUNTS };
    await this.#noteReading(ACCOUNTS, this.#call(caller, call, read));
  }

  /** It goes to one node and has no retries, so only `never-succeeds` judges its failures. */
  async #auditBySnapshot(random: Random): Promise<void> {
    const { world, levels } = this.#parts;
    const reading = snapshotOf(world.cluster, ACCOUNTS, random).catch(expected);
    await this.#noteReading(ACCOUNTS, reading);
    const end = await reading;
    levels.successes.count('audit by snapshot', end instanceof KvError ? 'failed' : 'succeeded');
    this.#count('snapshot', end instanceof KvError ? end : undefined);
  }

  /** Call it when the reading begins. */
  async #noteReading(
    accounts: readonly string[],
    reading: Promise<readonly string[] | KvError>,
  ): Promise<void> {
    const startMs = this.#nowMs();
    const values = await reading;
    if (values instanceof KvError) return;
    const balances = new Map(values.map((value, at) => [accounts[at]!, Number(value)]));
    this.#readings.push({ balances, startMs, endMs: this.#nowMs() });
    for (const problem of accounts === ACCOUNTS ? auditProblems(balances) : [])
      this.#parts.findings.add('books-differ', `in an audit, ${problem}`);
  }

  async #transfer(caller: ModeClient, random: Random): Promise<void> {
    const transfer = this.#chooseTransfer(random, undefined);
    const end = await this.#pay(caller, { transfer, payment: pick(PAYMENTS, random) });
    transfer.outcome = outcomeOf([end]);
  }

  /** A second client repeats an id, at once or afterwards, in its own way and sometimes with other keys. */
  async #transferTwice(caller: ModeClient, random: Random): Promise<void> {
    const id = this.#newId();
    const first = this.#chooseTransfer(random, id);
    const isAnyWay = this.#hasNamespaceIds();
    const payments = isAnyWay ? PAYMENTS : [pick(PAYMENTS, random)];
    const second = isAnyWay && random.nextFloat() < 0.3 ? this.#chooseTransfer(random, id) : first;
    const orderOf = (transfer: Transfer, { from, to }: Transfer): Order => ({
      transfer,
      payment: pick(payments, random),
      earlier: [from, to],
    });
    const paying = this.#pay(caller, orderOf(first, second));
    if (random.nextFloat() < 0.5) await paying;
    const repeat = this.#pay(pick(this.#clients, random), orderOf(second, first));
    const ends = await Promise.all([paying, repeat]);
    if (second === first) first.outcome = outcomeOf(ends);
    else
      for (const [at, transfer] of [first, second].entries())
        transfer.outcome = ends[at] === 'repeated' ? 'not_applied' : outcomeOf([ends[at]!]);
  }

  /** Two clients race for a seat, which is then freed, so that a late copy of the loser's commit could apply. */
  async #book(caller: ModeClient, random: Random): Promise<void> {
    const seat = `seat-${this.#transfers.length}`;
    const book = async (one: ModeClient): Promise<void> => {
      const terms = { from: MERCHANT, to: MERCHANT, amount: 0, id: this.#newId() };
      const transfer = this.#open(pick([seat, `${seat}-ticket`], random), terms);
      transfer.outcome = outcomeOf([await this.#pay(one, { transfer, payment: bookingOf(seat) })]);
    };
    await Promise.all([book(caller), book(pick(this.#clients, random))]);
    const release = { kind: 'delete of a seat', writes: [seat] };
    await this.#call(caller, release, () => caller.client.delete(seat, SERIAL));
  }

  async #pay(caller: ModeClient, { transfer, payment, earlier }: Order): Promise<Paid | KvError> {
    const call = { kind: payment.kind, earlier, ...payment.keysOf(transfer) };
    const end = await this.#call(caller, call, () => payment.pay(caller.client, transfer));
    if (end === 'applied') transfer.appliedMs ??= this.#nowMs();
    return end;
  }

  /** Until an upgrade is finished, an id holds only for exact repeats, and stops no late commit. */
  #hasNamespaceIds(): boolean {
    return isAvailable(this.#parts.world.cluster.settings, 'namespaceIds');
  }

  #newId(): string {
    return `id-${this.#transfers.length}`;
  }

  #chooseTransfer(random: Random, id: string | undefined): Transfer {
    const customer = pick(CUSTOMERS, random);
    const others = CUSTOMERS.filter((one) => one !== customer);
    const other = random.nextFloat() < 0.5 ? MERCHANT : pick(others, random);
    const [from, to] = random.nextFloat() < 0.5 ? [customer, other] : [other, customer];
    const amount = 1 + (random.nextU32() % (from === MERCHANT ? 1_000 : 300));
    return this.#open(customer, { from, to, amount, id });
  }

  /** Enters a transfer in the books, with a marker in the partition of `tag`. */
  #open(tag: string, terms: Pick<Transfer, 'from' | 'to' | 'amount' | 'id'>): Transfer {
    const marker = `{${tag}}:${this.#transfers.length}`;
    const transfer: Transfer = { marker, startMs: this.#nowMs(), outcome: 'unknown', ...terms };
    this.#transfers.push(transfer);
    return transfer;
  }
}

/** What the calls of one transfer say of it together. */
function outcomeOf(ends: readonly (Paid | KvError)[]): Transfer['outcome'] {
  if (ends.includes('applied') || ends.includes('repeated')) return 'applied';
  const isOpen = ends.some((end) => end instanceof KvError && end.outcome === 'unknown');
  return isOpen ? 'unknown' : 'not_applied';
}
