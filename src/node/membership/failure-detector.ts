import { GOSSIP_LIMITS, scaledMs } from '../../core/gossip-limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { PeerEvent } from '../../core/views/event-views.js';
import type { LivenessState } from '../../core/views/node-views.js';
import { assert } from '../../stdx/assert.js';
import {
  EMPTY_WINDOW,
  minSilenceMs,
  phiOf,
  withInterval,
  type ArrivalWindow,
} from './phi-accrual.js';
import {
  evaluate,
  livenessOf,
  reasonOf,
  initialSuspicion,
  wantsProbe,
  withAddress,
  type Evidence,
  type DepartureKind,
  type Suspicion,
} from './suspicion.js';

/** Per-node state, updated in place because every node sends a heartbeat each round. */
interface WatchedNode {
  suspicion: Suspicion;
  arrivals: ArrivalWindow;
  /**
   * Monotonic time of the last contact, or of the start of monitoring, shifted forward by local
   * stalls.
   */
  lastHeardMs: number;
}

/** A change in a node's liveness, and the event that explains it. */
export interface Transition {
  readonly nodeId: NodeId;
  readonly from: LivenessState;
  readonly to: LivenessState;
  readonly event: PeerEvent;
}

/** The failure detector's current assessment of a node. */
export interface Diagnosis {
  readonly liveness: LivenessState;
  readonly forMs: number;
  readonly reason: string;
  readonly hasLeft: boolean | undefined;
  readonly silentMs: number;
  readonly phi: number;
}

/**
 * Identifies a probe round by its start time, so the result can be discarded after a local stall or
 * a recovery of the peer.
 */
export interface ProbeTicket {
  readonly nodeId: NodeId;
  readonly startedMs: number;
}

/**
 * Determines each peer's liveness from heartbeats and probes. Callers pass the time in monotonic
 * ms.
 */
export class FailureDetector {
  readonly #watched = new Map<NodeId, WatchedNode>();
  readonly #gossipMs: number;
  #health: LocalHealth;

  constructor(nowMs: number, gossipMs: number = GOSSIP_LIMITS.intervalMs) {
    this.#gossipMs = gossipMs;
    this.#health = healthyAt(nowMs);
  }

  /**
   * Sets the monitored nodes. A new node gets time to make contact before it can be marked down.
   */
  watchOnly(nodeIds: ReadonlySet<NodeId>, nowMs: number): void {
    for (const id of this.#watched.keys()) if (!nodeIds.has(id)) this.#watched.delete(id);
    for (const id of nodeIds) {
      if (this.#watched.has(id)) continue;
      this.#watched.set(id, {
        suspicion: initialSuspicion(nowMs),
        arrivals: EMPTY_WINDOW,
        lastHeardMs: nowMs,
      });
    }
  }

