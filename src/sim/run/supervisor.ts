import { KvError, refusesIdentity } from '../../core/errors.js';
import type { NodeIntent } from '../../node/wiring/open-directory.js';
import type { NodeRun } from '../node-run.js';
import type { Scheduler } from '../scheduler.js';
import type { SimCluster } from '../sim-cluster.js';

/** Delay before restarting a node that exited. */
const RESTART_MS = 2_000;

/**
 * Keeps simulated nodes running, like a service manager. A fault can hold a node down temporarily.
 */
export class Supervisor {
  readonly #cluster: SimCluster;
  readonly #scheduler: Scheduler;
  readonly #holds = new Map<string, number>();
  /** Start intents of the nodes that joined later. */
  readonly #intents = new Map<string, NodeIntent>();
  readonly #copies = new Set<string>();
  #starts = 0;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
    this.#scheduler = cluster.scheduler;
  }

  /** Number of starts so far. */
  starts(): number {
    return this.#starts;
  }

  /** Supervises an additional node, which starts with this intent. */
  adopt(name: string, intent: NodeIntent): void {
    this.#intents.set(name, intent);
  }

  isAdopted(name: string): boolean {
    return this.#intents.has(name);
  }

  /** Prevents a node from restarting. Each `hold` needs a matching `release`. */
  hold(name: string): void {
    this.#holds.set(name, (this.#holds.get(name) ?? 0) + 1);
  }

  /** Releases one hold. Releasing the last one starts the node if it is not running. */
  release(name: string): void {
    const holds = (this.#holds.get(name) ?? 0) - 1;
    if (holds > 0) this.#holds.set(name, holds);
    else this.#holds.delete(name);
    this.ensure(name);
  }

  isHeld(name: string): boolean {
    return this.#holds.has(name);
  }

  /** Starts a node unless it is running or held. */
  ensure(name: string): void {
    if (this.isHeld(name) || this.#cluster.find(name) !== undefined) return;
    this.#starts += 1;
    this.#cluster.launch(name, this.#intents.get(name));
  }

  /** Acts as the operator of a copy whose original is lost. */
  acceptRollbackIfRefused(name: string): void {
    this.#copies.add(name);
  }

  /** Restarts a node that exited, unless its identity was rejected. */
  failed(run: NodeRun, error: Error): void {
    if (error instanceof KvError && refusesIdentity(error.code)) {
      if (!this.#copies.delete(run.machine.name)) return;
      this.#cluster.acceptingRollback.add(run.machine.name);
    }
    this.#scheduler.after(RESTART_MS, () => {
      this.ensure(run.machine.name);
    });
  }
}
