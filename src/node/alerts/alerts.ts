import {
  restoreText,
  unfinishedByNode,
  unfinishedRestore,
} from '../../core/backup/restore-state.js';
import { FINISHED_FORMAT } from '../../core/features.js';
import { LIMITS } from '../../core/limits.js';
import type { ClusterMetadata } from '../../core/metadata/cluster-metadata.js';
import { awaitingNodes } from '../../core/metadata/initial-nodes.js';
import { DEFAULT_NAMESPACE, namespaceNamed } from '../../core/metadata/namespaces.js';
import { copiesByCentre, ringMembers } from '../../core/metadata/replication.js';
import { crowdingOf, crowdingText } from '../../core/rebalance/crowding.js';
import { jobOf } from '../../core/rebalance/topology-plan.js';
import { isLate } from '../../core/repair/oldest-repair.js';
import type { RepairReport } from '../../core/repair/repair-views.js';
import { securityReports } from '../../core/security/security-summary.js';
import { clientLimitText } from '../../core/views/client-limit.js';
import { corruptionText, unreadableText } from '../../core/views/damage-views.js';
import type { LevelsView } from '../../core/views/level-views.js';
import { centresOf, splitHost } from '../../core/views/locations.js';
import { stuckText } from '../../core/views/log-views.js';
import type { NodeReport, NodeView } from '../../core/views/node-views.js';
import type { AlertView } from '../../core/views/status-views.js';
import { VIEW_LIMITS } from '../../core/views/view-limits.js';
import type { PeerAddress } from '../../env/transport.js';
import { mapped } from '../../pacing/incremental.js';
import { formatAddress } from '../../stdx/address.js';
import { formatDuration } from '../../stdx/duration.js';
import type { Steps } from '../../stdx/steps.js';
import { countOf, namesText } from '../../stdx/wording.js';
import { changesText } from '../../wording/plan-text.js';
import { lostForGoodText, recoveryText, TRUST_COPY } from '../../wording/recovery-text.js';
import { backupAlerts, historyAlerts } from '../backup/schedule-status.js';
import { recoveredUserAlerts } from '../changes/user-admin.js';
import { partialCopyAlerts } from '../feed/partial-copies.js';
import { hotKeyAlerts } from '../hot/hot-key-alerts.js';
import type { OtherNode } from '../identity/other-clusters.js';
import { latencyAlerts } from '../latency/slowness.js';
import { plannedViews } from '../rebalance/planned-views.js';
import { agreement, nameOf, type ViewContext } from '../reports/view-context.js';
import { invalidCertificateAlerts, securityAlerts } from '../security/security-alerts.js';
import { backlogAlerts } from './backlog-watch.js';
import { diskAlerts } from './disk-alerts.js';
import { healingAlerts } from './healing-status.js';
import { hintAlerts } from './hint-alerts.js';
import { reachAlerts } from './reach-alerts.js';
import { tombstoneAlerts } from './tombstone-alerts.js';
import { voterAlerts } from './voter-alerts.js';

const SET_RACK = 'kv help node set-rack';

/** Returns the active alerts, most severe first. */
export function* alertsOf(
  context: ViewContext,
  nodes: readonly NodeView[],
  levels: readonly LevelsView[],
): Steps<readonly AlertView[]> {
  const unreached = yield* reachAlerts(context, nodes, levels);
  const ofNodes = yield* mapped(nodes, VIEW_LIMITS.rowsAtOnce, (node) => [
    ...maintenanceAlerts(node),
    ...reportAlerts(context, node),
  ]);
  const reports = reportsOf(context);
  const disputed = unreached.length > 0 ? [] : disputedAlerts(reports, nodes);
  const first = [...unreached, ...disputed, ...ofNodes.flat(), ...hintAlerts(reports, nodes)];
  if (nodes.length > VIEW_LIMITS.rowsAtOnce) yield;
  const alerts = [
    ...first,
    ...clusterAlerts(context, nodes),
    ...rackAlerts(context.view.metadata, nodes),
    ...tombstoneAlerts(context.view.metadata, nodes, context.atMs),
    ...crowdingAlerts(context.view.metadata),
    ...lockAlerts(reports),
    ...hotKeyAlerts(reports),
    ...latencyAlerts(reports, nodes, context.view.metadata.settings),
    ...backupAlerts(context.view.metadata, context.atMs),
    ...restoreAlerts(context.view.metadata),
    ...partialCopyAlerts(reports, context.atMs),
    ...recoveredUserAlerts(context),
    ...invalidCertificateAlerts(nodes),
    ...securityAlerts(context.view.metadata.clusterName, securityReports(nodes), context.atMs),
  ];
  return [
    ...alerts.filter((one) => one.severity === 'bad'),
    ...alerts.filter((one) => one.severity === 'warn'),
  ];
}

