import type { DamageReport } from '../../core/views/damage-views.js';
import {
  CLEANUP_KINDS,
  JOB_KINDS,
  JOB_STATES,
  JOB_UNITS,
  isRequested,
  type JobView,
} from '../../core/views/job-views.js';
import type {
  NodeReport,
  NodeView,
  OperationView,
  PeerLivenessView,
} from '../../core/views/node-views.js';
import type { RouterReport } from '../../core/views/router-views.js';
import type { CleanupsView } from '../../core/views/storage-views.js';
import type {
  Cleanups,
  JobProgress,
  NodeReport as ReportMessage,
  NodeRow,
  OperationRate,
  RouterReport as RouterMessage,
  Sighting,
} from '../../generated/kv/v1/admin.js';
import { required } from './required.js';
import { wordOf } from './words.js';

// Outgoing views need no conversion, because the generated types have the same fields. Incoming
// messages are validated: unknown enum strings and missing nested messages throw BadFrame.

export const livenessOf = wordOf('up', 'suspect', 'down');
export const membershipOf = wordOf('joining', 'normal', 'leaving', 'removed');
export const shownStateOf = wordOf('up', 'suspect', 'down', 'joining', 'leaving', 'removed');

const routerStateOf = wordOf('up', 'draining');
const hintStateOf = wordOf('waiting', 'replaying', 'paused');

const NO_OPERATIONS: OperationView = { perSecond: 0, p50Ms: undefined, p99Ms: undefined };

const NO_DAMAGE: DamageReport = { rotten: 0, unhealed: 0, unreadable: 0 };

/** Parses rates and latencies. A missing message means that nothing was measured. */
export function operationsFromMessage(message: OperationRate | undefined): OperationView {
  return message ?? NO_OPERATIONS;
}

/** Parses one node's liveness view of a peer. @throws BadFrame for an unknown state */
function peerLivenessFromMessage(message: Sighting): PeerLivenessView {
  return { ...message, liveness: livenessOf(message.liveness) };
}

/** Parses a node's own report. @throws BadFrame for an unknown state */
export function reportFromMessage(message: ReportMessage): NodeReport {
  return {
    ...message,
    reads: operationsFromMessage(message.reads),
    writes: operationsFromMessage(message.writes),
    claims: message.claims && {
      nodes: message.claims.nodes.map((one) => ({ ...one, addresses: required(one.addresses) })),
    },
    jobs: message.jobs && {
      ...message.jobs,
      rows: message.jobs.rows.flatMap(jobFromMessage).filter(isRequested),
    },
    cleanups: cleanupsFromMessage(message.cleanups),
    throttling: message.throttling && {
      rows: message.throttling.rows.map((row) => ({
        ...row,
        clients: row.clients === 'late' ? 'late' : 'served',
      })),
    },
    damage: message.damage ?? NO_DAMAGE,
    sightings: message.sightings.map(peerLivenessFromMessage),
    hints: message.hints.map((one) => ({ ...one, state: hintStateOf(one.state) })),
  };
}

/** Skips a job of a later release, which must not make the whole status unreadable. */
export function jobFromMessage(row: JobProgress): readonly JobView[] {
  const kind = [...JOB_KINDS, ...CLEANUP_KINDS].find((one) => one === row.kind);
  const state = JOB_STATES.find((one) => one === row.state);
  const unit = JOB_UNITS.find((one) => one === row.unit);
  return kind && state && unit ? [{ ...row, kind, state, unit }] : [];
}

export function cleanupsFromMessage(message: Cleanups | undefined): CleanupsView | undefined {
  if (message === undefined) return undefined;
  const { rows, ended } = message;
  return { ...message, rows: rows.flatMap(jobFromMessage), ended: ended.flatMap(jobFromMessage) };
}

/** Parses a row of the node table. @throws BadFrame for an unknown state */
export function nodeFromMessage(message: NodeRow): NodeView {
  return {
    ...message,
    state: shownStateOf(message.state),
    liveness: livenessOf(message.liveness),
    membership: membershipOf(message.membership),
    report: message.report && reportFromMessage(message.report),
  };
}

/** Parses a router's own report. @throws BadFrame for an unknown state */
export function routerReportFromMessage(message: RouterMessage): RouterReport {
  return {
    ...message,
    state: routerStateOf(message.state),
    reads: operationsFromMessage(message.reads),
    writes: operationsFromMessage(message.writes),
  };
}
