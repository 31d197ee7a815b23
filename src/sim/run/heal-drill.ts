import type { ClusterMetadata, Member } from '../../core/metadata/cluster-metadata.js';
import { countIn, effectiveReplication, ringMembers } from '../../core/metadata/replication.js';
import { healingPlan } from '../../core/rebalance/topology-plan.js';
import type { Random } from '../../env/random.js';
import { destroysRecords, machinesOf } from '../faults/fault-parts.js';
import type { ScheduledFault } from '../faults/fault.js';
import { newestViewOf } from '../newest-view.js';
import { pick } from '../workload/key-space.js';
import type { Excuse, Findings } from './findings.js';
import type { RingOperator } from './ring-operator.js';
import type { World } from './world.js';

/** Many outages of a heavy schedule are a little shorter than this, and some are longer. */
const AFTER_MS = 10_000;
const POLL_MS = 500;
/** Time allowed for healing after the last fault. */
const END_MS = 90_000;

/** Besides the faults that destroy records, these can leave a node unsure of its last writes. */
const LOSES_WRITES: ReadonlySet<string> = new Set([
  'crash',
  'disk-fail',
  'rollback',
  'restore',
  'copy',
  'clone',
]);

interface HealDrillParts {
  readonly world: World;
  readonly random: Random;
  readonly findings: Findings;
  readonly ring: RingOperator;
  readonly schedule: readonly ScheduledFault[];
}

/** Turns healing on, kills a machine for good, and checks every plan that healing starts. */
export class HealDrill {
  readonly #parts: HealDrillParts;
  /** The node that loses records. Losing another one besides would excuse a lost write. */
  readonly #damaged: string | undefined;
  /** When each node last ran, and when most nodes last saw it as up. */
  readonly #ranMs = new Map<string, number>();
  readonly #seenMs = new Map<string, number>();
  /** The last epoch in which each node could be removed. An entry may be decided long after. */
  readonly #dueEpoch = new Map<string, number>();
  #killMs = 0;
  #victim: string | undefined;
  #lastPlan = 0;
  #isOver = false;

  constructor(parts: HealDrillParts) {
    this.#parts = parts;
    this.#damaged = parts.schedule
      .filter(destroysRecords)
      .flatMap(({ fault }) => machinesOf(fault))[0];
  }

  start(durationMs: number): void {
    const { world, random } = this.#parts;
    this.#killMs = world.cluster.scheduler.nowMs() + (random.nextFloat() * durationMs) / 2;
    this.#poll();
  }

