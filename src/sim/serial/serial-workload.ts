import type { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Random } from '../../env/random.js';
import { SERIAL_LIMITS } from '../../node/serial/serial-limits.js';
import { needsOf } from '../data-centres/ended-operation.js';
import { dcOf } from '../faults/machine-list.js';
import { awaitRepair } from '../run/convergence.js';
import type { ModeClient, ModeParts, ModeWorkload } from '../run/mode-workload.js';
import { chanceOf } from '../run/world.js';
import { clientAddressOf } from '../sim-machine.js';
import { pick } from '../workload/key-space.js';
import {
  CELLS,
  checkPartition,
  describeCall,
  noteOf,
  type Cell,
  type SerialCall,
  type SerialIntent,
  type SerialOutcome,
} from './check-serial.js';
import { IdCalls } from './id-calls.js';
import {
  createNamespace,
  NAMESPACE,
  ONE_TAG,
  type Layout,
  type TargetedIntent,
} from './serial-calls.js';

/** Time for every node to learn of a step of the clocks. */
const CLOCKS_SETTLE_MS = 20_000;
/** Partitions that rest long enough to be purged, or moved while nobody uses them. */
const COLD = 30;
/** The contended partition changes this often, which keeps each history short enough to check. */
const HOT_MS = 4_000;
/** Clients start operations on a common beat, so that they overlap. */
const BEAT_MS = 500;
const JITTER_MS = 10;
/** Additional clients that each use one fixed node, and so compete with the first owner. */
const COMPETING_CLIENTS = 2;
/** From this size on, a cluster with a fixed ring and no `dcs` option has two data centres and a home. */
const TWO_DC_NODES = 6;
/** With the `dcs` option, this share of the seeds has a home. */
const HOME_SHARE = 0.5;
const TTL_MAX_MS = 5_000;
const SETTLE_MS = 6 * LIMITS.clientTotalMs;
const READS = 5;
const READ_AGAIN_MS = 3_000;

/** A layout, with the operations that suit it. */
export interface Groups extends Layout {
  /** `name` is unique, and `history` has the earlier calls on the same cells. */
  chooseIntent(name: string, history: readonly SerialCall[], random: Random): SerialIntent;
}

/** Reads, scans, conditional writes, additions and transfers, checked for linearizability. */
export class SerialWorkload implements ModeWorkload {
  readonly #parts: ModeParts;
  readonly #layout: Groups;
  readonly #histories = new Map<string, SerialCall[]>();
  /** Requests with a user's id and a known outcome, which every repeat must return. */
  readonly #completed: { readonly intent: TargetedIntent; readonly outcome: SerialOutcome }[] = [];
  readonly #ids = new IdCalls();
  #clients: readonly ModeClient[] = [];
  readonly #hasHome: boolean;
  #count = 0;
  #stopped = false;

