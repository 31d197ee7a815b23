import { LIMITS } from '../../core/limits.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import { isLasting, machinesOf } from '../faults/fault-parts.js';
import type { Fault, ScheduledFault } from '../faults/fault.js';
import { newestViewOf } from '../newest-view.js';
import type { NodeRun } from '../node-run.js';
import type { SimClient } from '../workload/sim-client.js';
import type { Findings } from './findings.js';
import type { World } from './world.js';

const LOOK_MS = 1_000;
/** Two nodes that have both been fault-free for this long must not consider each other down. */
const CALM_MS = 30_000;
/**
 * Allowance beyond an operation's timeout, for a late timer on a busy node and the response's
 * latency.
 */
const LATE_MS = 3_000;
/** Loss and latency up to these levels do not excuse a false death. */
const CALM_LOSS = 0.05;
const CALM_LATENCY = 5;

/** Checks, once per virtual second, the invariants that must hold even during faults. */
export class Monitor {
  readonly #world: World;
  readonly #findings: Findings;
  readonly #clients: readonly SimClient[];
  /** When the last fault on each machine ends. */
  readonly #troubledUntilMs = new Map<string, number>();
  #allTroubledUntilMs = 0;
  readonly #clientPausedMs = new Map<string, number>();
  #stopped = false;

  constructor(world: World, findings: Findings, clients: readonly SimClient[]) {
    this.#world = world;
    this.#findings = findings;
    this.#clients = clients;
  }

  /** Starts checking. The faults, timed from now, determine when a node may be considered down. */
  start(faults: readonly ScheduledFault[]): void {
    for (const { atMs, fault } of faults) {
      this.#world.cluster.scheduler.after(atMs, () => {
        this.#trouble(fault);
      });
    }
    this.#next();
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Records that a node started or stopped, which its peers need time to notice. */
  touched(run: NodeRun): void {
    this.#troubleMachine(run.machine.name, this.#nowMs());
  }

  #next(): void {
    this.#world.cluster.scheduler.after(LOOK_MS, () => {
      if (this.#stopped) return;
      this.#look();
      this.#next();
    });
  }

  #look(): void {
    const running = this.#world.cluster.running();
    for (const run of running) this.#lookAtQueues(run);
    for (const client of this.#clients) this.#lookAtClient(client);
    const calm = running.filter((run) => this.#isCalm(run.machine.name));
    // A removed node exits as soon as it learns of its removal, which its peers may learn later.
    const members = newestViewOf(this.#world.cluster)?.metadata.members ?? [];
    const names = new Set(calm.map((run) => run.machine.name));
    const expected = members.filter(({ name, state }) => state !== 'removed' && names.has(name));
    const ids = new Set(expected.map(({ nodeId }) => nodeId));
    for (const run of calm) this.#lookAtSight(run, ids);
  }

  #lookAtQueues({ machine, metrics }: NodeRun): void {
    const bounds = [
      ['kv_node_queue_bytes', LIMITS.nodeQueueBytes],
      [
        'kv_store_queue_bytes',
        STORE_LIMITS.writerQueueBytes + STORE_LIMITS.writerBackgroundQueueBytes,
      ],
    ] as const;
    for (const [name, bound] of bounds) {
      const value = metrics.value(name);
      if (value > bound)
        this.#findings.add(
          'queue-over-bound',
          `${name} of ${machine.name} is ${value}, over ${bound}`,
        );
    }
  }

  #lookAtClient(client: SimClient): void {
    const nowMs = this.#nowMs();
    if (client.process.paused()) this.#clientPausedMs.set(client.name, nowMs);
    const open = client.open();
    if (open === undefined) return;
    const sinceMs = Math.max(open.startMs, this.#clientPausedMs.get(client.name) ?? 0);
    if (nowMs - sinceMs <= LIMITS.clientTotalMs + LATE_MS) return;
    const message = `${client.name} has waited for its ${open.kind} of ${open.key} for ${nowMs - sinceMs} ms`;
    this.#findings.add('waits-for-ever', message, { key: open.key, operations: [open.id] });
  }

  #lookAtSight(run: NodeRun, calm: ReadonlySet<string>): void {
    for (const other of run.node.admin.describe().nodes) {
      if (other.liveness !== 'down' || !calm.has(other.nodeId)) continue;
      const message = `${run.machine.name} considers ${other.name} down, but neither has had a fault for ${CALM_MS} ms`;
      this.#findings.add('false-death', message);
    }
  }

  #isCalm(name: string): boolean {
    const untilMs = Math.max(this.#allTroubledUntilMs, this.#troubledUntilMs.get(name) ?? 0);
    return this.#nowMs() > untilMs + CALM_MS;
  }

  #trouble(fault: Fault): void {
    const untilMs = this.#nowMs() + (isLasting(fault) ? fault.forMs : 0);
    if (fault.kind === 'network') {
      if (fault.loss <= CALM_LOSS && fault.latencyFactor <= CALM_LATENCY) return;
      this.#allTroubledUntilMs = Math.max(this.#allTroubledUntilMs, untilMs);
      return;
    }
    // A fault at either end of a link can explain the silence.
    for (const machine of machinesOf(fault)) this.#troubleMachine(machine, untilMs);
  }

  #troubleMachine(machine: string, untilMs: number): void {
    const known = this.#troubledUntilMs.get(machine) ?? 0;
    this.#troubledUntilMs.set(machine, Math.max(known, untilMs));
  }

  #nowMs(): number {
    return this.#world.cluster.scheduler.nowMs();
  }
}
