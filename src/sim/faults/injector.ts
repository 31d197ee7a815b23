import type { Random } from '../../env/random.js';
import type { MemoryDisk } from '../memory-disk.js';
import type { DiskStep } from '../memory-storage.js';
import type { World } from '../run/world.js';
import type { SimProcess } from '../sim-process.js';
import { drawnSurvivors } from '../survivors.js';
import { damageLastFrame, loseStore } from './data-loss.js';
import { DiskFaults } from './disk-faults.js';
import { hasDuration, machinesOf, type FaultOf } from './fault-parts.js';
import type { Fault, ScheduledFault } from './fault.js';
import { formatFault } from './format-scenario.js';
import { NetworkFaults } from './network-faults.js';

export interface InjectorParts {
  /** Returns the duration of one operation on a healthy disk. */
  readonly diskMs: (step: DiskStep) => number;
  /** What the operator does on schedule. Each returns whether a node was running. */
  readonly join: () => boolean;
  readonly status: () => boolean;
  /** Returns whether the workload has such clients. */
  readonly calls: () => boolean;
  /** Called when a fault has taken effect. */
  readonly onInjected: (fault: Fault) => void;
}

/** Injects scheduled faults into a simulated world and reverts them when they end. */
export class FaultInjector {
  readonly #world: World;
  readonly #parts: InjectorParts;
  readonly #random: Random;
  readonly #network: NetworkFaults;
  readonly #disks: DiskFaults;
  readonly #injected = new Map<Fault['kind'], number>();

  constructor(world: World, random: Random, parts: InjectorParts) {
    this.#parts = parts;
    this.#world = world;
    this.#random = random;
    this.#network = new NetworkFaults(world);
    const kill = (node: string): void => {
      this.#kill(node, 'lost');
    };
    this.#disks = new DiskFaults({ world, random, stepMs: parts.diskMs, kill });
  }

  /** Number of faults that took effect, by kind. */
  injected(): ReadonlyMap<Fault['kind'], number> {
    return this.#injected;
  }

  /** True if the process runs from a stale or cloned disk. */
  isImpostor(process: SimProcess): boolean {
    return this.#disks.isImpostor(process);
  }

  /** True for an impostor's disk, which does not hold the node's current data. */
  isWrongDisk(disk: MemoryDisk): boolean {
    return this.#disks.isWrongDisk(disk);
  }

