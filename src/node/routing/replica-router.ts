import { LIMITS } from '../../core/limits.js';
import type { DataReply, DataRequest } from '../../core/messages.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { asksVote, isDelegated } from '../../core/serial/serial-messages.js';
import { oversizedReply } from '../../core/siblings/oversized-set.js';
import type { HlcService } from '../../core/version/hlc.js';
import { mapped } from '../../stdx/filled.js';
import type { ContextParts, ReplicaService } from '../services.js';
import { ReplicaMonitor, type RequestKind } from './replica-monitor.js';
import type { ReplicaLiveness } from './replica-outcome.js';
import type { ReplicaPlan } from './replica-plan.js';

export interface ReplicaRouterParts extends ContextParts<
  'ownId' | 'clock' | 'meter' | 'metadata' | 'liveness' | 'peers'
> {
  readonly hlc: Pick<HlcService, 'read'>;
  readonly replica: ReplicaService;
}

/** The replicas to rank. */
interface Candidates {
  readonly plan: ReplicaPlan;
  /** Indexed by plan position. */
  readonly alive: readonly boolean[];
  /** The replicas that count in both owner sets. */
  readonly preferred: readonly number[] | undefined;
}

export interface Envelope {
  readonly request: DataRequest;
  readonly remainingMs: number;
  /** The monotonic time, if the caller has just read it. */
  readonly nowMs?: number;
}

type Done = (reply: DataReply) => void;

/** Ranking penalties, in milliseconds added to a replica's round-trip time. They are cumulative. */
const PENALTY_MS = {
  /** Traffic between racks may cost money, but any sign of trouble outweighs that. */
  otherRack: 1_000,
  countsOnce: 4_000,
  /** A brief delay is no reason to turn to another data centre, or to a suspect node. */
  brieflyLate: 5_000,
  otherDc: 10_000,
  notReady: 100_000,
  suspect: 200_000,
  late: 400_000,
  silent: 800_000,
};

/** The penalty for each place that a peer is behind in its turn. */
const TURN_MS = 0.5;

/** The time of a query for more keys says little about one read. */
const TIMED_KEYS = 8;

/** Each unanswered read of a peer can add a millisecond, up to this many. */
const MAX_PENDING_READS = 500;

/**
 * Tracks which replicas are alive, ranks them, and sends them requests. Calls the local replica
 * directly.
 */
export class ReplicaRouter {
  readonly monitor: ReplicaMonitor;
  readonly #parts: ReplicaRouterParts;
  /** The nodes that owe the reply to a probe. `failedMs` is set once the last probe has timed out. */
  readonly #probed = new Map<NodeId, { readonly sinceMs: number; readonly failedMs?: number }>();

  constructor(parts: ReplicaRouterParts) {
    this.#parts = parts;
    this.monitor = new ReplicaMonitor(parts.clock, parts.metadata, parts.meter);
  }

  get ownId(): NodeId {
    return this.#parts.ownId;
  }

  nameOf(nodeId: NodeId): string {
    return this.#parts.peers.nameOf(nodeId);
  }

  /** Whether each replica is alive, indexed by plan position. The local node always is. */
  aliveOf(plan: ReplicaPlan): readonly boolean[] {
    return mapped(plan.replicas, ({ nodeId }) => this.isAlive(nodeId));
  }

