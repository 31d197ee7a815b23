import { LIMITS } from '../../core/limits.js';
import { STATE_KEYS, STATE_KIND } from '../../core/serial/state-format.js';
import type { Random } from '../../env/random.js';
import { SHARD_FOLDER } from '../../store/api/format.js';
import type { ModeClient, ModeParts, ModeWorkload } from '../run/mode-workload.js';
import { chanceOf } from '../run/world.js';
import { keepsIds, SerialWorkload, untilBeatMs } from '../serial/serial-workload.js';
import { pick } from '../workload/key-space.js';
import { Auditors } from './auditors.js';
import { bookProblems } from './check-books.js';
import { CommitOrder } from './commit-order.js';
import { Payers, SHAPES } from './payers.js';
import { readerOf } from './payments.js';
import { Reading } from './reading.js';
import { Restores } from './restores.js';
import { SpreadGroups } from './spread-groups.js';
import { Teller } from './teller.js';

const SETTLE_MS = 6 * LIMITS.clientTotalMs;
const POLL_MS = 500;
const FINAL_ATTEMPTS = 5;
const FINAL_PAUSE_MS = 3_000;
/** In a rush, each client has this many callers, and each of them makes this many transfers. */
const RUSH = { callers: 2, transfers: 2 };
/** Until an upgrade is finished, busy keys serve one call at a time. More clients than this are then a lasting rush. */
const UNBATCHED_CLIENTS = 6;
/** The least time between two rushes. */
const RUSH_MS = 4_000;
/** A rush that begins at most this long before a fault is in full flight then. */
const LEAD_MS = 150;
/** In a third of the seeds, the clocks of the first clients are off by this much. */
const CLOCKS_OFF_MS = [6_000, -6_000];

/** Transactions across partitions: the serial workload on spread groups, and a ledger with audits and restores. */
export class BankWorkload implements ModeWorkload {
  readonly #parts: ModeParts;
  readonly #groups: SerialWorkload;
  readonly #teller: Teller;
  readonly #payers: Payers;
  readonly #auditors: Auditors;
  readonly #restores: Restores;
  readonly #random: Random;
  #clients: readonly ModeClient[] = [];
  #pending = 0;
  #stopped = false;

  constructor(parts: ModeParts) {
    const { seed } = parts.options;
    const groups = new SpreadGroups(parts.world.cluster, chanceOf(seed, 'groups'));
    this.#parts = parts;
    this.#random = chanceOf(seed, 'bank');
    this.#teller = new Teller(parts);
    this.#payers = new Payers(parts, this.#teller, this.#random);
    this.#auditors = new Auditors(parts, this.#teller, this.#random);
    this.#restores = new Restores(parts, this.#teller.transfers);
    this.#groups = new SerialWorkload(parts, groups);
  }

