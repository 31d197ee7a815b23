import { ALERTS, isAlertCode } from '../../core/alert-codes.js';
import { unfinishedByNode } from '../../core/backup/restore-state.js';
import { reportedFailures } from '../../core/latency/failures.js';
import type { ClusterMetadata, Member } from '../../core/metadata/cluster-metadata.js';
import { missingNodes } from '../../core/metadata/initial-nodes.js';
import { DEFAULT_NAMESPACE, namespaceNamed } from '../../core/metadata/namespaces.js';
import { copiesByCentre, type CentreCopies } from '../../core/metadata/replication.js';
import { isRequested } from '../../core/views/job-views.js';
import type { NodeReport, NodeView, OperationView } from '../../core/views/node-views.js';
import type { AlertView, Health, RangesView, StatusView } from '../../core/views/status-views.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import { lacksFirstVote } from '../../core/views/voter-state.js';
import { mapped } from '../../pacing/incremental.js';
import { formatAddress } from '../../stdx/address.js';
import { safeSum } from '../../stdx/size.js';
import type { Steps } from '../../stdx/steps.js';
import { recordedJobs } from '../../wording/job-progress.js';
import { alertsOf } from '../alerts/alerts.js';
import { healingView } from '../alerts/healing-status.js';
import { lostVoters } from '../alerts/reach-alerts.js';
import { scheduleView } from '../backup/schedule-status.js';
import { plannedViews } from '../rebalance/planned-views.js';
import { clusterUsage } from '../reports/usage-view.js';
import {
  agreement,
  nameOf,
  presentMembers,
  shownState,
  unavailableNodes,
  type ViewContext,
} from '../reports/view-context.js';
import { levelsView } from '../views/levels-view.js';
import { routersView } from '../views/routers-view.js';
import { sharesOf, type Shares } from '../views/shares.js';

/** Returns cluster health, cluster-wide statistics and one row per node. */
export function* statusView(context: ViewContext, ranges: RangesView): Steps<StatusView> {
  const { metadata, ring } = context.view;
  const vantage = { coordinator: context.ownId, unavailable: unavailableNodes(context) };
  const levels = yield* levelsView(context.view, vantage).steps();
  const shares = sharesOf(context.view);
  const { health, voters, nodes, alerts } = yield* healthView(context, ranges, { shares, levels });
  if (nodes.length > VIEW_LIMITS.rowsAtOnce) yield;
  const reports = nodes.flatMap(({ nodeId }) => context.results.get(nodeId)?.report ?? []);
  const copies = fewestCopies(metadata);
  const isWaiting = missingNodes(metadata) > 0;
  const { namespaces, members } = metadata;
  const recorded = recordedJobs({ namespaces, members, nodes, atMs: context.atMs });
  const rows = recorded.filter(isRequested).filter(({ state }) => state !== 'done');
  return {
    clusterId: metadata.clusterId,
    cluster: metadata.clusterName,
    health,
    viewedFrom: nameOf(context, context.ownId),
    atMs: context.atMs,
    opened: metadata.opened,
    initialNodes: isWaiting ? metadata.initialNodes : undefined,
    replicationFactor: copies.wanted,
    effectiveReplication: copies.kept,
    ring: { hash: ring.hash, epoch: metadata.epoch, ...agreement(context) },
    ranges,
    levels,
    voters,
    reads: sumOf(reports, (report) => report.reads),
    writes: sumOf(reports, (report) => report.writes),
    ...reportedFailures(reports),
    loadBytes: reports.reduce((sum, report) => safeSum(sum, report.loadBytes), 0),
    usage: clusterUsage(context.view, reports),
    nodes,
    alerts,
    backup: scheduleView(metadata, context.atMs),
    healing: healingView(context),
    routers: routersView(context.results),
    jobs: rows.length === 0 ? undefined : { rows },
    ...plannedViews(metadata, {
      stateOf: context.stateOf,
      reportOf: (nodeId) => context.results.get(nodeId)?.report,
    }),
  };
}

/** The part of the status that the metrics export too. */
export type HealthView = Pick<StatusView, 'health' | 'ranges' | 'voters' | 'nodes' | 'alerts'>;

type NodeShares = Pick<Shares, 'primary' | 'holds'>;