  /** Returns the id and liveness of each monitored node. */
  liveness(): readonly (readonly [NodeId, LivenessState])[] {
    return [...this.#watched].map(([id, { suspicion }]) => [id, livenessOf(suspicion)] as const);
  }

  inState(wanted: LivenessState): readonly NodeId[] {
    const ids: NodeId[] = [];
    this.#watched.forEach(({ suspicion }, id) => {
      if (livenessOf(suspicion) === wanted) ids.push(id);
    });
    return ids;
  }

  /** Returns a node's liveness. An unmonitored node counts as down. */
  stateOf(nodeId: NodeId): LivenessState {
    const watched = this.#watched.get(nodeId);
    return watched === undefined ? 'down' : livenessOf(watched.suspicion);
  }

  diagnose(nodeId: NodeId, nowMs: number): Diagnosis | undefined {
    const watched = this.#watched.get(nodeId);
    if (watched === undefined) return undefined;
    const { suspicion, arrivals, lastHeardMs } = watched;
    const silentMs = Math.max(0, nowMs - lastHeardMs);
    return {
      liveness: livenessOf(suspicion),
      forMs: Math.max(0, nowMs - suspicion.sinceMs),
      reason: reasonOf(suspicion),
      hasLeft: suspicion.kind === 'down' ? suspicion.hasLeft : undefined,
      silentMs,
      phi: phiOf(arrivals, silentMs, this.#gossipMs),
    };
  }

  /**
   * Accounts for a local event-loop stall and returns its duration. Call it before evaluating any
   * peer. `dueMs` is when the next local timer is or was due. Silence during a stall is not the
   * peers' fault, so the stall is subtracted from all ages and running probes are discarded.
   */
  observeTimer(dueMs: number, nowMs: number): number {
    const { health, stallMs } = observeTimer(this.#health, { dueMs, nowMs });
    this.#health = health;
    if (stallMs === 0) return 0;
    for (const watched of this.#watched.values()) {
      watched.suspicion = evaluate(watched.suspicion, { kind: 'stalled' }, nowMs).next;
      watched.lastHeardMs = Math.min(nowMs, watched.lastHeardMs + stallMs);
    }
    return stallMs;
  }

  /** Records a new heartbeat. `direct` means that it came from the node itself. */
  heartbeat(nodeId: NodeId, direct: boolean, nowMs: number): Transition | undefined {
    const watched = this.#watched.get(nodeId);
    if (watched === undefined) return undefined;
    recordHeartbeat(watched, nowMs, this.#gossipMs);
    const replied = direct ? this.#applyEvidence(nodeId, { kind: 'answered' }, nowMs) : undefined;
    return replied ?? this.#applyEvidence(nodeId, { kind: 'heartbeat' }, nowMs);
  }

  /** Marks a node up without waiting for heartbeats. */
  markStarted(nodeId: NodeId, nowMs: number): Transition | undefined {
    const watched = this.#watched.get(nodeId);
    if (watched === undefined) return undefined;
    watched.lastHeardMs = nowMs;
    return this.#applyEvidence(nodeId, { kind: 'started' }, nowMs);
  }

  /** Records a successful probe. */
  probeSucceeded(nodeId: NodeId, nowMs: number): Transition | undefined {
    const watched = this.#watched.get(nodeId);
    if (watched === undefined) return undefined;
    // Only heartbeats bring a down node back, so one lucky probe cannot make it flap.
    if (watched.suspicion.kind !== 'down') watched.lastHeardMs = nowMs;
    return this.#applyEvidence(nodeId, { kind: 'answered' }, nowMs);
  }

  /** Records a failed probe round. `indirect` is the number of indirect probes. */
  probeFailed(ticket: ProbeTicket, indirect: number, nowMs: number): Transition | undefined {
    const watched = this.#watched.get(ticket.nodeId);
    if (watched === undefined) return undefined;
    const silentMs = nowMs - watched.lastHeardMs;
    const { startedMs } = ticket;
    return this.#applyEvidence(
      ticket.nodeId,
      { kind: 'unanswered', startedMs, indirect, silentMs, gossipMs: this.#gossipMs },
      nowMs,
    );
  }

  /** Records that the node announced its shutdown or was removed. */
  markLeft(nodeId: NodeId, how: DepartureKind, nowMs: number): Transition | undefined {
    return this.#watched.has(nodeId)
      ? this.#applyEvidence(nodeId, { kind: 'left', how }, nowMs)
      : undefined;
  }

  suspectPhi(): number {
    return suspectPhiOf(this.#health);
  }

  /** See `withAddress`. */
  followAddresses(hasAddress: (nodeId: NodeId) => boolean, nowMs: number): void {
    this.#watched.forEach((watched, id) => {
      const { suspicion } = watched;
      if (suspicion.kind === 'up') return;
      watched.suspicion = withAddress(suspicion, hasAddress(id), nowMs);
      if (watched.suspicion !== suspicion) watched.lastHeardMs = nowMs;
    });
  }

  /** Marks nodes as suspect if they have been silent for too long. */
  tick(nowMs: number): readonly Transition[] {
    const suspectPhi = suspectPhiOf(this.#health);
    const min = minSilenceMs(suspectPhi, this.#gossipMs);
    const transitions: Transition[] = [];
    for (const [id, watched] of this.#watched) {
      const silentMs = nowMs - watched.lastHeardMs;
      if (silentMs <= min || watched.suspicion.kind !== 'up') continue;
      const phi = phiOf(watched.arrivals, silentMs, this.#gossipMs);
      if (phi <= suspectPhi) continue;
      const transition = this.#applyEvidence(
        id,
        { kind: 'silence', phi, silentMs, suspectPhi },
        nowMs,
      );
      if (transition !== undefined) transitions.push(transition);
    }
    return transitions;
  }

  /** Starts at most `room` probe rounds, longest-silent nodes first. */
  beginProbes(room: number, nowMs: number): readonly ProbeTicket[] {
    const due: (readonly [NodeId, WatchedNode])[] = [];
    for (const [id, watched] of this.#watched) {
      if (watched.suspicion.kind === 'up') continue;
      if (
        wantsProbe(
          watched.suspicion,
          { nowMs, silentMs: nowMs - watched.lastHeardMs },
          this.#gossipMs,
        )
      )
        due.push([id, watched]);
    }
    due.sort(([, a], [, b]) => a.lastHeardMs - b.lastHeardMs);
    return due.slice(0, Math.max(0, room)).map(([nodeId, { lastHeardMs }]) => {
      this.#applyEvidence(nodeId, { kind: 'probing', silentMs: nowMs - lastHeardMs }, nowMs);
      return { nodeId, startedMs: nowMs };
    });
  }

  #applyEvidence(nodeId: NodeId, evidence: Evidence, nowMs: number): Transition | undefined {
    const watched = this.#watched.get(nodeId);
    assert(watched !== undefined, 'evidence refers to a monitored node');
    const { suspicion } = watched;
    const { next, event } = evaluate(suspicion, evidence, nowMs);
    watched.suspicion = next;
    if (event === undefined) return undefined;
    return { nodeId, from: livenessOf(suspicion), to: livenessOf(next), event };
  }
}

function recordHeartbeat(watched: WatchedNode, nowMs: number, gossipMs: number): void {
  // Sample only nodes that are up: an outage is not a heartbeat interval.
  if (watched.suspicion.kind === 'up') {
    const intervalMs = Math.min(nowMs - watched.lastHeardMs, scaledMs('downAfterMs', gossipMs));
    watched.arrivals = withInterval(watched.arrivals, intervalMs);
  }
  watched.lastHeardMs = nowMs;
}

/** A stall this long raises `penalty` to its maximum. */
const FULL_PENALTY_MS = 2_000;
/** Time without a stall for `penalty` to decay from its maximum to zero. */
const RECOVERY_MS = 10_000;

/**
 * How much this node distrusts its own timing, after Lifeguard's local health (Dadgar et al.,
 * 2017). `penalty` is 0 on a healthy node. It is capped at 1 so that dead nodes are still detected in
 * time.
 */
interface LocalHealth {
  readonly penalty: number;
  /** Monotonic time of the last observation. */
  readonly atMs: number;
}

interface HealthObservation {
  readonly health: LocalHealth;
  /**
   * How long the local event loop was paused, normally zero. Silence in that period is no evidence
   * against a peer.
   */
  readonly stallMs: number;
}

export function healthyAt(atMs: number): LocalHealth {
  return { penalty: 0, atMs };
}

/**
 * Updates local health from how late a timer is at `nowMs`. A timer that is not yet due means no
 * stall.
 */
export function observeTimer(
  health: LocalHealth,
  { dueMs, nowMs }: { readonly dueMs: number; readonly nowMs: number },
): HealthObservation {
  const lateMs = nowMs - dueMs;
  const stallMs = lateMs >= GOSSIP_LIMITS.stallMs ? lateMs : 0;
  const healthyMs = Math.max(0, nowMs - health.atMs - stallMs);
  const recovered = Math.max(0, health.penalty - healthyMs / RECOVERY_MS);
  const penalty = Math.min(1, recovered + stallMs / FULL_PENALTY_MS);
  return { health: { penalty, atMs: nowMs }, stallMs };
}

/** Returns the phi threshold for suspicion, scaled by local health. */
export function suspectPhiOf(health: LocalHealth): number {
  return GOSSIP_LIMITS.suspectPhi * (1 + health.penalty);
}
