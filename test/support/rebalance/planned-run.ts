import { KvError } from '../../../src/core/errors.js';
import type { TopologyChange } from '../../../src/core/rebalance/topology-views.js';
import { eachTurn } from '../../../src/host/turn.js';
import type { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { assert } from '../../../src/stdx/assert.js';
import { ChangingCluster, KEYS, MOVE_MS } from '../cluster/changing-cluster.js';
import { firstValueOf, SteadyClient } from './steady-client.js';

/** A ring change that is run repeatedly, with a different crash point each time. */
export interface CrashedPlan {
  readonly name: string;
  /** The initial node count, excluding `joiner`. */
  readonly nodes: number;
  readonly joiner?: string;
  readonly change: TopologyChange;
  /** The expected members after the plan. */
  readonly members: readonly string[];
}

/** Few vnodes keep runs cheap. A long cycle keeps background repair out of them. */
const OPTIONS = { vnodes: 4, repairCycleMs: 86_400_000 };
/** The virtual-time limit for preparing a cluster. */
const PREPARED_MS = 60_000;
/** The virtual time that a new cluster needs to repair all ranges. */
const REPAIRED_MS = 20_000;
/** How long all nodes stay down after one has missed writes. */
const DOWN_MS = 5_000;
/**
 * Disk latencies, so that a node can crash while it waits for its disk. Reads are instant: delaying
 * them would cost a third more and add almost no crash points.
 */
const DISK_MS = { probe: 0, read: 0, write: 0.1, sync: 0.1, file: 0.1 };
/** The polling interval for expensive conditions. */
const POLL_MS = 500;

const prepared = new Map<CrashedPlan, Promise<ReadonlyMap<string, MemoryDisk>>>();

/**
 * Returns the cached disks of a cluster before the plan. Starting from them costs a fifth of
 * building a new cluster.
 */
function disksFor(plan: CrashedPlan): Promise<ReadonlyMap<string, MemoryDisk>> {
  const known = prepared.get(plan) ?? prepare(plan);
  prepared.set(plan, known);
  return known;
}

async function prepare({ nodes, joiner }: CrashedPlan): Promise<ReadonlyMap<string, MemoryDisk>> {
  const cluster = await ChangingCluster.of(nodes, 5, (fresh) => {
    fresh.startOptions = OPTIONS;
  });
  // Let the initial repair finish. The next one is a day later.
  await cluster.scheduler.advance(REPAIRED_MS);
  const names = cluster.running().map(({ machine }) => machine.name);
  for (const [i, name] of names.entries()) {
    const keys = KEYS.filter((_, place) => place % names.length === i);
    await writeWithout(cluster, name, keys);
  }
  if (joiner !== undefined) await cluster.join(joiner);
  assert(cluster.scheduler.nowMs() < PREPARED_MS, 'the cluster is prepared in time');
  for (const { machine } of cluster.running()) cluster.kill(machine.name);
  return new Map(cluster.machines().map(({ name, disk }) => [name, disk]));
}

/**
 * Overwrites keys while one node is isolated, then kills all nodes before they notice the missed
 * writes. Only a bare quorum has each write, so a plan loses it by copying from the wrong owner or
 * from too few.
 */
async function writeWithout(
  cluster: ChangingCluster,
  deaf: string,
  keys: readonly string[],
): Promise<void> {
  const names = cluster.running().map(({ machine }) => machine.name);
  const coordinator = names.find((name) => name !== deaf);
  assert(coordinator !== undefined, 'another node is running');
  cluster.isolate(deaf);
  for (const key of keys) await cluster.put(coordinator, key, firstValueOf(key));
  for (const name of names) cluster.kill(name);
  cluster.network.healAll();
  // Each start reserves a few seconds of timestamps ahead of the clock.
  await cluster.scheduler.advance(DOWN_MS);
  for (const name of names) cluster.launch(name);
  await cluster.until(() => cluster.isSettled(names.length));
}

/**
 * A cluster that runs a plan under light load. The same plan and victim always produce the same
 * events.
 */
export class PlannedRun {
  readonly cluster: ChangingCluster;
  readonly #client: SteadyClient;
  readonly #plan: CrashedPlan;
  readonly #victim: string;
  /** A node that neither crashes nor leaves. */
  readonly #requested: string;
  #requestState: 'under way' | 'accepted' | 'failed' = 'under way';
  #firstEvent = 0;

  private constructor(cluster: ChangingCluster, plan: CrashedPlan, victim: string) {
    this.cluster = cluster;
    this.#client = new SteadyClient(cluster);
    this.#plan = plan;
    this.#victim = victim;
    this.#requested = victim === 'n1' ? 'n3' : 'n1';
  }

  static async of(plan: CrashedPlan, victim: string): Promise<PlannedRun> {
    const disks = await disksFor(plan);
    const cluster = new ChangingCluster(new Scheduler(eachTurn), 5);
    // Advance past the time at which the disks were written.
    await cluster.scheduler.advance(PREPARED_MS);
    cluster.startOptions = OPTIONS;
    for (const [name, disk] of disks) cluster.addMachine(name, disk.copy());
    for (const name of disks.keys()) cluster.launch(name);
    await cluster.until(() => cluster.isSettled(disks.size));
    cluster.diskDelayMs = (_machine, step) => DISK_MS[step];
    return new PlannedRun(cluster, plan, victim);
  }

  /** Submits the change and starts the client, without running any events. */
  begin(): void {
    this.#firstEvent = this.cluster.scheduler.executed();
    this.#client.start();
    this.#sendRequest();
  }

  /** Returns the number of events since the change was submitted. */
  events(): number {
    return this.cluster.scheduler.executed() - this.#firstEvent;
  }

  /** Whether the plan started and every running node has seen it finish. */
  isPlanDone(): boolean {
    const nodes = this.cluster.running().map(({ node }) => node);
    const isDone = nodes.every(({ metadata }) => metadata.current()?.metadata.plan === undefined);
    return this.#requestState === 'accepted' && isDone;
  }

  /** Whether all running nodes have deleted their unowned records. */
  isClean(): boolean {
    return this.cluster.running().every(({ machine: { name } }) => {
      const isOwn = (key: string): boolean =>
        this.cluster.replicas(this.#requested, key).includes(name);
      return this.cluster.keysOn(name).every(isOwn);
    });
  }

  /**
   * Advances time. Suspends the client once the plan is done, because no data moves and the client
   * dominates the cost.
   */
  async pass(durationMs: number): Promise<void> {
    const { scheduler } = this.cluster;
    const endMs = scheduler.nowMs() + durationMs;
    if (await scheduler.reached(() => this.isPlanDone(), durationMs)) await this.#client.stop();
    await scheduler.advance(endMs - scheduler.nowMs());
    this.#client.start();
  }

  /** Restarts the victim. It exits again if it has been removed. */
  async restart(): Promise<void> {
    const run = this.cluster.launch(this.#victim);
    await this.cluster.until(() => run.isUp() || run.ended() !== undefined);
  }

  /**
   * Finishes the run. Returns the problem, or undefined if the plan completed without data loss.
   */
  async problem(): Promise<string | undefined> {
    const { cluster } = this;
    await this.#requestIsAccepted();
    await cluster.planEnds();
    await this.#client.stop();
    const found = this.#client.wrong ?? this.#client.lost();
    if (found !== undefined) return found;
    const members = cluster.members(this.#requested);
    if (members.join() !== this.#plan.members.join()) return `the members are ${members.join()}`;
    const staying = members.filter((member) => member.endsWith('normal')).length;
    const endMs = cluster.scheduler.nowMs() + MOVE_MS;
    while (cluster.running().length !== staying || !this.isClean()) {
      if (cluster.scheduler.nowMs() >= endMs) return 'a node still has unowned data';
      await cluster.scheduler.advance(POLL_MS);
    }
    return undefined;
  }

  /**
   * Resubmits the change until the plan is running or done, because a crash may lose the request or
   * its response.
   */
  async #requestIsAccepted(): Promise<void> {
    const { cluster } = this;
    const endMs = cluster.scheduler.nowMs() + MOVE_MS;
    await cluster.until(() => this.#requestState !== 'under way');
    while (this.#requestState === 'failed' && !this.#hasBegun()) {
      assert(cluster.scheduler.nowMs() < endMs, 'the change is accepted once all nodes are up');
      await cluster.scheduler.advance(POLL_MS);
      this.#sendRequest();
      await cluster.until(() => this.#requestState !== 'under way');
    }
  }

  #hasBegun(): boolean {
    const { plan, ended } = this.cluster.view(this.#requested).metadata;
    return (plan ?? ended) !== undefined;
  }

  #sendRequest(): void {
    const { change } = this.#plan;
    const { topology } = this.cluster.at(this.#requested).node.admin;
    const commit = change.action !== 'commit';
    this.#requestState = 'under way';
    topology.change({ change, checks: 'strict', commit, dryRun: false }, 5_000).then(
      () => {
        this.#requestState = 'accepted';
      },
      (error: unknown) => {
        if (!(error instanceof KvError)) throw error;
        this.#requestState = 'failed';
      },
    );
  }
}
