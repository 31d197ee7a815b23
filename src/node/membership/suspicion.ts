import { GOSSIP_LIMITS, scaledMs } from '../../core/gossip-limits.js';
import type { EventView } from '../../core/views/event-views.js';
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
 * One node's assessment of a peer, with times in monotonic ms. `unheard` means no contact since
 * this node started or the peer joined. Peers that are `unheard` or `suspect` are probed.
 */
export type Suspicion =
  | { readonly kind: 'unheard'; readonly sinceMs: number; readonly probe: ProbeRound | undefined }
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
  | { readonly kind: 'left'; readonly how: Leaving };

/** The kind of planned departure. A stopped node may return; a removed node never does. */
export type Leaving = 'stops' | 'removed';

/**
 * Neither is a failure, but a stopped node leaves its ranges one replica short until it returns.
 */
const LEAVING = {
  stops: { severity: 'warn', reason: 'it is stopping' },
  removed: { severity: 'info', reason: 'removed from the cluster' },
} as const satisfies Readonly<Record<Leaving, Pick<EventView, 'severity'> & { reason: string }>>;

/** The next state, and an event if liveness changed. */
export interface Judgement {
  readonly next: Suspicion;
  /** The message follows the node's name: `suspected (phi 1.6, silent 3.7 s)`. */
  readonly event: Pick<EventView, 'severity' | 'message'> | undefined;
}

/** Returns the initial state of a peer. */
export function unheard(sinceMs: number): Suspicion {
  return { kind: 'unheard', sinceMs, probe: undefined };
}

/**
 * Returns the liveness used for routing and display. An `unheard` node counts as suspect, because
 * it is worth trying.
 */
export function livenessOf(belief: Suspicion): LivenessState {
  return belief.kind === 'unheard' ? 'suspect' : belief.kind;
}

/** Returns a human-readable reason for the state. */
export function reasonOf(belief: Suspicion): string {
  if (belief.kind === 'up') return 'sends heartbeats';
  return belief.kind === 'unheard' ? 'not seen yet' : belief.reason;
}

/**
 * Whether a probe round is due. A suspect is probed immediately, then every gossip interval, and
 * again as soon as its silence is long enough to mark it down.
 */
export function wantsProbe(
  belief: Suspicion,
  { nowMs, silentMs }: { readonly nowMs: number; readonly silentMs: number },
  gossipMs: number = GOSSIP_LIMITS.intervalMs,
): boolean {
  if (belief.kind !== 'suspect' && belief.kind !== 'unheard') return false;
  const { probe } = belief;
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
export function judge(belief: Suspicion, evidence: Evidence, nowMs: number): Judgement {
  switch (evidence.kind) {
    case 'heartbeat':
      return onHeartbeat(belief, nowMs);
    case 'answered':
      return belief.kind === 'down' ? unchanged(belief) : toUp(belief, nowMs);
    case 'silence':
      return onSilence(belief, evidence, nowMs);
    case 'probing':
      return onProbing(belief, evidence.silentMs, nowMs);
    case 'unanswered':
      return onUnanswered(belief, evidence, nowMs);
    case 'stalled':
      return unchanged('probe' in belief ? { ...belief, probe: undefined } : belief);
    case 'left':
      if (belief.kind === 'down') return unchanged({ ...belief, freshHeartbeats: 0 });
      return toDown(LEAVING[evidence.how], nowMs);
    default:
      return unreachable(evidence);
  }
}

function onHeartbeat(belief: Suspicion, nowMs: number): Judgement {
  if (belief.kind === 'up') return unchanged(belief);
  if (belief.kind === 'unheard') return toUp(belief, nowMs);
  const freshHeartbeats = belief.freshHeartbeats + 1;
  if (freshHeartbeats >= GOSSIP_LIMITS.upAfterHeartbeats) return toUp(belief, nowMs);
  return unchanged({ ...belief, freshHeartbeats });
}

function onSilence(
  belief: Suspicion,
  { phi, silentMs, suspectPhi }: Extract<Evidence, { kind: 'silence' }>,
  nowMs: number,
): Judgement {
  if (belief.kind !== 'up' || phi <= suspectPhi) return unchanged(belief);
  const reason = `phi ${phi.toFixed(1)}, silent ${seconds(silentMs)}`;
  return {
    next: { kind: 'suspect', sinceMs: nowMs, reason, freshHeartbeats: 0, probe: undefined },
    event: { severity: 'warn', message: `suspected (${reason})` },
  };
}

function onProbing(belief: Suspicion, silentMs: number, nowMs: number): Judgement {
  if (!('probe' in belief)) return unchanged(belief);
  const failed = belief.probe?.failed ?? 0;
  return unchanged({ ...belief, probe: { startedMs: nowMs, silentMs, running: true, failed } });
}

function onUnanswered(
  belief: Suspicion,
  {
    startedMs,
    indirect,
    silentMs,
    gossipMs = GOSSIP_LIMITS.intervalMs,
  }: Extract<Evidence, { kind: 'unanswered' }>,
  nowMs: number,
): Judgement {
  // Ignore probes from an earlier suspicion or from before a stall.
  if (!('probe' in belief) || belief.probe?.startedMs !== startedMs) return unchanged(belief);
  const failed = belief.probe.failed + 1;
  if (
    belief.probe.silentMs < scaledMs('downAfterMs', gossipMs) ||
    failed < GOSSIP_LIMITS.failedProbeRounds
  )
    return unchanged({ ...belief, probe: { ...belief.probe, running: false, failed } });
  const silence = belief.kind === 'unheard' ? 'not seen since start, ' : 'silent ';
  const reason = `${silence}${seconds(silentMs)}, no reply to ${probesText(indirect)}`;
  return toDown({ severity: 'bad', reason }, nowMs);
}

function toUp(belief: Suspicion, nowMs: number): Judgement {
  if (belief.kind === 'up') return unchanged(belief);
  const after = formatDuration(nowMs - belief.sinceMs);
  const message = belief.kind === 'unheard' ? 'up' : `up again after ${after}`;
  return { next: { kind: 'up', sinceMs: nowMs }, event: { severity: 'info', message } };
}

function toDown(
  { severity, reason }: Pick<EventView, 'severity'> & { readonly reason: string },
  nowMs: number,
): Judgement {
  return {
    next: { kind: 'down', sinceMs: nowMs, reason, freshHeartbeats: 0 },
    event: { severity, message: `down: ${reason}` },
  };
}

function unchanged(next: Suspicion): Judgement {
  return { next, event: undefined };
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}

function probesText(indirect: number): string {
  if (indirect === 0) return '1 direct probe (no other peer is up)';
  return `1 direct and ${indirect} indirect probe${indirect === 1 ? '' : 's'}`;
}