/** The cluster is not healthy while a peer still avoids a node that is up in this node's view. */
function disputedAlerts(reports: readonly NodeReport[], nodes: readonly NodeView[]): AlertView[] {
  const owners = nodes.filter(({ state }) => state === 'up');
  const names = new Map(owners.map(({ nodeId, name }) => [nodeId, name]));
  for (const { name, notUp, sightings } of reports) {
    const seen = notUp ?? sightings.map(({ nodeId, liveness }) => [nodeId, liveness] as const);
    const down = [...seen].flatMap(([id, state]) => (state === 'down' && names.get(id)) || []);
    if (down.length === 0) continue;
    const message = `${name} still counts ${namesText(down)} as down`;
    return [alert('warn', 'KV_NODE_SUSPECT', { node: down[0], message, hints: ['kv gossip'] })];
  }
  return [];
}

function lockAlerts(reports: readonly NodeReport[]): AlertView[] {
  const count = reports.reduce((sum, { lockedKeys = 0 }) => sum + lockedKeys, 0);
  if (count === 0) return [];
  const message = `transactions keep ${countOf(count, 'key')} locked, until the ranges that decide them have a quorum`;
  const hints = ['kv explain KV_KEYS_LOCKED'];
  return [alert('bad', 'KV_KEYS_LOCKED', { node: undefined, message, hints })];
}

/** Alerts on what a node reports, or on its failure to report. */
function reportAlerts(context: ViewContext, node: NodeView): AlertView[] {
  if (node.liveness === 'down') return [];
  const show = [`kv node show ${node.name}`, 'kv gossip'];
  const alerts: AlertView[] = [];
  const { report } = node;
  if (report === undefined) {
    if (node.error !== undefined && node.liveness === 'up' && node.link === undefined) {
      const message = `up according to gossip, but did not respond: ${node.error.message}`;
      alerts.push(alert('warn', node.error.code, { node: node.name, message, hints: show }));
    }
    return alerts;
  }
  // A node that stopped because its store is damaged gets the damage alert instead.
  if (!report.ready && report.damage.unreadable === 0) {
    const message = `not ready: ${report.notReadyReason}`;
    const code = report.diskStalled === true ? 'KV_DISK_STALLED' : 'KV_NOT_READY';
    alerts.push(alert('bad', code, { node: node.name, message, hints: show }));
  }
  if (report.drained && !node.maintenance) {
    const hints = [`kv node resume ${node.name}`];
    const message = 'drained: rejects clients but still serves as a replica';
    alerts.push(alert('warn', 'KV_NODE_DRAINED', { node: node.name, message, hints }));
  }
  return [
    ...alerts,
    ...diskAlerts(report),
    ...backlogAlerts(report),
    ...clockAlerts(context, node.name, report.clockOffsetMs),
    ...repairAlerts(node.name, report),
    ...recoveryAlerts(context, report),
    ...damageAlerts(report),
    ...auditAlerts(report),
    ...historyAlerts(report),
    ...clientAlerts(report),
  ];
}

/**
 * Builds the reminder that a node is in maintenance. Maintenance silences liveness alerts, so the
 * node could otherwise be forgotten.
 */
function maintenanceAlerts({ name, maintenance, liveness, forMs }: NodeView): AlertView[] {
  if (!maintenance) return [];
  const state = liveness === 'down' ? `down ${formatDuration(forMs)}` : liveness;
  const message = `in maintenance, ${state}: rejects clients; down alerts are silenced`;
  const hints = [`kv node maintenance ${name} off`];
  return [alert('warn', 'KV_NODE_MAINTENANCE', { node: name, message, hints })];
}

