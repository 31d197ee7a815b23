import { LIMITS } from '../../core/limits.js';
import type { DataReply, DataRequest } from '../../core/messages.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { Clock } from '../../env/clock.js';
import type { LivenessService, PeerDirectory, ReplicaService } from '../services.js';
import { oversizedReply } from '../siblings/oversized-set.js';
import type { ReplicaSighting } from './replica-outcome.js';
import type { ReplicaPlan } from './replica-plan.js';

export interface ReplicaRouterParts {
  readonly ownId: NodeId;
  readonly clock: Clock;
  readonly liveness: LivenessService;
  readonly peers: PeerDirectory;
  readonly replica: ReplicaService;
}

/** Ranking penalties, in milliseconds added to a replica's round-trip time. They are cumulative. */
const PENALTY_MS = {
  countsOnce: 5_000,
  otherDc: 10_000,
  notReady: 100_000,
  suspect: 200_000,
  silent: 400_000,
};

/**
 * Tracks which replicas are alive, ranks them, and sends them requests. Calls the local replica
 * directly.
 */
export class ReplicaRouter {
  readonly #parts: ReplicaRouterParts;
  /** For each slow replica, the time until which it ranks last. */
  readonly #silentUntilMs = new Map<NodeId, number>();

  constructor(parts: ReplicaRouterParts) {
    this.#parts = parts;
  }

  get ownId(): NodeId {
    return this.#parts.ownId;
  }

  nameOf(nodeId: NodeId): string {
    return this.#parts.peers.nameOf(nodeId);
  }

  /** Whether each replica is alive, indexed by plan position. The local node always is. */
  aliveOf(plan: ReplicaPlan): readonly boolean[] {
    return plan.replicas.map(({ nodeId }) => this.#isAlive(nodeId));
  }

  /**
   * Ranks the live replicas: the local node first, then the nearest that is up, connected and not
   * recently slow. Preferred replicas, which count in both owner sets, rank ahead of others in
   * their data centre.
   */
  orderOf(
    plan: ReplicaPlan,
    alive: readonly boolean[],
    preferred: readonly number[] | undefined,
  ): readonly number[] {
    const order: number[] = [];
    const costs: number[] = [];
    const localDc = plan.replicas.find(({ nodeId }) => nodeId === this.ownId)?.dc;
    for (let replica = 0; replica < alive.length; replica++) {
      const { nodeId, dc } = plan.replicas[replica]!;
      if (alive[replica] !== true) continue;
      const cost =
        this.#costOf(nodeId) +
        (localDc === undefined || dc === localDc ? 0 : PENALTY_MS.otherDc) +
        (preferred === undefined || preferred.includes(replica) ? 0 : PENALTY_MS.countsOnce);
      let at = order.length;
      for (; at > 0 && costs[at - 1]! > cost; at--) {
        order[at] = order[at - 1]!;
        costs[at] = costs[at - 1]!;
      }
      order[at] = replica;
      costs[at] = cost;
    }
    return order;
  }

  /** Returns the liveness of each replica, for error messages. */
  sightingsOf(plan: ReplicaPlan): readonly ReplicaSighting[] {
    return plan.replicas.map(({ nodeId }) => this.sightingOf(nodeId));
  }

  sightingOf(nodeId: NodeId): ReplicaSighting {
    const name = this.nameOf(nodeId);
    if (nodeId === this.ownId) return { name, state: 'up', forMs: undefined };
    const state = this.#parts.liveness.stateOf(nodeId);
    const forMs = this.#parts.liveness.sightingOf(nodeId)?.forMs;
    if (state !== 'down' && !this.#isConnectable(nodeId))
      return { name, state: 'unreachable', forMs: undefined };
    return { name, state, forMs };
  }

  /** Sends a request to a replica. Calls `done` exactly once, possibly synchronously. */
  send(
    nodeId: NodeId,
    envelope: { readonly request: DataRequest; readonly remainingMs: number },
    done: (reply: DataReply) => void,
  ): void {
    const { request, remainingMs } = envelope;
    if (nodeId === this.ownId) {
      this.#parts.replica.handle(request, remainingMs, done);
      return;
    }
    const link = this.#parts.peers.linkTo(nodeId);
    const oversized = request.kind === 'write' ? oversizedReply(request.record) : undefined;
    if (oversized !== undefined) done(oversized);
    else if (link === undefined)
      done({ kind: 'failed', code: 'KV_UNREACHABLE', message: 'no address is known' });
    else link.data(request, remainingMs, done);
  }

  /** Ranks a slow replica last for a while. */
  noteSilence(nodeId: NodeId): void {
    this.#silentUntilMs.set(nodeId, this.#parts.clock.monotonicMs() + LIMITS.silentPenaltyMs);
  }

  /** Clears the slowness penalty of a replica that replied. */
  noteAnswer(nodeId: NodeId): void {
    if (this.#silentUntilMs.size > 0) this.#silentUntilMs.delete(nodeId);
  }

  #isAlive(nodeId: NodeId): boolean {
    if (nodeId === this.ownId) return true;
    return this.#parts.liveness.stateOf(nodeId) !== 'down' && this.#isConnectable(nodeId);
  }

  #isConnectable(nodeId: NodeId): boolean {
    const state = this.#parts.peers.linkTo(nodeId)?.state();
    return state !== undefined && state !== 'broken';
  }

  #costOf(nodeId: NodeId): number {
    const silent = this.#isSilent(nodeId) ? PENALTY_MS.silent : 0;
    if (nodeId === this.ownId) return silent;
    const link = this.#parts.peers.linkTo(nodeId);
    const roundTripMs = link?.roundTripMs() ?? 1;
    const notReady = link?.state() === 'ready' ? 0 : PENALTY_MS.notReady;
    const suspect = this.#parts.liveness.stateOf(nodeId) === 'up' ? 0 : PENALTY_MS.suspect;
    return roundTripMs + notReady + suspect + silent;
  }

  #isSilent(nodeId: NodeId): boolean {
    const untilMs = this.#silentUntilMs.get(nodeId);
    return untilMs !== undefined && untilMs > this.#parts.clock.monotonicMs();
  }
}
