import { KvError } from '../../core/errors.js';
import type { ClusterMetadata, Member } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { isUrgent, type PlannedChange } from '../../core/rebalance/topology-plan.js';
import type { TopologyChange, TopologyChangeRequest } from '../../core/rebalance/topology-views.js';
import type { Random } from '../../env/random.js';
import { dcOf, namesOf } from '../faults/machine-list.js';
import { newestViewOf } from '../newest-view.js';
import type { NodeRun } from '../node-run.js';
import { peerAddressOf } from '../sim-machine.js';
import { drawnSurvivors } from '../survivors.js';
import { pick } from '../workload/key-space.js';
import type { Findings } from './findings.js';
import { ForgetDrill } from './forget-drill.js';
import type { World } from './world.js';

/** Mean time between operator actions. */
const TURN_MS = 12_000;
const COMMAND_MS = 5_000;
/** The operator keeps the number of range owners within these bounds. */
const MIN_OWNERS = 4;
const MAX_OWNERS = 7;
/** With several data centres, each grows to one more than this, and then shrinks to this. */
const DC_OWNERS = 3;
/** Maximum downtime when the operator kills a newly joined node. */
const MAX_DOWNTIME_MS = 15_000;
/** Time allowed for a plan to finish after the last fault. */
const END_MS = 180_000;
const POLL_MS = 1_000;
/** Time allowed for a starting node to come up or exit. */
const START_MS = 30_000;

/** Ring changes requested, by kind. */
export type RingChanges = Readonly<Record<string, number>>;

interface RingOperatorParts {
  readonly findings: Findings;
  /** True if this run corrupts records. */
  readonly hasRot: boolean;
  readonly nodes: number;
  readonly dcs: number;
}

/**
 * Changes the ring during the workload and its faults. Each plan has one or more joins, departures
 * or replication changes. The operator also pauses and cancels plans and kills joining nodes.
 * Occasionally it kills a node permanently, also during a plan, then removes or replaces it. Acknowledged data must
 * survive all of this.
 */
export class RingOperator {
  /** While set, the operator begins nothing. */
  isHeld = false;
  readonly #world: World;
  readonly #random: Random;
  readonly #findings: Findings;
  readonly #hasRot: boolean;
  readonly #dcs: number;
  readonly #counts = new Map<string, number>();
  #nextNode: number;
  #namespace = '';
  /** A permanently killed node that awaits removal or replacement. */
  #dead: string | undefined;
  /** Why the last command was rejected. */
  #refusal = '';
  #stopped = false;
  #drill: ForgetDrill | undefined;

  constructor(world: World, random: Random, { findings, hasRot, nodes, dcs }: RingOperatorParts) {
    this.#world = world;
    this.#random = random;
    this.#findings = findings;
    this.#hasRot = hasRot;
    this.#dcs = dcs;
    this.#nextNode = nodes + 1;
  }

  /** Begins with a `ForgetDrill`. Call it before the first write. */
  async beginDrill(): Promise<void> {
    const change = this.command.bind(this);
    this.#drill = new ForgetDrill({ world: this.#world, random: this.#random, change });
    await this.#drill.start({ mayLoseThird: !this.#hasRot && this.#dcs === 1 });
  }

  /** Starts the operator. Replication changes apply to `namespace`. */
  start(namespace = 'default'): void {
    this.#namespace = namespace;
    this.#next();
  }

  /** Adds a node, and commits its join without the checks. Returns false if no node is running. */
  joinNow(): boolean {
    const name = this.#join();
    if (name !== undefined) this.#commitJoin(name);
    return name !== undefined;
  }

  #commitJoin(name: string): void {
    const { cluster } = this.#world;
    cluster.scheduler.after(POLL_MS, () => {
      const metadata = newestViewOf(cluster)?.metadata;
      const state = metadata?.members.find((member) => member.name === name)?.state;
      if (this.#stopped || (state ?? 'joining') !== 'joining') return;
      if (state !== undefined && metadata?.plan === undefined)
        this.command({ action: 'commit' }, { checks: 'skip' });
      this.#commitJoin(name);
    });
  }

  /** Stops making changes. Running plans continue. */
  stop(): void {
    this.#stopped = true;
  }