function clientAlerts({ name, clientLimit }: NodeReport): AlertView[] {
  if (clientLimit === undefined) return [];
  const about = { node: name, message: clientLimitText(clientLimit, 'node'), hints: [] };
  return [alert(clientLimit.isRefusing ? 'bad' : 'warn', 'KV_CLIENT_LIMIT', about)];
}

function auditAlerts({ name, auditProblem }: NodeReport): AlertView[] {
  if (auditProblem === undefined) return [];
  const hints = [`kv storage show --node ${name}`, 'kv security audit'];
  return [alert('warn', 'KV_AUDIT_INCOMPLETE', { node: name, message: auditProblem, hints })];
}

/** Alerts on ranges that are overdue for repair. */
function repairAlerts(
  name: string,
  { repairOldestAgeMs: ageMs, repairCycleMs: cycleMs }: RepairReport,
): AlertView[] {
  if (ageMs === undefined || !isLate({ ageMs, cycleMs })) return [];
  const message = `owns a range last repaired on all owners ${formatDuration(ageMs)} ago; repair is due every ${formatDuration(cycleMs)}`;
  const hints = ['kv status', `kv repair --node ${name}`];
  return [alert('warn', 'KV_REPAIR_LATE', { node: name, message, hints })];
}

/**
 * Alerts on a node that lost acknowledged writes. Those writes are one replica short until repair
 * restores them.
 */
function recoveryAlerts(context: ViewContext, { name, recovery }: NodeReport): AlertView[] {
  if (recovery === undefined) return [];
  if (recovery.droppedFrame === true && unfinishedByNode(context.view.metadata)) return [];
  // No repair can end the recovery while one of these owners is down.
  const awaited = recovery.awaited.map((nodeId) => nameOf(context, nodeId));
  const waits =
    awaited.length === 0 ? '' : `; it waits for ${namesText(awaited)} to return, or to be replaced`;
  const show = awaited.slice(0, 1).map((one) => `kv node show ${one}`);
  if (recovery.droppedFrame === true) {
    const trust = recovery.copied === true && awaited.length > 0 ? `; ${TRUST_COPY}` : '';
    const message = `${recoveryText(recovery)}; it counts towards no quorum for the affected keys until all their owners are up${waits}${trust}`;
    return [
      alert('warn', 'KV_RECOVERING', { node: name, message, hints: [...show, 'kv node list'] }),
    ];
  }
  const forGood = lostForGoodText(recovery);
  const message = `${recoveryText(recovery)}; until it recovers, it counts towards no quorum and acknowledged writes are one replica short: do not accept data loss on another node${waits}${forGood === '' ? '' : `; ${forGood}`}`;
  const hints = [show[0] ?? `kv repair --node ${name}`, `kv storage show --node ${name}`];
  return [alert('bad', 'KV_RECOVERING', { node: name, message, hints })];
}

function clockAlerts(
  context: ViewContext,
  name: string,
  offsetMs: number | undefined,
): AlertView[] {
  const { clockSkewWarnMs, clockSkewMaxMs } = context.view.metadata.settings;
  if (offsetMs === undefined || Math.abs(offsetMs) < clockSkewWarnMs) return [];
  const far = Math.abs(offsetMs) >= clockSkewMaxMs;
  const sign = offsetMs > 0 ? '+' : '-';
  const stops = far ? '; it refuses client requests until the clock is fixed' : '';
  const message = `its clock is ${sign}${formatDuration(Math.abs(offsetMs))} off the median of its peers${stops}`;
  return [alert(far ? 'bad' : 'warn', 'KV_CLOCK_SKEW', { node: name, message, hints: [] })];
}

