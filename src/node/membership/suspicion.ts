import { GOSSIP_LIMITS, scaledMs } from '../../core/gossip-limits.js';
import type { EventView, PeerEvent } from '../../core/views/event-views.js';
import type { LivenessState } from '../../core/views/node-views.js';
import { formatDuration } from '../../stdx/duration.js';
import { unreachable } from '../../stdx/unreachable.js';

/** A probe round, with its start time and how long the node had been silent by then. */
interface ProbeRound {
  readonly startedMs: number;
  readonly silentMs: number;
  readonly running: boolean;
  /** Number of consecutive failed rounds so far. */
  readonly failed: number;
}

/**
 * One node's assessment of a peer, with times in monotonic ms. `unseen` means no contact since
 * this node started or the peer joined. Peers that are `unseen` or `suspect` are probed.
 */
export type Suspicion =
  | { readonly kind: 'unseen'; readonly sinceMs: number; readonly probe: ProbeRound | undefined }
  | { readonly kind: 'up'; readonly sinceMs: number }
  | {
      readonly kind: 'suspect';
      readonly sinceMs: number;
      readonly reason: string;
      readonly freshHeartbeats: number;
      readonly probe: ProbeRound | undefined;
    }
  | {
      readonly kind: 'down';
      readonly sinceMs: number;
      readonly reason: string;
      /** Whether the peer announced its stop or was removed, instead of falling silent. */
      readonly hasLeft: boolean;
      readonly freshHeartbeats: number;
    };

/** An input to the suspicion state machine. */
export type Evidence =
  /** A new heartbeat arrived. */
  | { readonly kind: 'heartbeat' }
  /** The peer has been silent for `silentMs`. */
  | {
      readonly kind: 'silence';
      readonly phi: number;
      readonly silentMs: number;
      readonly suspectPhi: number;
    }
  | { readonly kind: 'probing'; readonly silentMs: number }
  /** The peer replied to a probe or contacted this node directly. */
  | { readonly kind: 'answered' }
  /** The peer has started again, so nothing that its earlier process did counts against it. */
  | { readonly kind: 'started' }
  /** The probe round that started at `startedMs` got no reply. */
  | {
      readonly kind: 'unanswered';
      readonly startedMs: number;
      readonly indirect: number;
      /** The gossip interval, if it is not the default. */
      readonly gossipMs?: number;
      readonly silentMs: number;
    }
  /** The local event loop stalled, which invalidates any running probe. */
  | { readonly kind: 'stalled' }
  /** The peer announced its shutdown or was removed. */
  | { readonly kind: 'left'; readonly how: DepartureKind };

/** The kind of planned departure. A stopped node may return; a removed node never does. */
export type DepartureKind = 'stops' | 'removed';

/**
 * The event for each planned departure. Neither kind is a failure, but a stop is a warning, because
 * the node's ranges are one replica short until it returns.
 */
const LEAVING = {
  stops: { severity: 'warn', reason: 'it is stopping' },
  removed: { severity: 'info', reason: 'removed from the cluster' },
} as const satisfies Readonly<
  Record<DepartureKind, Pick<EventView, 'severity'> & { reason: string }>
>;

/** The next state, and an event if liveness changed. */
export interface Evaluation {
  readonly next: Suspicion;
  /** The message follows the node's name: `suspected (phi 1.6, silent 3.7 s)`. */
  readonly event: PeerEvent | undefined;
}

/** Returns the initial state of a peer. */
export function initialSuspicion(sinceMs: number): Suspicion {
  return { kind: 'unseen', sinceMs, probe: undefined };
}

const NOT_RESTORED = 'it has not loaded its part of the backup yet';

/**
 * A member without an address has never run, so it is absent, but has not failed. Its time to make
 * contact begins when it gets an address.
 */
export function withAddress(suspicion: Suspicion, hasAddress: boolean, nowMs: number): Suspicion {
  if (hasAddress) return reasonOf(suspicion) === NOT_RESTORED ? initialSuspicion(nowMs) : suspicion;
  if (suspicion.kind !== 'unseen') return suspicion;
  return { kind: 'down', sinceMs: nowMs, reason: NOT_RESTORED, hasLeft: false, freshHeartbeats: 0 };
}

/**
 * Returns the liveness used for routing and display. An `unseen` node counts as suspect, because
 * it is worth trying.
 */
export function livenessOf(suspicion: Suspicion): LivenessState {
  return suspicion.kind === 'unseen' ? 'suspect' : suspicion.kind;
}

/** Returns a human-readable reason for the state. */
export function reasonOf(suspicion: Suspicion): string {
  if (suspicion.kind === 'up') return 'sends heartbeats';
  return suspicion.kind === 'unseen' ? 'not seen yet' : suspicion.reason;
}

/**
 * Whether a probe round is due. A suspect is probed immediately, then every gossip interval, and
 * again as soon as its silence is long enough to mark it down.
 */
export function wantsProbe(
  suspicion: Suspicion,
  { nowMs, silentMs }: { readonly nowMs: number; readonly silentMs: number },
  gossipMs: number = GOSSIP_LIMITS.intervalMs,
): boolean {
  if (suspicion.kind !== 'suspect' && suspicion.kind !== 'unseen') return false;
  const { probe } = suspicion;
  if (probe === undefined) return true;
  if (probe.running) return false;
  const downAfterMs = scaledMs('downAfterMs', gossipMs);
  const verdictDue = silentMs >= downAfterMs && probe.silentMs < downAfterMs;
  return verdictDue || nowMs - probe.startedMs >= scaledMs('probeAgainMs', gossipMs);
}