  constructor(parts: ModeParts, layout: Groups = { chooseIntent, ...ONE_TAG }) {
    const { seed, nodes, dcs, ringChanges = false } = parts.options;
    this.#parts = parts;
    this.#layout = layout;
    this.#hasHome =
      dcs === undefined
        ? nodes >= TWO_DC_NODES && !ringChanges
        : dcs > 1 && chanceOf(seed, 'home').nextFloat() < HOME_SHARE;
    if (this.#hasHome && dcs === undefined)
      parts.world.cluster.locationOf = (host) => ({
        host,
        rack: 'rack1',
        dc: dcOf(host, 2),
      });
  }

  async start(clients: readonly ModeClient[]): Promise<void> {
    const { cluster } = this.#parts.world;
    await createNamespace(cluster, this.#hasHome ? { home: 'dc1' } : {});
    const competitors = Array.from({ length: COMPETING_CLIENTS }, (_, i) => {
      // With a router's name, a client would share its faults and be judged by its state.
      const name = `r${(this.#parts.options.routers ?? 0) + i + 1}`;
      return {
        name,
        ...cluster.client(name, { endpoints: [clientAddressOf(`n${i + 1}`)], routing: 'any' }),
      };
    });
    this.#clients = [...clients, ...competitors];
    for (const client of this.#clients)
      this.#next(client, chanceOf(this.#parts.options.seed, `serial ${client.name}`));
  }

  stop(): void {
    this.#stopped = true;
  }

  async audit(auditor: ModeClient): Promise<void> {
    const { world, findings } = this.#parts;
    const { cluster } = world;
    const { scheduler } = cluster;
    const pending = (): SerialCall[] => this.#calls().filter(({ endMs }) => endMs === Infinity);
    await scheduler.reached(() => pending().length === 0, SETTLE_MS);
    for (const call of pending())
      findings.add('waits-for-ever', `no result for ${describeCall(call)}`);
    const isSettled = (): boolean =>
      cluster.running().every(({ metrics }) => metrics.value('kv_serial_open_proposals') === 0);
    if (!(await scheduler.reached(isSettled, SETTLE_MS)))
      findings.add(
        'not-converged',
        `proposals are still open after ${SETTLE_MS} ms without faults`,
      );
    const partitions = [...this.#histories.keys()];
    const keys = partitions.flatMap((partition) => this.#keysOf(partition));
    await awaitRepair(world, { namespace: NAMESPACE, keys }, findings);
    for (const { intent, outcome } of this.#completed) {
      const again = await scheduler.settle(this.#ids.perform(auditor.client, intent), SETTLE_MS);
      if ('version' in again && JSON.stringify(again) !== JSON.stringify(outcome))
        findings.add(
          'not-linearizable',
          `id ${intent.id ?? ''} returned ${JSON.stringify(outcome)}, then ${JSON.stringify(again)}`,
          { key: intent.partition },
        );
    }
    for (const partition of partitions)
      for (const get of CELLS)
        await this.#finalRead(auditor, { partition, layout: this.#layout, get });
  }

  check(): ReturnType<ModeWorkload['check']> {
    let undecided = 0;
    for (const [partition, history] of this.#histories) {
      const verdict = checkPartition(partition, history);
      if (verdict === 'undecided') undecided += 1;
      else if (verdict !== undefined) this.#parts.findings.take(verdict);
    }
    for (const { id, key, problem } of this.#ids.problems())
      this.#parts.findings.add('wrong-repeat-mark', `id ${id}: ${problem}`, { key });
    const calls = this.#calls();
    const count = (kind: SerialOutcome['kind']): number =>
      calls.filter(({ outcome }) => outcome.kind === kind).length;
    const acknowledged = count('saw') + count('scanned') + count('applied');
    return {
      operations: {
        total: calls.length,
        acknowledged,
        failed: count('not_applied'),
        unknown: count('unknown'),
      },
      linearized: { keys: this.#histories.size, operations: acknowledged, undecided },
    };
  }

  #calls(): readonly SerialCall[] {
    return [...this.#histories.values()].flat();
  }

  #keysOf(partition: string): readonly string[] {
    return CELLS.map((cell) => this.#layout.keyOf(partition, cell));
  }

  async #finalRead(auditor: ModeClient, intent: TargetedIntent): Promise<void> {
    const { scheduler } = this.#parts.world.cluster;
    for (let i = 0; i < READS; i++) {
      if ((await scheduler.settle(this.#run(auditor, intent), SETTLE_MS)).kind === 'saw') return;
      await scheduler.advance(READ_AGAIN_MS);
    }
    this.#parts.findings.add('not-converged', `${intent.partition} cannot be read`, {
      key: intent.partition,
    });
  }

  #next(client: ModeClient, random: Random): void {
    const { scheduler } = this.#parts.world.cluster;
    const layout = this.#layout;
    client.process.after(untilBeatMs(scheduler.nowMs(), random), () => {
      if (this.#stopped) return;
      const partition =
        random.nextFloat() < 0.25
          ? `cold-${random.nextU32() % COLD}`
          : `hot-${Math.floor(scheduler.nowMs() / HOT_MS)}`;
      const name = `${client.name}.${++this.#count}`;
      const intent = layout.chooseIntent(name, this.#histories.get(partition) ?? [], random);
      const id =
        intent.changes !== undefined && random.nextFloat() < 0.15 && keepsIds(this.#parts)
          ? name
          : undefined;
      // `perform` handles KvError. Any other error is a bug and stops the simulation.
      const duplicate =
        id !== undefined && random.nextFloat() < 0.3 ? pick(this.#clients, random) : undefined;
      void this.#run(client, { partition, layout, id, ...intent }, duplicate).then(() => {
        this.#next(client, random);
      });
    });
  }

  /** `duplicate` sends the same request at the same time, as a second worker with the same job would. */
  async #run(
    caller: ModeClient,
    intent: TargetedIntent,
    duplicate?: ModeClient,
  ): Promise<SerialOutcome> {
    const {
      cluster: { scheduler },
      clocks,
      timeline,
    } = this.#parts.world;
    const { name } = caller;
    const { partition, id } = intent;
    const call: SerialCall & { lowestWallMs: number } = {
      lowestWallMs: clocks.lowestMs(),
      client: name,
      startMs: scheduler.nowMs(),
      endMs: Infinity,
      outcome: { kind: 'unknown', code: 'pending' },
      ...intent,
    };
    this.#histories.set(partition, [...(this.#histories.get(partition) ?? []), call]);
    if (intent.changes?.some((change) => 'ttlMs' in change) === true) clocks.follow(call);
    const [own, other] = await Promise.all([
      this.#perform(caller, { onExpiry: this.#expiryCheck(partition), ...intent }),
      duplicate && this.#perform(duplicate, intent),
    ]);
    call.outcome =
      other === undefined || 'version' in own || other.kind === 'not_applied' ? own : other;
    if (id !== undefined && call.outcome.kind === 'unknown') {
      const again = await this.#perform(caller, intent);
      if ('version' in again) call.outcome = again;
    }
    call.endMs = scheduler.nowMs();
    call.highestWallMs = clocks.highest().expiryMs;
    if (id !== undefined && 'version' in call.outcome)
      this.#completed.push({ intent, outcome: call.outcome });
    const text = describeCall(call);
    scheduler.trace.text(text);
    if (partition === this.#parts.options.follow) timeline.add(name, text);
    return call.outcome;
  }

  /** Makes one call, and has it judged by the keys that it uses. */
  async #perform({ name, client }: ModeClient, intent: TargetedIntent): Promise<SerialOutcome> {
    const { world, levels } = this.#parts;
    const { partition, id, get, tests = [], changes = [] } = intent;
    const startMs = world.cluster.scheduler.nowMs();
    const errors: KvError[] = [];
    const onError = (error: KvError): void => void errors.push(error);
    const outcome = await this.#ids.perform(client, { onError, ...intent });
    // The simulator rejects some of the requests that a scan needs.
    if (intent.isScan === true) {
      levels.successes.count('scan', errors.length === 0 ? 'succeeded' : 'failed');
      return outcome;
    }
    const keyOf = ({ cell }: { readonly cell: Cell }): string =>
      this.#layout.keyOf(partition, cell);
    const reads = get === undefined ? tests.map(keyOf) : [keyOf({ cell: get })];
    const keys = needsOf({ reads, writes: changes.map(keyOf), id });
    const about = { client: name, namespace: NAMESPACE, key: partition, level: 'serial', startMs };
    const kind = keys.locks === undefined ? kindOf(intent) : `${kindOf(intent)} across partitions`;
    levels.ended({ kind, result: errors[0] ?? [], ...keys, ...about });
    return outcome;
  }

  /** Checks the expiry time that a read reports against the nodes' clocks. */
  #expiryCheck(key: string): TargetedIntent['onExpiry'] {
    const {
      world: { clocks },
      findings,
    } = this.#parts;
    const startMs = clocks.lowestMs();
    return (expiresAtMs, found) => {
      if (found && expiresAtMs <= Math.min(startMs, clocks.lowestMs()))
        findings.add(
          'expired-value-returned',
          `${key} was read after it had expired on every clock`,
          { key },
        );
      if (!found && expiresAtMs > clocks.highest().expiryMs)
        findings.add('expired-early', `${key} expired before its time on every clock`, {
          key,
        });
    };
  }
}

function kindOf({ get, tests, changes: [first] = [] }: SerialIntent): string {
  if (get !== undefined) return 'get';
  if (first === undefined) return 'test';
  if (tests !== undefined) return 'conditional write';
  if ('add' in first) return 'add';
  return first.set === '' ? 'delete' : 'put';
}

/** The delay before a client's next operation. */
export function untilBeatMs(nowMs: number, random: Random): number {
  const beatMs = BEAT_MS * pick([1, 2], random) - (nowMs % BEAT_MS);
  return (random.nextFloat() < 0.25 ? 0 : beatMs) + random.nextFloat() * JITTER_MS;
}

/** Whether no clock is still to jump so far that users' ids expire by it. */
export function keepsIds({ schedule, world }: ModeParts): boolean {
  const sinceMs = world.cluster.scheduler.nowMs() - CLOCKS_SETTLE_MS;
  return !schedule.some(
    ({ atMs, fault }) =>
      fault.kind === 'clock-jump' &&
      atMs > sinceMs &&
      Math.abs(fault.byMs) > SERIAL_LIMITS.userIdMs / 2,
  );
}

export function chooseIntent(
  name: string,
  history: readonly SerialCall[],
  random: Random,
): SerialIntent {
  const share = random.nextFloat();
  if (share < 0.1) return { isScan: true, reverse: share < 0.05 };
  if (share < 0.4) return { get: pick(CELLS, random) };
  const note = history.map(noteOf).findLast((one) => one !== undefined) ?? { is: '' };
  const [from, to] = pick(
    [
      ['a', 'b'],
      ['b', 'a'],
    ] as const,
    random,
  );
  const amount = 1 + (random.nextU32() % 1_000);
  const set = { cell: 'note', set: name } as const;
  const covered = { cell: from, atLeast: amount };
  const transfer = [
    { cell: from, add: -amount },
    { cell: to, add: amount },
  ];
  return pick<SerialIntent>(
    [
      { changes: [set] },
      { changes: [{ ...set, ttlMs: 1 + (random.nextU32() % TTL_MAX_MS) }] },
      { changes: [{ cell: 'note', set: '' }] },
      { tests: [{ cell: 'note', is: '' }], changes: [set] },
      { tests: [{ cell: 'note', is: note.is }], changes: [set] },
      { tests: [{ cell: 'note', ...note }], changes: [set] },
      { tests: [{ cell: 'note', ...note }, covered] },
      { changes: [{ cell: from, add: amount }] },
      { changes: [{ cell: to, add: amount }, set] },
      { tests: [covered], changes: transfer },
      { tests: [covered], changes: [...transfer, set] },
    ],
    random,
  );
}