  /** Schedules the faults relative to the current time. */
  schedule(faults: readonly ScheduledFault[]): void {
    for (const scheduled of faults) {
      this.#disks.prepare(scheduled);
      this.#after(scheduled.atMs, () => {
        this.#inject(scheduled);
      });
    }
  }

  /** Ends all faults: heals the network, corrects clocks and starts stopped nodes. */
  healAll(): void {
    const { cluster, clients, clocks, supervisor } = this.#world;
    this.#network.heal();
    this.#disks.heal();
    clocks.sample();
    for (const { process } of cluster.processes()) if (process.paused()) process.resume();
    for (const process of clients.values()) if (process.paused()) process.resume();
    for (const { clock } of [...cluster.machines(), ...clients.values()]) clock.setRight();
    clocks.sample();
    for (const { name } of cluster.machines()) supervisor.ensure(name);
  }

  #inject(scheduled: ScheduledFault): void {
    const { fault } = scheduled;
    this.#world.cluster.scheduler.trace.text(fault.kind);
    const machines = new Set(machinesOf(fault));
    const who = machines.size === 1 ? ([...machines][0] ?? 'all') : 'all';
    this.#world.timeline.add(
      who,
      `FAULT ${formatFault(fault)}`,
      hasDuration(fault) ? fault.forMs : undefined,
    );
    if (this.#applyFault(fault, scheduled)) {
      this.#injected.set(fault.kind, (this.#injected.get(fault.kind) ?? 0) + 1);
      this.#parts.onInjected(fault);
    } else this.#record(who, `is unaffected: ${fault.kind} had no target`);
  }

  /** Returns whether the fault had a target. */
  #applyFault(fault: Fault, scheduled: ScheduledFault): boolean {
    switch (fault.kind) {
      case 'crash':
        return this.#crash(fault);
      case 'restart':
        return this.#restart(fault);
      case 'pause':
        return this.#pause(fault);
      case 'partition':
        this.#network.partition(fault);
        break;
      case 'clog':
        this.#network.clog(fault);
        break;
      case 'network':
        this.#network.degrade(fault);
        break;
      case 'reset':
        this.#world.cluster.network.reset(fault.from, fault.to);
        break;
      case 'clock-jump':
        this.#jump(fault);
        break;
      case 'clock-drift':
        this.#clockOf(fault.machine).drift(fault.partsPerMillion);
        break;
      case 'disk-slow':
        this.#disks.slow(fault);
        break;
      case 'disk-fail':
        this.#disks.fail(fault);
        break;
      case 'disk-hang':
        this.#disks.hang(fault);
        break;
      case 'disk-full':
        this.#disks.fill(fault);
        break;
      case 'lose-store':
      case 'rot-tail':
        return this.#loseData(fault);
      case 'rot':
        return this.#disks.rot(fault);
      case 'rollback':
        return this.#disks.rollBack(scheduled, fault);
      case 'restore':
      case 'copy':
        return this.#disks.restore(scheduled, fault);
      case 'clone':
        return this.#disks.clone(scheduled, fault);
      case 'join':
      case 'calls':
      case 'status':
        return this.#parts[fault.kind]();
    }
    return true;
  }

  #crash({ node, forMs, underWay }: FaultOf<'crash'>): boolean {
    const runs = this.#world.cluster.find(node) !== undefined;
    this.#down(node, forMs);
    this.#kill(node, underWay);
    return runs;
  }

  #loseData({ kind, node, forMs }: FaultOf<'lose-store' | 'rot-tail'>): boolean {
    const { cluster } = this.#world;
    if (cluster.find(node)?.isUp() !== true) return false;
    this.#down(node, forMs);
    cluster.kill(node, 'lost');
    const { disk } = cluster.machine(node);
    if (kind === 'lose-store') loseStore(disk);
    else damageLastFrame(disk, this.#random.nextFloat());
    // A node also refuses to start if its index shows that the damaged frame was durable.
    cluster.acceptingLoss.add(node);
    return true;
  }

  #restart({ node, forMs }: FaultOf<'restart'>): boolean {
    const { cluster } = this.#world;
    if (cluster.find(node)?.isUp() !== true) return false;
    this.#down(node, forMs);
    // The drain never settles if the node is killed first. A rejection is a bug and stops the
    // simulation.
    void cluster.drain(node).then(() => {
      this.#record(node, 'has drained and stopped');
      this.#world.supervisor.ensure(node);
    });
    return true;
  }

  #pause({ machine, forMs }: FaultOf<'pause'>): boolean {
    const process = this.#processOf(machine);
    if (process === undefined) return false;
    process.pause();
    this.#after(forMs, () => {
      if (process.paused()) process.resume();
    });
    return true;
  }

  #jump({ machine, byMs }: FaultOf<'clock-jump'>): void {
    this.#world.clocks.sample();
    this.#clockOf(machine).jump(byMs);
    this.#world.clocks.sample();
  }

  /** Prevents the supervisor from starting a node for `forMs`. */
  #down(node: string, forMs: number): void {
    const { supervisor } = this.#world;
    supervisor.hold(node);
    this.#after(forMs, () => {
      supervisor.release(node);
    });
  }

  /** Kills a node's process if it is running. Some or all of its unsynced writes survive. */
  #kill(node: string, underWay: 'lost' | 'kept'): void {
    if (this.#world.cluster.find(node) === undefined) return;
    this.#world.cluster.kill(node, underWay === 'kept' ? 'kept' : drawnSurvivors(this.#random));
  }

  #processOf(machine: string): SimProcess | undefined {
    return this.#world.cluster.find(machine)?.process ?? this.#world.clients.get(machine);
  }

  #clockOf(machine: string): SimProcess['clock'] {
    return this.#world.clients.get(machine)?.clock ?? this.#world.cluster.machine(machine).clock;
  }

  #after(delayMs: number, run: () => void): void {
    this.#world.cluster.scheduler.after(delayMs, run);
  }

  #record(who: string, what: string): void {
    this.#world.timeline.add(who, what);
  }
}