  async start(clients: readonly ModeClient[]): Promise<void> {
    const { scheduler } = this.#parts.world.cluster;
    const random = this.#random;
    await this.#groups.start(clients);
    await this.#persist(() => this.#payers.fund(clients[0]!));
    this.#clients = clients;
    this.#restores.start();
    if (random.nextFloat() < 1 / 3)
      for (const [at, byMs] of CLOCKS_OFF_MS.entries()) clients[at]?.process.clock.jump(byMs);
    for (const client of clients) this.#next(client);
    if (!this.#payers.has('sharedLocks') && clients.length > UNBATCHED_CLIENTS)
      this.#parts.levels.availability.rushes.push({ startMs: 0, endMs: Infinity });
    for (const atMs of rushTimes(this.#parts, random)) scheduler.after(atMs, () => this.#rush());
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
    for (let ms = 0; ms < SETTLE_MS && this.#nodesWithLeftovers().length > 0; ms += POLL_MS)
      await scheduler.advance(POLL_MS);
    if (this.#nodesWithLeftovers().length > 0)
      findings.add(
        'not-converged',
        `intents, outcomes or snapshots are left on ${this.#nodesWithLeftovers().join(', ')} after ${SETTLE_MS} ms without faults`,
      );
    await this.#groups.audit(auditor);
    if (!(await this.#persist(() => this.#payers.fund(auditor))))
      findings.add('not-converged', 'the accounts cannot be written');
    else if (await this.#persist(() => this.#closeBooks(auditor))) await this.#restores.check();
    else findings.add('not-converged', 'the accounts cannot be scanned');
  }

  check(): ReturnType<ModeWorkload['check']> {
    const { operations, linearized } = this.#groups.check();
    const counts = { ...this.#teller.counts };
    for (const name of ['total', 'acknowledged', 'failed', 'unknown'] as const)
      counts[name] += operations[name];
    return { operations: counts, linearized };
  }

  #nodesWithLeftovers(): readonly string[] {
    const isPending = (key: Uint8Array): boolean => key[1] === STATE_KIND.pending;
    return this.#parts.world.cluster
      .running()
      .filter(
        ({ machine, metrics }) =>
          metrics.value('kv_snapshots_open') > 0 ||
          machine.disk.keys(SHARD_FOLDER, STATE_KEYS).some(isPending),
      )
      .map(({ machine }) => machine.name);
  }

  /** Runs the simulation until a call has succeeded, or has failed a few times. */
  async #persist(succeeds: () => Promise<boolean>): Promise<boolean> {
    const { scheduler } = this.#parts.world.cluster;
    for (let i = 0; i < FINAL_ATTEMPTS; i++) {
      if (await scheduler.settle(succeeds(), SETTLE_MS)) return true;
      await scheduler.advance(FINAL_PAUSE_MS);
    }
    return false;
  }

  /** Scans all keys, and checks every transfer and reading against the history that they show. */
  async #closeBooks({ client }: ModeClient): Promise<boolean> {
    const teller = this.#teller;
    const final = new Reading();
    const isRead = await teller.attempt('final scan', async (startMs) => {
      await final.scan(readerOf(client), { prefix: '' });
      teller.note('final scan', final, { startMs });
    });
    if (!isRead) return false;
    const { entries } = final;
    const counters = new Map([...entries].map(([key, entry]) => [key, Number(entry?.value)]));
    const order = new CommitOrder(teller.transfers, entries);
    const problems = [
      ...bookProblems(teller.transfers, counters),
      ...order.problems,
      ...this.#auditors.problems(entries.keys()),
      ...teller.readings.flatMap((one) => {
        const problem = order.problemOf(one);
        return problem === undefined
          ? []
          : `the ${one.kind} of ${Math.floor(one.startMs)} ms ${problem}`;
      }),
    ];
    for (const problem of problems) this.#parts.findings.add('books-differ', problem);
    return true;
  }

  #next(client: ModeClient): void {
    const delayMs = untilBeatMs(this.#parts.world.cluster.scheduler.nowMs(), this.#random);
    this.#begin(client, delayMs, async () => {
      await this.#act(client);
      this.#next(client);
    });
  }

  /** Many callers do the same business at once, so that batches form. Some read meanwhile. */
  #rush(): void {
    const { scheduler } = this.#parts.world.cluster;
    const random = this.#random;
    const shapes = random.nextFloat() < 0.2 ? SHAPES : [pick(SHAPES, random)];
    const run = async (client: ModeClient): Promise<void> => {
      const startMs = scheduler.nowMs();
      for (let left = RUSH.transfers; left > 0 && !this.#stopped; left--) {
        await this.#payers.trade(client, pick(shapes, random), pick(this.#clients, random));
        if (random.nextFloat() < 0.1) await this.#auditors.audit(client);
        if (shapes.includes('order')) await this.#auditors.consume(client);
      }
      this.#parts.levels.availability.rushes.push({ startMs, endMs: scheduler.nowMs() });
    };
    const auditor = pick(this.#clients, random);
    this.#begin(auditor, random.nextFloat() * LEAD_MS, () => this.#auditors.holdSnapshot(auditor));
    // Until an upgrade is finished, a second busy key serves one call at a time.
    for (const client of this.#payers.has('sharedLocks') ? this.#clients : [])
      for (let i = 0; i < RUSH.callers; i++)
        this.#begin(client, random.nextFloat() * 10, () => run(client));
  }

  #begin(client: ModeClient, delayMs: number, act: () => Promise<void>): void {
    client.process.after(delayMs, () => {
      if (this.#stopped) return;
      this.#pending += 1;
      // Any error but a KvError is a bug, and stops the simulation.
      void act().then(() => (this.#pending -= 1));
    });
  }

  async #act(caller: ModeClient): Promise<void> {
    const payers = this.#payers;
    const share = this.#random.nextFloat();
    const other = pick(this.#clients, this.#random);
    if (share < 0.05) await this.#auditors.consume(caller);
    else if (share < 0.25) await this.#auditors.audit(caller);
    else if (share < 0.45) await payers.trade(caller, pick(SHAPES, this.#random), other);
    else if (share < 0.75 || !keepsIds(this.#parts)) await payers.transfer(caller);
    // Until an upgrade is finished, an id stops no late commit.
    else if (share < 0.9 || !payers.has('namespaceIds')) await payers.transferTwice(caller, other);
    else await payers.book(caller, other);
  }
}

/** Rushes are costly, so they aim at the faults. Only a run without any has them throughout. */
function* rushTimes({ options, schedule }: ModeParts, random: Random): Generator<number> {
  const everyMs = (schedule.length === 0 ? 1 : 8) * RUSH_MS;
  const durationMs = options.minutes * 60_000;
  for (let atMs = 0; atMs < durationMs; atMs += everyMs) yield atMs + random.nextFloat() * everyMs;
  let freeMs = 0;
  for (const { atMs } of schedule) {
    if (atMs < freeMs || random.nextFloat() < 0.25) continue;
    freeMs = atMs + RUSH_MS;
    yield atMs - random.nextFloat() * LEAD_MS;
  }
}
