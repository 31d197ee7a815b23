import { refuseOlderRelease } from '../../core/releases.js';
import { EVENT_KINDS, type EventView } from '../../core/views/event-views.js';
import { isRequested } from '../../core/views/job-views.js';
import type { NodeDetailView } from '../../core/views/node-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import type { Event, NodeResponse, StatusResponse } from '../../generated/kv/v1/admin.js';
import { scheduleFromMessage } from './backup-message.js';
import {
  jobFromMessage,
  livenessOf,
  nodeFromMessage,
  operationsFromMessage,
  routerReportFromMessage,
} from './report-message.js';
import { required } from './required.js';
import { plannedFromMessage } from './topology-message.js';
import { wordOf } from './words.js';

const healthOf = wordOf('HEALTHY', 'DEGRADED', 'CRITICAL', 'UNKNOWN');
const alertSeverityOf = wordOf('warn', 'bad');
const routerStateOf = wordOf('up', 'draining', 'silent');
const eventSeverityOf = wordOf('info', 'warn', 'bad');
const eventKindOf = wordOf(...EVENT_KINDS);

/** Parses a `Status` response. @throws BadFrame if it is invalid */
export function statusFromMessage(message: StatusResponse): StatusView {
  const release = message.nodes.find(({ viewing }) => viewing)?.report?.release;
  const refusal = refuseOlderRelease(message.viewedFrom, release ?? '');
  if (refusal !== undefined) throw refusal;
  return {
    ...message,
    health: healthOf(message.health),
    ring: required(message.ring),
    ranges: required(message.ranges),
    voters: required(message.voters),
    reads: operationsFromMessage(message.reads),
    writes: operationsFromMessage(message.writes),
    nodes: message.nodes.map(nodeFromMessage),
    alerts: message.alerts.map((alert) => ({
      ...alert,
      severity: alertSeverityOf(alert.severity),
    })),
    backup: message.backup && scheduleFromMessage(message.backup),
    routers: message.routers && {
      ...message.routers,
      rows: message.routers.rows.map((row) => ({
        ...row,
        state: routerStateOf(row.state),
        report: routerReportFromMessage(required(row.report)),
      })),
    },
    jobs: message.jobs && { rows: message.jobs.rows.flatMap(jobFromMessage).filter(isRequested) },
    ...plannedFromMessage(message),
  };
}

/** Parses a `Node` response. @throws BadFrame if it is invalid */
export function nodeDetailFromMessage(message: NodeResponse): NodeDetailView {
  return {
    ...message,
    node: nodeFromMessage(required(message.node)),
    seenBy: message.seenBy.map((seen) => ({
      ...seen,
      liveness: seen.liveness === undefined ? undefined : livenessOf(seen.liveness),
    })),
  };
}

/** Parses an event. @throws BadFrame for an unknown kind or severity */
export function eventFromMessage(message: Event): EventView {
  return {
    ...message,
    kind: eventKindOf(message.kind),
    severity: eventSeverityOf(message.severity),
  };
}