  /** Waits for the removal. If healing refuses, the machine comes back. */
  async finish(): Promise<void> {
    const { world, findings, ring } = this.#parts;
    if (await world.cluster.scheduler.reached(() => this.#isOver, END_MS)) return;
    const plans = world.cluster.running().map(({ node }) => node.plan());
    const [shown] = plans.flatMap(({ healing }) => healing ?? []);
    // An owner may lose data after the plan has begun. Only an operator may give writes up.
    const needsOperator = plans.some(({ waitsFor }) => /lost data .* --forget/.test(waitsFor));
    const reason = shown?.reason ?? (needsOperator ? 'recovering' : undefined);
    if (reason !== undefined) ring.count(`heal-blocked-${reason}`);
    const excuse = reason === undefined ? undefined : this.#excuseFor(reason);
    if (excuse !== undefined) findings.excuse(excuse);
    else findings.add('not-converged', `healing has not ended: ${shown?.message ?? 'it is off'}`);
    this.#end();
  }

  /** Healing's own reason is not enough: the ring or the schedule must bear it out. */
  #excuseFor(reason: string): Excuse | undefined {
    const { world, schedule } = this.#parts;
    const state = newestViewOf(world.cluster)?.metadata;
    const victim = state && ringMembers(state).find(({ name }) => name === this.#victim);
    if (state === undefined || victim === undefined) return undefined;
    if (isNeeded(state, victim)) return 'needed-machine';
    const hasOtherLoss = schedule
      .filter((one) => destroysRecords(one) || LOSES_WRITES.has(one.fault.kind))
      .some(({ fault }) => machinesOf(fault).some((name) => name !== victim.name));
    return reason === 'recovering' && hasOtherLoss ? 'needed-copy' : undefined;
  }

  #poll(): void {
    const { cluster } = this.#parts.world;
    const state = newestViewOf(cluster)?.metadata;
    if (state !== undefined) this.#check(state);
    if (state !== undefined && !this.#isOver) this.#act(state);
    cluster.scheduler.after(POLL_MS, () => this.#poll());
  }

  #act(state: ClusterMetadata): void {
    const { world, random, ring } = this.#parts;
    const { cluster, supervisor } = world;
    if (state.healing === undefined && (this.#damaged === undefined || this.#victim !== undefined))
      ring.command({ action: 'heal', afterMs: AFTER_MS });
    if (cluster.scheduler.nowMs() < this.#killMs) return;
    ring.isHeld = true;
    if (!ring.settle()) return;
    const owners = ringMembers(state);
    if (this.#victim === undefined) {
      const spare = owners.filter((one) => isSpare(state, one));
      const damaged = owners.find(({ name }) => name === this.#damaged);
      this.#victim = (damaged ?? pick(spare.length > 0 ? spare : owners, random)).name;
      world.timeline.add(this.#victim, 'dies for good');
      supervisor.hold(this.#victim);
    }
    if (cluster.find(this.#victim) !== undefined) cluster.kill(this.#victim);
    if (owners.some(({ name }) => name === this.#victim)) return;
    ring.count('healed');
    this.#end();
  }

  /** Starts the machine again. If it was removed, its peers must refuse it. */
  #end(): void {
    this.#isOver = true;
    this.#parts.ring.isHeld = false;
    if (this.#victim !== undefined) this.#parts.world.supervisor.release(this.#victim);
  }

  #check(state: ClusterMetadata): void {
    const { world, findings, ring } = this.#parts;
    const owners = ringMembers(state);
    this.#observe(owners, state.epoch);
    const plan = healingPlan(state);
    if (plan === undefined || plan.id <= this.#lastPlan) return;
    this.#lastPlan = plan.id;
    ring.count('heal-plan');
    for (const one of owners.filter((owner) => owner.state === 'leaving')) {
      world.timeline.add(one.name, `is being removed by healing, in plan ${plan.id}`);
      const wrong = (why: string): void =>
        findings.add('healed-wrongly', `healing removes ${one.name}, ${why}`);
      if (plan.changes.length > 1) wrong('together with other changes');
      if (!isSpare(state, one)) wrong('which costs a replica');
      if ((this.#dueEpoch.get(one.name) ?? 0) < plan.id - 1)
        wrong(`which was not down for ${AFTER_MS} ms, or not the only one`);
    }
  }

  #observe(owners: readonly Member[], epoch: number): void {
    const { cluster } = this.#parts.world;
    const nowMs = cluster.scheduler.nowMs();
    const awake = cluster.running().filter(({ process }) => !process.paused());
    const views = awake.flatMap(({ node }) => node.admin.describe().nodes);
    for (const { name, nodeId } of owners) {
      if (awake.every(({ node }) => node.nodeId !== nodeId)) continue;
      this.#ranMs.set(name, nowMs);
      const seenBy = views.filter((one) => one.name === name && one.liveness === 'up');
      if (seenBy.length * 2 > owners.length) this.#seenMs.set(name, nowMs);
    }
    const isOld = (atMs = 0): boolean => nowMs - atMs >= AFTER_MS;
    const stopped = owners.filter(({ name }) => isOld(this.#ranMs.get(name)));
    for (const { name } of owners)
      if (isOld(this.#seenMs.get(name)) && stopped.every((one) => one.name === name))
        this.#dueEpoch.set(name, Math.max(epoch, this.#dueEpoch.get(name) ?? 0));
  }
}

/** Whether the node's removal would cost a replica or a rack, or leave a single node. */
function isNeeded(state: ClusterMetadata, member: Member): boolean {
  const others = ringMembers(state).filter(({ nodeId }) => nodeId !== member.nodeId);
  const isWholeRack = !others.some(({ dc, rack }) => dc === member.dc && rack === member.rack);
  return !isSpare(state, member) || isWholeRack || others.length < 2;
}

/** Whether the node's data centre has more nodes than replicas. */
function isSpare(state: ClusterMetadata, { dc }: Member): boolean {
  const nodes = ringMembers(state).filter((one) => one.dc === dc).length;
  return state.namespaces.every((one) => countIn(effectiveReplication(state, one), dc) < nodes);
}