  changes(): RingChanges {
    return Object.fromEntries(this.#counts);
  }

  /** Drives staged changes and the running plan to completion. */
  async finish(): Promise<void> {
    const { cluster } = this.#world;
    this.#drill?.end();
    await this.#finish();
    // Wait for starting nodes, whose metadata is not available yet.
    const isUp = (run: NodeRun): boolean => run.isUp();
    await cluster.scheduler.reached(() => cluster.processes().every(isUp), START_MS);
    for (const run of cluster.running())
      if (this.#isStranded(run)) this.#world.supervisor.hold(run.machine.name);
    for (const run of cluster.running()) if (this.#isStranded(run)) cluster.kill(run.machine.name);
  }

  /**
   * Whether a node was removed while down and knows no remaining member that could inform it. An
   * operator must stop such a node.
   */
  #isStranded({ node, machine }: NodeRun): boolean {
    const { cluster } = this.#world;
    const now = newestViewOf(cluster)?.metadata.members ?? [];
    const isGone = (id: string): boolean =>
      now.some(({ nodeId, state }) => nodeId === id && state === 'removed');
    const known = node.metadata.current()?.metadata.members ?? [];
    const isRemoved = now.some(({ name, state }) => name === machine.name && state === 'removed');
    return (
      isRemoved &&
      known.every(
        ({ nodeId, name, state }) => state === 'removed' || name === machine.name || isGone(nodeId),
      )
    );
  }

  /** Moves the staged changes or the running plan on. Returns true if there are none. */
  settle(): boolean {
    const metadata = newestViewOf(this.#world.cluster)?.metadata;
    if (metadata !== undefined) this.#raise(metadata);
    if (metadata?.plan === undefined && metadata?.staged === undefined) return true;
    if (metadata.plan === undefined) this.command({ action: 'commit' });
    else if (metadata.plan.paused) this.command({ action: 'resume', plan: metadata.plan.id });
    return false;
  }

  async #finish(): Promise<void> {
    const { cluster } = this.#world;
    for (let waitedMs = 0; waitedMs < END_MS; waitedMs += POLL_MS) {
      if (this.settle()) return;
      await cluster.scheduler.advance(POLL_MS);
    }
    const { plan, staged = [] } = newestViewOf(cluster)?.metadata ?? {};
    const left =
      plan === undefined
        ? `${staged.length} changes are staged`
        : `plan ${plan.id} is in step ${plan.step}`;
    const waits = cluster.running().flatMap(({ node, machine }) => {
      const { report, waitsFor } = node.plan();
      return [report?.waitsFor ?? '', waitsFor]
        .filter((why) => why !== '')
        .map((why) => `${machine.name} waits for ${why}`);
    });
    this.#findings.add(
      'not-converged',
      `${END_MS} ms after the last fault ${left}: ${[...waits, this.#refusal].join('; ')}`,
    );
  }

  #next(): void {
    this.#world.cluster.scheduler.after(this.#random.nextFloat() * 2 * TURN_MS, () => {
      if (this.#stopped) return;
      if (!this.isHeld && this.#drill?.isRunning() !== true) this.#turn();
      this.#next();
    });
  }

