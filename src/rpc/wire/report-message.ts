import type { DamageReport } from '../../core/views/damage-views.js';
import type { LogFigures } from '../../core/views/log-views.js';
import type {
  NodeReport,
  NodeView,
  OperationView,
  PeerLivenessView,
} from '../../core/views/node-views.js';
import type {
  GossipNode,
  NodeReport as ReportMessage,
  NodeRow,
  OperationRate,
  Sighting,
  ValueLog,
} from '../../generated/kv/v1/admin.js';
import { wordOf } from './words.js';

// Outgoing views need no conversion, because the generated types have the same fields. Incoming
// messages are validated: unknown enum strings and missing nested messages throw BadFrame.

export const livenessOf = wordOf('up', 'suspect', 'down');
export const membershipOf = wordOf('joining', 'normal', 'leaving', 'removed');
export const shownStateOf = wordOf('up', 'suspect', 'down', 'joining', 'leaving', 'removed');

const hintStateOf = wordOf('waiting', 'replaying', 'paused');

const NO_OPERATIONS: OperationView = { perSecond: 0, p50Ms: undefined, p99Ms: undefined };

const NO_DAMAGE: DamageReport = { rotten: 0, unhealed: 0, unreadable: 0 };

/** Parses rates and latencies. A missing message means that nothing was measured. */
export function operationsFromMessage(message: OperationRate | undefined): OperationView {
  if (message === undefined) return NO_OPERATIONS;
  return { perSecond: message.perSecond, p50Ms: message.p50Ms, p99Ms: message.p99Ms };
}

/** Parses record log statistics. Returns undefined if the node has no log or does not report it. */
export function logFromMessage(message: ValueLog | undefined): LogFigures | undefined {
  return message && { ...message, migration: message.migration, rebuilt: message.rebuilt };
}

/** Parses one node's liveness view of a peer. @throws BadFrame for an unknown state */
export function peerLivenessFromMessage(message: Sighting | GossipNode): PeerLivenessView {
  return {
    nodeId: message.nodeId,
    name: message.name,
    liveness: livenessOf(message.liveness),
    forMs: message.forMs,
    reason: message.reason,
    boot: message.boot,
    heartbeat: message.heartbeat,
    heartbeatAgeMs: message.heartbeatAgeMs,
    phi: message.phi,
    roundTripMs: message.roundTripMs,
    clockOffsetMs: message.clockOffsetMs,
    release: message.release,
  };
}

/** Parses a node's own report. @throws BadFrame for an unknown state */
export function reportFromMessage(message: ReportMessage): NodeReport {
  return {
    ...message,
    reads: operationsFromMessage(message.reads),
    writes: operationsFromMessage(message.writes),
    clockOffsetMs: message.clockOffsetMs,
    diskBytes: message.diskBytes,
    diskFreeBytes: message.diskFreeBytes,
    repairOldestAgeMs: message.repairOldestAgeMs,
    recovery: message.recovery,
    planReport: message.planReport,
    damage: message.damage ?? NO_DAMAGE,
    log: logFromMessage(message.log),
    sightings: message.sightings.map(peerLivenessFromMessage),
    hints: message.hints.map((one) => ({ ...one, state: hintStateOf(one.state) })),
  };
}

/** Parses a row of the node table. @throws BadFrame for an unknown state */
export function nodeFromMessage(message: NodeRow): NodeView {
  const { report } = message;
  return {
    ...message,
    state: shownStateOf(message.state),
    liveness: livenessOf(message.liveness),
    membership: membershipOf(message.membership),
    phi: message.phi,
    heartbeatAgeMs: message.heartbeatAgeMs,
    report: report === undefined ? undefined : reportFromMessage(report),
    error: message.error,
  };
}
