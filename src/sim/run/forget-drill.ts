import type { ClusterMetadata } from '../../core/metadata/cluster-metadata.js';
import { forgottenIn } from '../../core/rebalance/forgotten.js';
import type { TopologyChange } from '../../core/rebalance/topology-views.js';
import type { Random } from '../../env/random.js';
import { newestViewOf } from '../newest-view.js';
import { pick } from '../workload/key-space.js';
import type { SimOptions } from './sim-options.js';
import type { World } from './world.js';

/** Shorter than a plan's step, so that the drill sees each step. */
const POLL_MS = 400;
/** How long the clients write while the plan is paused, and how long the third owner is down. */
const MIN_MS = 10_000;
const MAX_MS = 20_000;
/** Time for a cancellation to be decided or refused. */
const RESPONSE_MS = 3_000;
/** The voters of a cluster of five or more. A majority of them survives the loss of two nodes. */
const VOTERS = 5;
/** Each data centre loses at most one node, and must keep two. */
const DC_NODES = 3;
const VOTERS_MS = 60_000;
const EARLY_CANCEL_SHARE = 0.25;
const THIRD_LOSS_SHARE = 0.5;

/** One part of the drill. It acts on the newest metadata, and returns whether it is finished. */
type Act = (metadata: ClusterMetadata) => boolean;

export interface DrillParts {
  readonly world: World;
  readonly random: Random;
  readonly change: (change: TopologyChange, how?: { readonly commit: boolean }) => void;
}

/** Whether a run begins with the drill: every fourth seed with ring changes and enough nodes. */
export function hasForgetDrill(options: SimOptions): boolean {
  const { ringChanges, heal, mode, seed, nodes, dcs = 1 } = options;
  // The drill would leave no node for healing to remove, and no quorum for the Redis set-up.
  if (heal === true || mode === 'redis') return false;
  return ringChanges === true && seed % 4 === 0 && nodes >= Math.max(VOTERS, DC_NODES * dcs);
}

/**
 * Kills two nodes, forgets them, lets the clients write while data moves, and tries to cancel the
 * plan. It then stops a third node and starts the forgotten ones. They die before the first write,
 * so forgetting them excuses no loss.
 */
export class ForgetDrill {
  readonly #parts: DrillParts;
  readonly #lost: string[] = [];
  readonly #acts: Act[];
  #nextMs = 0;
  #losesThird = false;