  #turn(): void {
    const view = newestViewOf(this.#world.cluster);
    if (view === undefined || !view.metadata.opened) return;
    const { plan, staged, members } = view.metadata;
    if (members.some(({ name, state }) => name === this.#dead && state === 'removed'))
      this.#dead = undefined;
    if (plan !== undefined) this.#interfere(view);
    else if (staged !== undefined) {
      const [first] = staged;
      const joiner = members.find(
        ({ nodeId }) => first?.kind === 'join' && nodeId === first.nodeId,
      );
      const isReplacing = first?.kind === 'join' && first.replaces !== undefined;
      if (this.#dead !== undefined && joiner !== undefined && !isReplacing)
        this.command({ action: 'replace', node: this.#dead, by: joiner.name });
      else if (this.#random.nextFloat() < 0.7) this.command({ action: 'commit' });
      else this.#stage(view);
    } else this.#stage(view);
  }

  /** Randomly interferes with the running plan. */
  #interfere({ metadata: { plan, members } }: ClusterView): void {
    if (plan === undefined) return;
    const chance = this.#random.nextFloat();
    const spare = this.#spareOf(members.filter(({ state }) => state === 'normal'));
    const mayKill = this.#dead === undefined && spare.length > 0 && !this.#hasRot;
    if (this.#dead !== undefined && !plan.changes.some(isUrgent) && chance < 0.8)
      this.command({ action: 'remove', node: this.#dead }, { commit: true });
    else if (mayKill && chance > 0.6) {
      // The pause keeps the plan running until the node is known to be down.
      this.command({ action: 'pause', plan: plan.id });
      this.#killPermanently(spare);
    } else if (plan.paused) this.command({ action: 'resume', plan: plan.id });
    else if (chance < 0.1) this.command({ action: 'cancel', plan: plan.id });
    else if (chance < 0.2) this.command({ action: 'pause', plan: plan.id });
    else if (chance < 0.5) this.#killJoiner();
  }

  #stage(view: ClusterView): void {
    const owners = view.metadata.members.filter(({ state }) => state === 'normal');
    const chance = this.#random.nextFloat();
    if (this.#dead !== undefined) {
      if (chance < 0.7) this.command({ action: 'remove', node: this.#dead });
      else this.#join(dcOf(this.#dead, this.#dcs));
      return;
    }
    const spare = this.#spareOf(owners);
    // A dead node plus a corrupt record could leave a key with too few replicas.
    if (spare.length > 0 && chance > 0.9 && !this.#hasRot) {
      this.#killPermanently(spare);
      return;
    }
    const max = this.#dcs === 1 ? MAX_OWNERS : DC_OWNERS * this.#dcs + 1;
    if (spare.length === 0 || (owners.length < max && chance < 0.45)) this.#join();
    else if (chance < 0.85) this.#leave(spare);
    else this.#replicate(owners);
  }

  /** The owners of which one can go, because enough others remain. */
  #spareOf(owners: readonly Member[]): readonly Member[] {
    const min = this.#dcs === 1 ? MIN_OWNERS : DC_OWNERS;
    return owners.filter(({ dc }) => countIn(dc, owners) > min);
  }

  /** Starts a new node, in a given data centre or the next in turn, and returns its name. */
  #join(dc?: string): string | undefined {
    const { cluster, supervisor } = this.#world;
    const seeds = cluster.running().map(({ machine }) => peerAddressOf(machine.name));
    const [first] = cluster.running();
    if (first === undefined) return undefined;
    while (dc !== undefined && dcOf(`n${this.#nextNode}`, this.#dcs) !== dc) this.#nextNode += 1;
    const name = `n${this.#nextNode}`;
    this.#nextNode += 1;
    this.count('join');
    supervisor.adopt(name, { kind: 'join', clusterId: first.node.clusterId(), seeds });
    supervisor.ensure(name);
    return name;
  }

  #leave(owners: readonly Member[]): void {
    const { name } = pick(owners, this.#random);
    this.command({ action: 'leave', node: name });
  }

  #replicate(owners: readonly Member[]): void {
    // With two replicas, one corrupt record leaves no quorum to repair it from.
    const min = this.#hasRot ? 3 : 2;
    const copiesIn = (dc: string): number =>
      this.#dcs === 1
        ? min + Math.floor(this.#random.nextFloat() * 3)
        : Math.min(pick([2, DC_OWNERS], this.#random), countIn(dc, owners));
    this.command({
      action: 'replicate',
      namespace: this.#namespace,
      replication: Object.fromEntries(namesOf('dc', this.#dcs).map((dc) => [dc, copiesIn(dc)])),
    });
  }

  /** Kills a node permanently. */
  #killPermanently(owners: readonly Member[]): void {
    const { cluster, supervisor } = this.#world;
    const { name } = pick(owners, this.#random);
    if (cluster.find(name) === undefined) return;
    this.count('bury');
    this.#dead = name;
    supervisor.hold(name);
    cluster.kill(name);
  }

  /** Restarts the dead node unless its removal is in progress, so that the run can end healthy. */
  #raise({ members, plan, staged = [] }: ClusterMetadata): void {
    const dead = members.find(({ name }) => name === this.#dead);
    // A node staged for a graceful departure must be running.
    const isGoing = [...(plan?.changes ?? []), ...staged.filter(needsNobody)].some(
      (one) =>
        (one.kind === 'leave' && one.nodeId === dead?.nodeId) ||
        (one.kind === 'join' && one.replaces === dead?.nodeId),
    );
    if (dead?.state === 'removed') this.#dead = undefined;
    if (dead === undefined || dead.state === 'removed' || isGoing) return;
    this.#world.supervisor.release(dead.name);
    this.#dead = undefined;
  }

  /** Kills a node that joined later, because the fault schedule covers only the initial nodes. */
  #killJoiner(): void {
    const { cluster, supervisor } = this.#world;
    const joiners = cluster.processes().filter(({ machine }) => supervisor.isAdopted(machine.name));
    if (joiners.length === 0) return;
    const { name } = pick(joiners, this.#random).machine;
    this.count('kill');
    supervisor.hold(name);
    cluster.kill(name, drawnSurvivors(this.#random));
    cluster.scheduler.after(this.#random.nextFloat() * MAX_DOWNTIME_MS, () => {
      supervisor.release(name);
    });
  }

  /**
   * Sends a command to a random running node. Rejections are expected, but an error without a code
   * is a bug.
   */
  command(
    change: TopologyChange,
    how: Partial<Pick<TopologyChangeRequest, 'commit' | 'checks'>> = {},
  ): void {
    const running = this.#world.cluster.running();
    if (running.length === 0) return;
    if (change.action !== 'heal') this.count(change.action);
    const request: TopologyChangeRequest = {
      change,
      checks: 'enabled',
      commit: false,
      dryRun: false,
      // Several staged departures can empty a data centre, which a later join adds again.
      decisions: { acceptsLink: true, others: 'copy' },
      ...how,
    };
    this.#send(pick(running, this.#random), request);
  }

  #send(run: NodeRun, request: TopologyChangeRequest): void {
    run.process.run(() => {
      void run.node.admin.topology.change(request, COMMAND_MS).catch((error: unknown) => {
        if (!(error instanceof KvError)) throw error;
        this.#refusal = `${request.change.action} was refused by ${run.machine.name}: ${error.message}`;
      });
    });
  }

  count(kind: string): void {
    this.#counts.set(kind, (this.#counts.get(kind) ?? 0) + 1);
  }
}

function countIn(dc: string, owners: readonly Member[]): number {
  return owners.filter((owner) => owner.dc === dc).length;
}

function needsNobody(change: PlannedChange): boolean {
  return change.kind !== 'leave' || change.isDead;
}