function clusterAlerts(context: ViewContext, nodes: readonly NodeView[]): AlertView[] {
  const { metadata } = context.view;
  const foreign = context.otherClusters.filter((one) => one.clusterId !== metadata.clusterId);
  const alerts = [...forkAlerts(context), ...otherClusterAlerts(metadata, foreign)];
  alerts.push(...voterAlerts(context, nodes), ...planAlerts(context), ...healingAlerts(context));
  const { agreed, asked } = agreement(context);
  if (agreed < asked) {
    const message = `${asked - agreed} of ${asked} nodes are at a different metadata epoch, so they may not know the latest ring or namespaces`;
    alerts.push(
      alert('warn', 'KV_RING_DISAGREES', { node: undefined, message, hints: ['kv ring show'] }),
    );
  }
  alerts.push(...upgradeAlerts(context, nodes));
  const waiting = awaitingNodes(metadata);
  if (waiting === undefined) return [...alerts, ...copiesAlerts(metadata)];
  const { message, hints } = waiting;
  return [...alerts, alert('bad', 'KV_AWAITING_NODES', { node: undefined, message, hints })];
}

/** Alerts on an upgrade until it is finished, with its next step. */
function upgradeAlerts(context: ViewContext, nodes: readonly NodeView[]): AlertView[] {
  const releases = new Set(nodes.flatMap((node) => releaseOf(context, node) ?? []));
  if (releases.size > 1) {
    const message = `nodes run different versions of kv: ${[...releases].sort().join(', ')}`;
    const hints = ['kv cluster upgrade'];
    return [alert('warn', 'KV_MIXED_RELEASES', { node: undefined, message, hints })];
  }
  if (context.view.metadata.settings.finishedFormat === FINISHED_FORMAT) return [];
  const message = 'the upgrade is not finished: its new features wait, and you can still go back';
  const hints = ['kv cluster upgrade --finish'];
  return [alert('warn', 'KV_UPGRADE_UNFINISHED', { node: undefined, message, hints })];
}

/** Returns the version that a node reports, or else the one that it gossips while it is up. */
function releaseOf(
  context: ViewContext,
  { nodeId, liveness, report }: NodeView,
): string | undefined {
  if (report !== undefined || liveness !== 'up') return report?.release;
  const release = context.livenessOf(nodeId)?.release;
  return release === '' ? undefined : release;
}

/**
 * Alerts on data centres with fewer nodes than their replication factor. That is a fault while nodes
 * wait to join there, because the operator then expects their replicas.
 */
function copiesAlerts(metadata: ClusterMetadata): AlertView[] {
  const namespace = namespaceNamed(metadata.namespaces, DEFAULT_NAMESPACE.name);
  const centres = copiesByCentre(metadata, namespace);
  return centres
    .filter(({ wanted, kept }) => kept < wanted)
    .map(({ dc, wanted, kept }) => {
      const [where, there] = centres.length > 1 ? [` in ${dc}`, ' there'] : ['', ''];
      const message = `only ${countOf(kept, 'node')}${where}: each key has ${kept} of ${wanted} replicas${there}`;
      const joining = metadata.members.filter((one) => one.dc === dc && one.state === 'joining');
      if (joining.length > 0)
        return alert('bad', 'KV_FEWER_COPIES', {
          node: undefined,
          message: `${message}, until a plan has added ${namesText(joining.map(({ name }) => name))}`,
          hints: ['kv cluster plan'],
        });
      const hints = metadata.opened ? [] : ['kv help node start'];
      return alert('warn', 'KV_FEWER_COPIES', { node: undefined, message, hints });
    });
}

/** Alerts once on all nodes whose `--rack` has no effect, unless a plan is moving them. */
function rackAlerts({ plan }: ClusterMetadata, nodes: readonly NodeView[]): AlertView[] {
  const [first, ...more] = nodes.filter(
    ({ rack, report }) => (report?.startedRack ?? rack) !== rack,
  );
  if (first === undefined || plan?.changes.some(({ kind }) => kind === 'rack') === true) return [];
  const also =
    more.length === 0 ? '' : ` (also differing: ${namesText(more.map(({ name }) => name))})`;
  const message = `${first.name} is in rack ${first.rack}, but was started with --rack ${first.report?.startedRack ?? ''}${also}: correct the setting, or change the rack with a plan`;
  return [alert('warn', 'KV_RACK_DIFFERS', { node: undefined, message, hints: [SET_RACK] })];
}

