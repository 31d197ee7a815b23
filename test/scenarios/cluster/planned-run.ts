import { KvError } from '../../../src/core/errors.js';
import type { TopologyChange } from '../../../src/core/views/topology-views.js';
import { eachTurn } from '../../../src/node/io/turn.js';
import type { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { assert } from '../../../src/stdx/assert.js';
import { ChangingCluster, KEYS, MOVE_MS } from './changing-cluster.js';
import { firstValueOf, SteadyClient } from './steady-client.js';

/** A change of the ring that is tried again and again, with a crash at another moment each time. */
export interface CrashedPlan {
  readonly name: string;
  /** Nodes that the cluster has before, and one that joins it if it is named. */
  readonly nodes: number;
  readonly joiner?: string;
  readonly change: TopologyChange;
  /** What the members are in the end. */
  readonly members: readonly string[];
}

/** Few vnodes make a run cheap. What is repaired besides the plan is no part of it. */
const OPTIONS = { vnodes: 4, repairCycleMs: 86_400_000 };
/** Virtual time within which a cluster is made. */
const PREPARED_MS = 60_000;
/** Virtual time in which a new cluster has repaired all ranges. */
const REPAIRED_MS = 20_000;
/** How long all nodes are down after writes that one has missed. */
const DOWN_MS = 5_000;
/**
 * What the disks take for each step, in ms, so that a node can crash while it waits for them. Reads take none: they would cost a third more, and split hardly
 * any event in which a node acts.
 */
const DISK_MS = { read: 0, write: 0.1, sync: 0.1, file: 0.1 };
/** How often it is looked whether something has come about that costs much to look for. */
const LOOK_MS = 500;

const prepared = new Map<CrashedPlan, Promise<ReadonlyMap<string, MemoryDisk>>>();

/** The disks of a cluster before the plan: to start it from them costs a fifth of making it anew. */
function disksFor(plan: CrashedPlan): Promise<ReadonlyMap<string, MemoryDisk>> {
  const known = prepared.get(plan) ?? prepare(plan);
  prepared.set(plan, known);
  return known;
}

async function prepare({ nodes, joiner }: CrashedPlan): Promise<ReadonlyMap<string, MemoryDisk>> {
  const cluster = await ChangingCluster.of(nodes, 5, (fresh) => {
    fresh.startOptions = OPTIONS;
  });
  // What was never repaired is repaired first; the next time is a day later.
  await cluster.scheduler.advance(REPAIRED_MS);
  const names = cluster.running().map(({ machine }) => machine.name);
  for (const [i, name] of names.entries()) {
    const keys = KEYS.filter((_, place) => place % names.length === i);
    await writeWithout(cluster, name, keys);
  }
  if (joiner !== undefined) await cluster.join(joiner);
  assert(cluster.scheduler.nowMs() < PREPARED_MS, 'a cluster is soon made');
  for (const { machine } of cluster.running()) cluster.kill(machine.name);
  return new Map(cluster.machines().map(({ name, disk }) => [name, disk]));
}

/**
 * Overwrites keys while one node hears nothing, and ends all nodes before anybody notes that: no more copies are left than the
 * acknowledgements promise, and whatever copies an owner that has none, or takes one too few along, loses a write.
 */
async function writeWithout(
  cluster: ChangingCluster,
  deaf: string,
  keys: readonly string[],
): Promise<void> {
  const names = cluster.running().map(({ machine }) => machine.name);
  const coordinator = names.find((name) => name !== deaf);
  assert(coordinator !== undefined, 'it is not alone');
  cluster.isolate(deaf);
  for (const key of keys) await cluster.put(coordinator, key, firstValueOf(key));
  for (const name of names) cluster.kill(name);
  cluster.network.healAll();
  // Each start reserves some seconds of stamps ahead of the clock.
  await cluster.scheduler.advance(DOWN_MS);
  for (const name of names) cluster.launch(name);
  await cluster.until(() => cluster.isSettled(names.length));
}

/** A cluster under a light load from the moment at which a plan is ordered. The same plan and victim give the same run, event by event. */
export class PlannedRun {
  readonly cluster: ChangingCluster;
  readonly #client: SteadyClient;
  readonly #plan: CrashedPlan;
  readonly #victim: string;
  /** A node that neither crashes nor leaves. */
  readonly #asked: string;
  #order: 'under way' | 'accepted' | 'failed' = 'under way';
  #firstEvent = 0;

  private constructor(cluster: ChangingCluster, plan: CrashedPlan, victim: string) {
    this.cluster = cluster;
    this.#client = new SteadyClient(cluster);
    this.#plan = plan;
    this.#victim = victim;
    this.#asked = victim === 'n1' ? 'n3' : 'n1';
  }

  static async of(plan: CrashedPlan, victim: string): Promise<PlannedRun> {
    const disks = await disksFor(plan);
    const cluster = new ChangingCluster(new Scheduler(eachTurn), 5);
    // The disks are of a time that was later than the beginning.
    await cluster.scheduler.advance(PREPARED_MS);
    cluster.startOptions = OPTIONS;
    for (const [name, disk] of disks) cluster.addMachine(name, disk.copy());
    for (const name of disks.keys()) cluster.launch(name);
    await cluster.until(() => cluster.isSettled(disks.size));
    cluster.diskDelayMs = (_machine, step) => DISK_MS[step];
    return new PlannedRun(cluster, plan, victim);
  }

  /** Orders the change, and lets the client work; no event runs yet. */
  begin(): void {
    this.#firstEvent = this.cluster.scheduler.executed();
    this.#client.start();
    this.#giveOrder();
  }

  /** Events since the order. */
  events(): number {
    return this.cluster.scheduler.executed() - this.#firstEvent;
  }

  /** The plan was begun, and nobody who runs knows of it any more. */
  isPlanDone(): boolean {
    const nodes = this.cluster.running().map(({ node }) => node);
    const isDone = nodes.every(({ metadata }) => metadata.current()?.metadata.plan === undefined);
    return this.#order === 'accepted' && isDone;
  }

  /** Nobody who runs holds records of others. */
  isClean(): boolean {
    return this.cluster.running().every(({ machine: { name } }) => {
      const isOwn = (key: string): boolean =>
        this.cluster.replicas(this.#asked, key).includes(name);
      return this.cluster.keysOn(name).every(isOwn);
    });
  }

  /** Lets time pass. The client rests once the plan is done: nothing moves any more, and it is most of the work. */
  async pass(durationMs: number): Promise<void> {
    const { scheduler } = this.cluster;
    const endMs = scheduler.nowMs() + durationMs;
    if (await scheduler.reached(() => this.isPlanDone(), durationMs)) await this.#client.stop();
    await scheduler.advance(endMs - scheduler.nowMs());
    this.#client.start();
  }

  /** Starts the victim again; one that was removed meanwhile ends by itself. */
  async restart(): Promise<void> {
    const run = this.cluster.launch(this.#victim);
    await this.cluster.until(() => run.isUp() || run.ended() !== undefined);
  }

  /** What is wrong in the end; undefined when the plan has ended as it should, with all data. */
  async problem(): Promise<string | undefined> {
    const { cluster } = this;
    await this.#orderIsAccepted();
    await cluster.planEnds();
    await this.#client.stop();
    const found = this.#client.wrong ?? this.#client.lost();
    if (found !== undefined) return found;
    const members = cluster.members(this.#asked);
    if (members.join() !== this.#plan.members.join()) return `the members are ${members.join()}`;
    const staying = members.filter((member) => member.endsWith('normal')).length;
    const endMs = cluster.scheduler.nowMs() + MOVE_MS;
    while (cluster.running().length !== staying || !this.isClean()) {
      if (cluster.scheduler.nowMs() >= endMs) return 'a node keeps what it has lost';
      await cluster.scheduler.advance(LOOK_MS);
    }
    return undefined;
  }

  /** A crash may take the order with it, or the answer: it is given again until the plan runs, or has ended. */
  async #orderIsAccepted(): Promise<void> {
    const { cluster } = this;
    const endMs = cluster.scheduler.nowMs() + MOVE_MS;
    await cluster.until(() => this.#order !== 'under way');
    while (this.#order === 'failed' && !this.#hasBegun()) {
      assert(cluster.scheduler.nowMs() < endMs, 'an order is accepted once all nodes are there');
      await cluster.scheduler.advance(LOOK_MS);
      this.#giveOrder();
      await cluster.until(() => this.#order !== 'under way');
    }
  }

  #hasBegun(): boolean {
    const members = this.cluster.members(this.#asked);
    const { plan } = this.cluster.view(this.#asked).metadata;
    return plan !== undefined || members.join() === this.#plan.members.join();
  }

  #giveOrder(): void {
    const { change } = this.#plan;
    const { topology } = this.cluster.at(this.#asked).node.admin;
    const commit = change.action !== 'commit';
    this.#order = 'under way';
    topology.change({ change, checks: 'strict', commit, dryRun: false }, 5_000).then(
      () => {
        this.#order = 'accepted';
      },
      (error: unknown) => {
        if (!(error instanceof KvError)) throw error;
        this.#order = 'failed';
      },
    );
  }
}
