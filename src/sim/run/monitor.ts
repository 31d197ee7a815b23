import { LIMITS } from '../../core/limits.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import { hasDuration, machinesOf } from '../faults/fault-parts.js';
import type { Fault, ScheduledFault } from '../faults/fault.js';
import { newestViewOf } from '../newest-view.js';
import type { NodeRun } from '../node-run.js';
import type { SimClient } from '../workload/sim-client.js';
import { checkBacklogs } from './backlog-rule.js';
import type { Findings } from './findings.js';
import { WorkWatch } from './work-watch.js';
import type { World } from './world.js';

const POLL_MS = 1_000;
/** Two nodes that have both been fault-free for this long must not consider each other down. */
const FAULT_FREE_MS = 30_000;
/**
 * Allowance beyond an operation's timeout, for a late timer on a busy node and the response's
 * latency.
 */
const LATE_MS = 3_000;
/** Loss and latency up to these levels do not excuse a false death. */
const HARMLESS_LOSS = 0.05;
const HARMLESS_LATENCY = 5;
/** More than the error of a node's estimate of its peers' clocks, even of drifting ones. */
const LONE_CLOCK_MS = 60_000;

/** Checks, once per virtual second, the invariants that must hold even during faults. */
export class Monitor {
  readonly #world: World;
  readonly #findings: Findings;
  readonly #clients: readonly SimClient[];
  /** When the last fault on each machine ends. */
  readonly #faultEndMs = new Map<string, number>();
  #globalFaultEndMs = 0;
  #faultSeenMs = 0;
  readonly #clientPausedMs = new Map<string, number>();
  readonly #work = new WorkWatch();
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
        this.#recordFault(fault);
      });
    }
    this.#next();
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Records that a node started or stopped, which its peers need time to notice. */
  touched(run: NodeRun): void {
    this.#recordMachineFault(run.machine.name, this.#nowMs());
  }

  #next(): void {
    this.#world.cluster.scheduler.after(POLL_MS, () => {
      if (this.#stopped) return;
      this.#check();
      this.#next();
    });
  }

  #check(): void {
    const running = this.#world.cluster.running();
    for (const run of running) this.#checkQueues(run);
    for (const run of running) this.#work.check(run, this.#findings);
    for (const client of this.#clients) this.#checkClient(client);
    this.#checkClocks(running);
    const faultFree = running.filter((run) => this.#isFaultFree(run.machine.name));
    // A fault on one node can feed the hints of all others.
    if (faultFree.length < running.length) this.#faultSeenMs = this.#nowMs();
    for (const run of running)
      checkBacklogs(run, this.#findings, this.#nowMs() - this.#faultSeenMs);
    // A removed node exits as soon as it learns of its removal, which its peers may learn later.
    const members = newestViewOf(this.#world.cluster)?.metadata.members ?? [];
    const names = new Set(faultFree.map((run) => run.machine.name));
    const expected = members.filter(({ name, state }) => state !== 'removed' && names.has(name));
    const ids = new Set(expected.map(({ nodeId }) => nodeId));
    for (const run of faultFree) this.#checkLiveness(run, ids);
  }

  /** Checks that no node takes a time for the cluster's that only one host has ever shown. */
  #checkClocks(running: readonly NodeRun[]): void {
    const [, secondMs] = this.#world.clocks.peaksOfHosts();
    if (secondMs === undefined) return;
    for (const { node, machine } of running) {
      const aheadMs = (node.commonWallMs() ?? 0) - secondMs;
      if (aheadMs <= LONE_CLOCK_MS) continue;
      const message = `${machine.name} follows a time that is ${Math.round(aheadMs)} ms ahead of every host but one`;
      this.#findings.add('lone-clock-followed', message);
    }
  }

  #checkQueues({ machine, metrics }: NodeRun): void {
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

  #checkClient(client: SimClient): void {
    const nowMs = this.#nowMs();
    if (client.process.paused()) this.#clientPausedMs.set(client.name, nowMs);
    const open = client.open();
    if (open === undefined) return;
    const sinceMs = Math.max(
      open.startMs,
      client.headSinceMs,
      this.#clientPausedMs.get(client.name) ?? 0,
    );
    if (nowMs - sinceMs <= LIMITS.clientTotalMs + LATE_MS) return;
    const message = `${client.name} has waited for its ${open.kind} of ${open.key} for ${nowMs - sinceMs} ms`;
    this.#findings.add('waits-for-ever', message, { key: open.key, operations: [open.id] });
  }

  #checkLiveness(run: NodeRun, faultFree: ReadonlySet<string>): void {
    const { locationOf } = this.#world.cluster;
    for (const other of run.node.admin.describe().nodes) {
      if (other.liveness !== 'down' || !faultFree.has(other.nodeId)) continue;
      // A cut between data centres excuses no death within one.
      const dcs = [run.machine.name, other.name].map((name) => locationOf(name).dc);
      if (dcs[0] !== dcs[1] && !dcs.every((dc) => this.#isFaultFree(dc))) continue;
      const message = `${run.machine.name} considers ${other.name} down, but neither has had a fault for ${FAULT_FREE_MS} ms`;
      this.#findings.add('false-death', message);
    }
  }

  #isFaultFree(name: string): boolean {
    const untilMs = Math.max(this.#globalFaultEndMs, this.#faultEndMs.get(name) ?? 0);
    return this.#nowMs() > untilMs + FAULT_FREE_MS;
  }

  #recordFault(fault: Fault): void {
    const untilMs = this.#nowMs() + (hasDuration(fault) ? fault.forMs : 0);
    if (fault.kind === 'network') {
      if (fault.loss <= HARMLESS_LOSS && fault.latencyFactor <= HARMLESS_LATENCY) return;
      this.#globalFaultEndMs = Math.max(this.#globalFaultEndMs, untilMs);
      return;
    }
    // A fault at either end of a link can explain the silence.
    for (const machine of machinesOf(fault)) this.#recordMachineFault(machine, untilMs);
  }

  #recordMachineFault(machine: string, untilMs: number): void {
    const known = this.#faultEndMs.get(machine) ?? 0;
    this.#faultEndMs.set(machine, Math.max(known, untilMs));
  }

  #nowMs(): number {
    return this.#world.cluster.scheduler.nowMs();
  }
}