/** Alerts on replicas that share a rack or a host. */
function crowdingAlerts(metadata: ClusterMetadata): AlertView[] {
  const crowded = (message: string, command: string): AlertView =>
    alert('warn', 'KV_REPLICAS_CROWDED', { node: undefined, message, hints: [command] });
  const splits = centresOf(ringMembers(metadata)).flatMap(({ nodes }) => splitHost(nodes) ?? []);
  return [
    ...crowdingOf(metadata, 'rack').map((one) =>
      crowded(`${crowdingText(one, 'has')}: correct the racks, or add one`, SET_RACK),
    ),
    ...crowdingOf(metadata, 'host').map((one) =>
      crowded(`${crowdingText(one, 'has')}: add a host`, 'kv help node start'),
    ),
    ...splits.map((host) =>
      crowded(
        `host ${host} is in several racks, so it can hold several replicas of a key: give all its nodes one rack`,
        SET_RACK,
      ),
    ),
  ];
}

/** Alerts once on each unfinished restore. */
function restoreAlerts({ namespaces, members }: ClusterMetadata): AlertView[] {
  const byText = new Map<string, string[]>();
  for (const namespace of namespaces) {
    const restore = unfinishedRestore(namespace);
    if (restore === undefined) continue;
    byText.getOrInsert(restoreText(restore, members), []).push(namespace.name);
  }
  return [...byText].map(([text, names]) => {
    const message = `the restore of ${names.join(', ')} is ${text}`;
    if (unfinishedByNode({ namespaces }))
      return alert('bad', 'KV_RESTORE_UNFINISHED', {
        node: undefined,
        message: `${message}; the cluster rejects clients until then`,
        hints: ['kv job list', 'kv events'],
      });
    const hints = ['kv job list', 'kv help restore'];
    return alert('warn', 'KV_RESTORE_UNFINISHED', { node: undefined, message, hints });
  });
}

/** Alerts on a paused or stalled plan. */
function planAlerts({ view, stateOf, results }: ViewContext): AlertView[] {
  const { plan } = plannedViews(view.metadata, {
    stateOf,
    reportOf: (nodeId) => results.get(nodeId)?.report,
  });
  if (plan === undefined) return [];
  const job = jobOf(plan);
  const what = `plan ${job} (${changesText(plan.changes)})`;
  const planAlert = (code: string, message: string, hints: readonly string[]): AlertView[] => [
    alert('warn', code, { node: undefined, message: `${what} ${message}`, hints }),
  ];
  const remedy = plan.isFinal === true ? ['kv help node remove'] : [];
  if (plan.pausedFor !== '')
    return planAlert(
      'KV_PLAN_PAUSED',
      `is paused until joining node ${plan.pausedFor} is up again`,
      [`kv node show ${plan.pausedFor}`, `kv job show ${job}`, ...remedy],
    );
  if (plan.paused)
    return planAlert('KV_PLAN_PAUSED', 'is paused: no data is moving', [`kv job resume ${job}`]);
  if (plan.stalledMs < LIMITS.planStalledMs) return [];
  const why = plan.waitsFor === '' ? '' : `; waiting for ${plan.waitsFor}`;
  const message = `has made no progress for ${formatDuration(plan.stalledMs)}${why}`;
  return planAlert('KV_PLAN_STALLED', message, [`kv job show ${job}`, ...remedy]);
}

/** Returns the reports of the nodes that responded. */
function reportsOf({ results }: ViewContext): readonly NodeReport[] {
  return [...results.values()].flatMap(({ report }) => report ?? []);
}

/** Builds an alert with its fields in display order. */
function alert(
  severity: AlertView['severity'],
  code: string,
  rest: Pick<AlertView, 'node' | 'message' | 'hints'>,
): AlertView {
  return { severity, code, ...rest };
}

/**
 * Alerts on unreadable data in a node's store. Healed records, and damaged log segments whose
 * values are still in the index, are warnings about the disk. All other damage is a fault.
 */