  constructor(parts: DrillParts) {
    const { random } = parts;
    this.#parts = parts;
    const cancel: Act = ({ plan }) => {
      if (plan !== undefined) parts.change({ action: 'cancel', plan: plan.id });
      return this.#wait(RESPONSE_MS);
    };
    const isEarly = random.nextFloat() < EARLY_CANCEL_SHARE;
    this.#acts = [
      ...(isEarly ? [(now: ClusterMetadata) => this.#begin(now), cancel] : []),
      (now) => this.#begin(now),
      (now) => this.#pauseMove(now),
      cancel,
      (now) => this.#stopThird(now),
      (now) => this.#finish(now),
    ];
  }

  /** Call before the first write. `mayLoseThird` lets the third node die permanently too. */
  async start({ mayLoseThird }: { readonly mayLoseThird: boolean }): Promise<void> {
    const { cluster } = this.#parts.world;
    const hasVoters = (): boolean => newestViewOf(cluster)?.metadata.voters.length === VOTERS;
    await cluster.scheduler.until(hasVoters, VOTERS_MS);
    this.#losesThird = mayLoseThird && this.#parts.random.nextFloat() < THIRD_LOSS_SHARE;
    // The workloads create their namespace through n1.
    const first = this.#kill((name) => name !== 'n1');
    const dcOf = (name: string): string => cluster.locationOf(name).dc;
    const hasOneDc = cluster.machines().every(({ name }) => dcOf(name) === dcOf(first));
    const second = this.#kill((name) => name !== 'n1' && (hasOneDc || dcOf(name) !== dcOf(first)));
    this.#lost.push(first, second);
    this.#check();
  }

  isRunning(): boolean {
    return this.#acts.length > 0;
  }

  /** Starts the nodes that are still down. Call it once no fault can keep them from their peers. */
  end(): void {
    const { cluster, supervisor } = this.#parts.world;
    this.#acts.length = 0;
    const { members = [], staged, plan } = newestViewOf(cluster)?.metadata ?? {};
    // A plan does not forget a node that is alive again.
    const awaited = forgottenIn(plan?.step === 'prepare' ? plan.changes : staged);
    for (const { name, nodeId } of members)
      if (this.#isLost(name) && !awaited.has(nodeId)) supervisor.release(name);
  }

  #check(): void {
    const { cluster } = this.#parts.world;
    cluster.scheduler.after(POLL_MS, () => {
      const metadata = newestViewOf(cluster)?.metadata;
      const isDue = metadata?.opened === true && cluster.scheduler.nowMs() >= this.#nextMs;
      if (isDue && this.#acts[0]?.(metadata) === true) this.#acts.shift();
      if (this.isRunning()) this.#check();
    });
  }

  #begin({ plan, staged = [], members }: ClusterMetadata): boolean {
    const present = members.filter(({ name, state }) => this.#isLost(name) && state !== 'removed');
    if (plan !== undefined || present.length === 0) return true;
    const next = present.find(({ nodeId }) =>
      staged.every((one) => one.kind !== 'leave' || one.nodeId !== nodeId),
    );
    this.#parts.change(next ? { action: 'forget', node: next.name } : { action: 'commit' });
    return false;
  }

  #pauseMove({ plan }: ClusterMetadata): boolean {
    if (plan === undefined || plan.step === 'read-new') return true;
    if (plan.paused && plan.step === 'write-both') return this.#wait(this.#spanMs());
    if (plan.step === 'write-both') this.#parts.change({ action: 'pause', plan: plan.id });
    return false;
  }

  #stopThird({ plan }: ClusterMetadata): boolean {
    const { cluster, supervisor } = this.#parts.world;
    if (cluster.running().length === 0) return false;
    const third = this.#kill();
    const isKept = plan?.step === 'write-both';
    // Two forgotten nodes that reach nobody else cannot learn of it, and would form a quorum.
    for (const name of this.#lost.splice(0, isKept ? 1 : 2)) supervisor.release(name);
    if (isKept && this.#losesThird && this.#canLoseThird(third)) {
      this.#lost.push(third);
      this.#acts.splice(1, 0, (now) => this.#forgetThird(now, third));
    } else cluster.scheduler.after(this.#spanMs(), () => supervisor.release(third));
    return true;
  }

  /** Whether a majority of the voters would remain. */
  #canLoseThird(third: string): boolean {
    const { members = [], voters = [] } = newestViewOf(this.#parts.world.cluster)?.metadata ?? {};
    const left = members.filter(
      ({ nodeId, name, state }) => voters.includes(nodeId) && state === 'normal' && name !== third,
    );
    return left.length * 2 > voters.length;
  }

  #forgetThird({ members, plan }: ClusterMetadata, third: string): boolean {
    const isForgotten = members.some((one) => one.name === third && 'isForgotten' in one);
    if (plan === undefined || isForgotten) return true;
    this.#parts.change({ action: 'forget', node: third }, { commit: true });
    return false;
  }

  #finish({ plan }: ClusterMetadata): boolean {
    if (plan?.paused === true) this.#parts.change({ action: 'resume', plan: plan.id });
    return plan === undefined;
  }

  #isLost(name: string): boolean {
    return this.#lost.includes(name);
  }

  #kill(mayDie: (name: string) => boolean = () => true): string {
    const { cluster, supervisor } = this.#parts.world;
    const names = cluster.running().map(({ machine }) => machine.name);
    const name = pick(names.filter(mayDie), this.#parts.random);
    supervisor.hold(name);
    cluster.kill(name);
    return name;
  }

  #spanMs(): number {
    return MIN_MS + this.#parts.random.nextFloat() * (MAX_MS - MIN_MS);
  }

  #wait(delayMs: number): true {
    this.#nextMs = this.#parts.world.cluster.scheduler.nowMs() + delayMs;
    return true;
  }
}