  /**
   * Ranks the live replicas: the local node first, then the nearest that is up, connected and not
   * late with requests of this kind. Its own rack is nearest. Preferred replicas rank ahead of others in their data centre.
   * With a `turn`, peers that are about equally near rank first in turn.
   */
  orderOf(
    { plan, alive, preferred }: Candidates,
    kind: RequestKind,
    turn?: number,
  ): readonly number[] {
    const order: number[] = [];
    const costs: number[] = [];
    const localDc = this.monitor.dcOf(this.ownId);
    const nowMs = this.#parts.clock.monotonicMs();
    // While the local replica is late, spread its reads by the peers' queues. Otherwise the nearest
    // peer would get them all.
    const balancesLoad = this.monitor.lateForMs(this.ownId, kind, nowMs) !== undefined;
    const ownRack = this.monitor.rackOf(this.ownId);
    for (let replica = 0; replica < alive.length; replica++) {
      const { nodeId, dc } = plan.replicas[replica]!;
      if (alive[replica] !== true) continue;
      const cost =
        this.#costOf(nodeId) +
        (turn === undefined || nodeId === this.ownId
          ? 0
          : ((replica + turn) % alive.length) * TURN_MS) +
        (balancesLoad && nodeId !== this.ownId
          ? Math.min(MAX_PENDING_READS, this.monitor.pendingReads(nodeId))
          : 0) +
        this.#latePenaltyOf(nodeId, kind, nowMs) +
        (balancesLoad || (dc === localDc && this.monitor.rackOf(nodeId) === ownRack)
          ? 0
          : PENALTY_MS.otherRack) +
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
  replicaLiveness(plan: ReplicaPlan): readonly ReplicaLiveness[] {
    return plan.replicas.map(({ nodeId }) => this.livenessOf(nodeId));
  }

  livenessOf(nodeId: NodeId): ReplicaLiveness {
    const name = this.nameOf(nodeId);
    if (nodeId === this.ownId) return { name, state: 'up', forMs: undefined };
    const state = this.#parts.liveness.stateOf(nodeId);
    const forMs = this.#parts.liveness.livenessOf(nodeId)?.forMs;
    if (state !== 'down' && !this.#isConnectable(nodeId))
      return { name, state: 'unreachable', forMs: undefined };
    return { name, state, forMs };
  }

  /** Sends a request to a replica, and times it. Calls `done` exactly once, possibly synchronously. */
  send(nodeId: NodeId, envelope: Envelope, done: Done): void {
    const { request, remainingMs } = envelope;
    const timed = this.timed(nodeId, envelope, done);
    if (nodeId === this.ownId) {
      this.#parts.replica.handle(request, remainingMs, timed);
      return;
    }
    const link = this.#parts.peers.linkTo(nodeId);
    const oversized = request.kind === 'write' ? oversizedReply(request.record) : undefined;
    if (oversized !== undefined) timed(oversized);
    else if (link === undefined)
      timed({ kind: 'failed', code: 'KV_UNREACHABLE', message: 'no address is known' });
    else link.data(request, remainingMs, timed);
  }

  /** Starts timing a request that a client waits for. Returns the callback to use in place of `done`. */
  timed(nodeId: NodeId, { request, nowMs }: Envelope, done: Done): Done {
    const kind = kindOf(request);
    const sentMs = nowMs ?? this.#parts.clock.monotonicMs();
    const { key } = request;
    const delegates = request.kind === 'serial' && isDelegated(request.body);
    return kind === undefined
      ? done
      : this.monitor.timed({ nodeId, kind, sentMs, key, isDelegated: delegates }, done);
  }

  /**
   * Sends a peer a cheap read, one at a time. Only an open request shows that a node is silent, and only
   * one that waits for no sync shows that it is not. Returns for how long its probes have had no reply.
   */
  probe(nodeId: NodeId, place: { readonly namespace: number; readonly key: Uint8Array }): number {
    const { metadata, hlc, clock } = this.#parts;
    if (nodeId === this.ownId) return 0;
    const nowMs = clock.monotonicMs();
    const last = this.#probed.get(nodeId);
    // A silence goes on from one probe to the next, unless there is a long gap between them.
    const isRecent = last !== undefined && nowMs - (last.failedMs ?? nowMs) < LIMITS.requestMs;
    const sinceMs = isRecent ? last.sinceMs : nowMs;
    if (isRecent && last.failedMs === undefined) return nowMs - sinceMs;
    const epoch = metadata.current()?.metadata.epoch ?? 0;
    const request = { kind: 'read', epoch, mode: 'digest', stamp: hlc.read(), ...place } as const;
    this.#probed.set(nodeId, { sinceMs });
    this.send(nodeId, { request, remainingMs: LIMITS.requestMs }, (reply) => {
      if (reply.kind === 'failed' && reply.code === 'timeout')
        this.#probed.set(nodeId, { sinceMs, failedMs: clock.monotonicMs() });
      else this.#probed.delete(nodeId);
    });
    return nowMs - sinceMs;
  }

  /**
   * Reads a key from each late replica that is due for a trial. No operation waits for the reply,
   * which only shows whether the replica has recovered.
   */
  sendTrials({ plan, alive }: Omit<Candidates, 'preferred'>, key: Uint8Array): void {
    const { clock, hlc } = this.#parts;
    const { epoch, namespace, replicas } = plan;
    const nowMs = clock.monotonicMs();
    for (let replica = 0; replica < replicas.length; replica++) {
      const { nodeId } = replicas[replica]!;
      if (alive[replica] !== true || !this.monitor.takeTrial(nodeId, nowMs)) continue;
      const stamp = hlc.read();
      // A cached record would hide a slow disk.
      const request = {
        kind: 'read',
        epoch,
        namespace,
        key,
        mode: 'value',
        stamp,
        skipsCache: true,
        expiredMs: undefined,
        needsOne: undefined,
      } as const;
      this.send(nodeId, { request, remainingMs: LIMITS.requestMs }, () => undefined);
    }
  }

  /**
   * Returns when a node counts as silent, like `ReplicaMonitor.silentAtMs`. A distant node gets at
   * least two round trips, because its replies may not have been timed yet.
   */
  silentAtMs(nodeId: NodeId): number {
    const roundTripMs = this.#parts.peers.linkTo(nodeId)?.roundTripMs() ?? 0;
    return this.monitor.silentAtMs(nodeId) + Math.max(0, 2 * roundTripMs - LIMITS.silentReplicaMs);
  }

  isAlive(nodeId: NodeId): boolean {
    if (nodeId === this.ownId) return true;
    return this.#parts.liveness.stateOf(nodeId) !== 'down' && this.#isConnectable(nodeId);
  }

  /** Whether gossip calls a node up, and it has not refused a connection. Its link may be broken for a moment. */
  seemsToRun(nodeId: NodeId): boolean {
    const { liveness, peers } = this.#parts;
    const isRefused = peers.linkTo(nodeId)?.failure()?.error.reason === 'refused';
    return nodeId === this.ownId || (liveness.stateOf(nodeId) === 'up' && !isRefused);
  }

  #isConnectable(nodeId: NodeId): boolean {
    const state = this.#parts.peers.linkTo(nodeId)?.state();
    return state !== undefined && state !== 'broken';
  }

  /**
   * Returns one of a few fixed penalties. Replicas that are all late thus keep their usual order,
   * and an overload does not herd the reads onto one of them.
   */
  #latePenaltyOf(nodeId: NodeId, kind: RequestKind, nowMs: number): number {
    const lateForMs = this.monitor.lateForMs(nodeId, kind, nowMs);
    if (lateForMs === undefined) return 0;
    if (lateForMs < LIMITS.silentReplicaMs) return PENALTY_MS.brieflyLate;
    return this.monitor.silentAtMs(nodeId) <= nowMs ? PENALTY_MS.silent : PENALTY_MS.late;
  }

  #costOf(nodeId: NodeId): number {
    if (nodeId === this.ownId) return 0;
    const link = this.#parts.peers.linkTo(nodeId);
    const roundTripMs = link?.roundTripMs() ?? 1;
    const notReady = link?.state() === 'ready' ? 0 : PENALTY_MS.notReady;
    const suspect = this.#parts.liveness.stateOf(nodeId) === 'up' ? 0 : PENALTY_MS.suspect;
    return roundTripMs + notReady + suspect;
  }
}

/** Returns undefined for a request that no client waits for, whose time says little. */
function kindOf(request: DataRequest): RequestKind | undefined {
  switch (request.kind) {
    case 'read':
      // Raising the expiry watermark needs a sync.
      return request.expiredMs === undefined ? 'read' : 'write';
    case 'write':
      return request.background === true ? undefined : 'write';
    case 'assign':
      return 'write';
    case 'discard':
      return undefined;
    case 'serial': {
      const { kind } = request.body;
      if (kind === 'inspect' || kind === 'prepare') return 'read';
      if (kind === 'records') return request.body.keys.length <= TIMED_KEYS ? 'read' : undefined;
      return isDelegated(request.body) || asksVote(request.body) ? 'write' : undefined;
    }
  }
}