export function damageAlerts({
  name,
  damage,
  log,
  notReadyReason = '',
}: Pick<NodeReport, 'name' | 'damage' | 'log'> &
  Partial<Pick<NodeReport, 'notReadyReason'>>): AlertView[] {
  const alerts: AlertView[] = [];
  const hints = [`kv storage show --node ${name}`];
  // Records behind a damaged index read as corrupt; that is one fault, not two.
  const isStopped = damage.unreadable > 0 && notReadyReason !== '';
  if (damage.rotten > 0 && !isStopped)
    alerts.push(
      alert(damage.unhealed > 0 ? 'bad' : 'warn', 'KV_ROTTEN_COPIES', {
        node: name,
        message: corruptionText(damage),
        hints,
      }),
    );
  if (damage.unreadable > 0)
    alerts.push(
      alert('bad', 'KV_STORE_UNREADABLE', {
        node: name,
        message:
          notReadyReason === ''
            ? unreadableText(damage.unreadable, log)
            : `stopped serving: ${notReadyReason}`,
        hints,
      }),
    );
  if (log !== undefined && log.stuckSegments > 0)
    alerts.push(alert('warn', 'KV_SEGMENTS_STUCK', { node: name, message: stuckText(log), hints }));
  return alerts;
}

/** Both sides of a fork raise this alert, even one whose log does not list the other's nodes. */
function forkAlerts({ view: { metadata }, otherClusters }: ViewContext): AlertView[] {
  const forked = otherClusters.filter(({ clusterId }) => clusterId === metadata.clusterId);
  if (forked.length === 0) return [];
  const names = namesText([...new Set(forked.map(({ name }) => name))].sort());
  const message = `the cluster has split: this node has different metadata than ${names}, because one side was restored from snapshots or recovered its voters without the other. Each side takes writes that the other never sees: move all clients to one side, and stop the other`;
  return [bad({ node: undefined, message, hints: ['kv explain KV_CLUSTER_MISMATCH'] })];
}

const CLIENTS = 'Clients configured with nodes from both clusters will not find their keys';

/**
 * Alerts on nodes of another cluster found in place of a member. Usually a member lost its data
 * directory and created a new cluster, often with the same name. Both clusters raise the alert and
 * show both ids.
 */
function otherClusterAlerts(metadata: ClusterMetadata, others: readonly OtherNode[]): AlertView[] {
  const own = `${metadata.clusterName} (${metadata.clusterId})`;
  const callers = others.filter(({ address }) => address === undefined);
  const ids = [...new Set(callers.map(({ clusterId }) => clusterId))];
  return [
    ...others.flatMap(({ clusterId, address }) =>
      address === undefined ? [] : [foreignNodeAt(address, clusterId, metadata)],
    ),
    ...ids.map((id) => {
      const names = callers.filter(({ clusterId }) => clusterId === id).map(({ name }) => name);
      const who = names.sort().join(' and ');
      const treat = names.length === 1 ? 'treats' : 'treat';
      const message = `${who} of cluster ${id} ${treat} this node as a member, but it belongs to ${own}: was it started with --init on an empty directory? ${CLIENTS}`;
      return bad({ node: undefined, message, hints: [] });
    }),
  ];
}

function foreignNodeAt(
  { host, port }: PeerAddress,
  clusterId: string,
  { members, clusterName, clusterId: ownId }: ClusterMetadata,
): AlertView {
  const member = members.find(
    ({ state, addresses }) =>
      state !== 'removed' && addresses.host === host && addresses.peerPort === port,
  );
  const step =
    member === undefined
      ? ''
      : `. If ${member.name} lost its data, restart it with an empty directory and --join, and replace it in place`;
  const whose = member === undefined ? '' : `, the address of ${member.name},`;
  const message = `${formatAddress({ host, port })}${whose} belongs to cluster ${clusterId}, not to ${clusterName} (${ownId}): was a node started there with --init on an empty directory? ${CLIENTS}${step}`;
  const hints =
    member === undefined
      ? []
      : [`kv status -e ${formatAddress({ host, port: member.addresses.clientPort })}`];
  return bad({ node: member?.name, message, hints });
}

function bad(rest: Pick<AlertView, 'node' | 'message' | 'hints'>): AlertView {
  return alert('bad', 'KV_CLUSTER_MISMATCH', rest);
}