/**
 * Applies one piece of evidence. A node is marked down only after a long silence and several
 * consecutive failed probe rounds, the last of which started after that silence. One round is not
 * enough: at 5 % message loss, one round in 1,600 fails. With thousands of nodes, heartbeats arrive
 * seconds apart, so many nodes are suspect at any time.
 */
export function evaluate(suspicion: Suspicion, evidence: Evidence, nowMs: number): Evaluation {
  switch (evidence.kind) {
    case 'heartbeat':
      return onHeartbeat(suspicion, nowMs);
    case 'answered':
      return suspicion.kind === 'down' ? unchanged(suspicion) : toUp(suspicion, nowMs);
    case 'started':
      return toUp(suspicion, nowMs);
    case 'silence':
      return onSilence(suspicion, evidence, nowMs);
    case 'probing':
      return onProbing(suspicion, evidence.silentMs, nowMs);
    case 'unanswered':
      return onProbeFailed(suspicion, evidence, nowMs);
    case 'stalled':
      return unchanged('probe' in suspicion ? { ...suspicion, probe: undefined } : suspicion);
    case 'left':
      if (suspicion.kind === 'down') return unchanged({ ...suspicion, freshHeartbeats: 0 });
      return toDown(LEAVING[evidence.how], nowMs);
    default:
      return unreachable(evidence);
  }
}

function onHeartbeat(suspicion: Suspicion, nowMs: number): Evaluation {
  if (suspicion.kind === 'up') return unchanged(suspicion);
  if (suspicion.kind === 'unseen') return toUp(suspicion, nowMs);
  const freshHeartbeats = suspicion.freshHeartbeats + 1;
  if (freshHeartbeats >= GOSSIP_LIMITS.upAfterHeartbeats) return toUp(suspicion, nowMs);
  return unchanged({ ...suspicion, freshHeartbeats });
}

function onSilence(
  suspicion: Suspicion,
  { phi, silentMs, suspectPhi }: Extract<Evidence, { kind: 'silence' }>,
  nowMs: number,
): Evaluation {
  if (suspicion.kind !== 'up' || phi <= suspectPhi) return unchanged(suspicion);
  const reason = `phi ${phi.toFixed(1)}, silent ${seconds(silentMs)}`;
  return {
    next: { kind: 'suspect', sinceMs: nowMs, reason, freshHeartbeats: 0, probe: undefined },
    event: { severity: 'warn', reason: 'suspect', message: `suspected (${reason})` },
  };
}

function onProbing(suspicion: Suspicion, silentMs: number, nowMs: number): Evaluation {
  if (!('probe' in suspicion)) return unchanged(suspicion);
  const failed = suspicion.probe?.failed ?? 0;
  return unchanged({ ...suspicion, probe: { startedMs: nowMs, silentMs, running: true, failed } });
}

function onProbeFailed(
  suspicion: Suspicion,
  {
    startedMs,
    indirect,
    silentMs,
    gossipMs = GOSSIP_LIMITS.intervalMs,
  }: Extract<Evidence, { kind: 'unanswered' }>,
  nowMs: number,
): Evaluation {
  // Ignore probes from an earlier suspicion or from before a stall.
  if (!('probe' in suspicion) || suspicion.probe?.startedMs !== startedMs)
    return unchanged(suspicion);
  const failed = suspicion.probe.failed + 1;
  if (
    Math.min(silentMs, suspicion.probe.silentMs) < scaledMs('downAfterMs', gossipMs) ||
    failed < GOSSIP_LIMITS.failedProbeRounds
  )
    return unchanged({ ...suspicion, probe: { ...suspicion.probe, running: false, failed } });
  const silence = suspicion.kind === 'unseen' ? 'not seen since start, ' : 'silent ';
  const alone = indirect === 0 ? ' (no other peer is up)' : '';
  const reason = `${silence}${seconds(silentMs)}, no reply to ${failed} probe rounds${alone}`;
  return toDown({ severity: 'bad', reason }, nowMs);
}

function toUp(suspicion: Suspicion, nowMs: number): Evaluation {
  if (suspicion.kind === 'up') return unchanged(suspicion);
  const after = formatDuration(nowMs - suspicion.sinceMs);
  const message = suspicion.kind === 'unseen' ? 'up' : `up again after ${after}`;
  return {
    next: { kind: 'up', sinceMs: nowMs },
    event: { severity: 'info', reason: 'up', message },
  };
}

function toDown(
  { severity, reason }: Pick<EventView, 'severity'> & { readonly reason: string },
  nowMs: number,
): Evaluation {
  return {
    // Only a failure has the severity `bad`, so any other severity means a planned departure.
    next: { kind: 'down', sinceMs: nowMs, reason, hasLeft: severity !== 'bad', freshHeartbeats: 0 },
    event: { severity, reason: 'down', message: `down: ${reason}` },
  };
}

function unchanged(next: Suspicion): Evaluation {
  return { next, event: undefined };
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