/** Returns the health and its reasons. The shares and levels only fill in rows and messages. */
export function* healthView(
  context: ViewContext,
  ranges: RangesView,
  { shares, levels }: { readonly shares: NodeShares; readonly levels: StatusView['levels'] },
): Steps<HealthView> {
  const { metadata } = context.view;
  const nodes = yield* mapped(presentMembers(context), VIEW_LIMITS.rowsAtOnce, (member) =>
    nodeView(context, member, shares),
  );
  const alerts = yield* alertsOf(context, nodes, levels);
  const total = metadata.voters.length;
  const voters = { total, alive: total - lostVoters(context, nodes).length };
  const isWaiting =
    missingNodes(metadata) > 0 ||
    unfinishedByNode(metadata) !== undefined ||
    lacksFirstVote({ opened: metadata.opened, alerts });
  const health = isWaiting ? 'CRITICAL' : healthOf(ranges, alerts.some(degradesHealth));
  return { health, ranges, voters, nodes, alerts };
}

/** An alert that has an error's code, such as `KV_DISK_FULL`, always degrades the health. */
function degradesHealth({ code, severity }: AlertView): boolean {
  const degrades = isAlertCode(code) ? ALERTS[code].degrades : 'always';
  return degrades === 'always' || (degrades === 'if-bad' && severity === 'bad');
}

function healthOf(ranges: RangesView, hasProblem: boolean): Health {
  if (ranges.noQuorum > 0 || ranges.readOnly > 0) return 'CRITICAL';
  return ranges.degraded > 0 || hasProblem ? 'DEGRADED' : 'HEALTHY';
}

/**
 * Returns the `default` namespace's replica counts in the data centre with the largest shortfall.
 */
function fewestCopies(metadata: ClusterMetadata): CentreCopies {
  const namespace = namespaceNamed(metadata.namespaces, DEFAULT_NAMESPACE.name);
  return copiesByCentre(metadata, namespace)
    .filter(({ wanted }) => wanted > 0)
    .reduce((worst, one) => (one.wanted - one.kept > worst.wanted - worst.kept ? one : worst));
}

/**
 * Sums the rates and takes the worst node's percentiles, because an average would hide a slow node.
 */
function sumOf(
  reports: readonly NodeReport[],
  pick: (report: NodeReport) => OperationView,
): OperationView {
  const views = reports.map(pick);
  const worst = (values: readonly (number | undefined)[]): number | undefined => {
    const known = values.filter((value) => value !== undefined);
    return known.length === 0 ? undefined : Math.max(...known);
  };
  return {
    perSecond: views.reduce((sum, view) => sum + view.perSecond, 0),
    p50Ms: worst(views.map((view) => view.p50Ms)),
    p99Ms: worst(views.map((view) => view.p99Ms)),
  };
}

/** Builds a member's row from the metadata, gossip and the member's report. */
export function nodeView(context: ViewContext, member: Member, shares: NodeShares): NodeView {
  const viewing = member.nodeId === context.ownId;
  const result = context.results.get(member.nodeId);
  const peerLiveness = context.livenessOf(member.nodeId);
  const liveness = context.stateOf(member.nodeId);
  const failure = context.linkFailure(member.nodeId);
  const isFailing = failure !== undefined && (failure.isLasting || liveness === 'down');
  const addresses = context.addressesOf(member.nodeId) ?? member.addresses;
  const at = (port: number): string => formatAddress({ host: addresses.host, port });
  return {
    nodeId: member.nodeId,
    name: member.name,
    state: shownState(member, liveness),
    liveness,
    membership: member.state,
    forMs: viewing ? (result?.report?.uptimeMs ?? 0) : (peerLiveness?.forMs ?? 0),
    reason: peerLiveness?.reason ?? '',
    viewing,
    address: at(addresses.clientPort),
    peerAddress: at(addresses.peerPort),
    httpAddress: at(addresses.httpPort),
    host: member.host,
    rack: member.rack,
    dc: member.dc,
    vnodes: member.tokens.length,
    voter: context.view.metadata.voters.includes(member.nodeId),
    primary: shares.primary.get(member.nodeId) ?? 0,
    holds: shares.holds.get(member.nodeId) ?? 0,
    phi: viewing ? undefined : peerLiveness?.phi,
    heartbeatAgeMs: viewing ? 0 : peerLiveness?.heartbeatAgeMs,
    report: result?.report && rowReport(result.report),
    error: result?.error,
    maintenance: context.view.metadata.maintenance?.includes(member.nodeId) === true,
    link: isFailing
      ? { cause: failure.cause, detail: failure.detail, forMs: failure.forMs }
      : undefined,
    roundTripMs: liveness === 'up' && !isFailing ? peerLiveness?.roundTripMs : undefined,
  };
}

/** Drops the parts of a brief report that only the answering node needs. */
function rowReport(report: NodeReport): NodeReport {
  if (report.notUp === undefined) return report;
  const hasMany = (report.usage?.namespaces.length ?? 0) > VIEW_LIMITS.briefNamespaces;
  return { ...report, notUp: undefined, usage: hasMany ? undefined : report.usage };
}
