import { scheduleStateText } from '../../core/backup/backup-views.js';
import { isLate, oldestRepair } from '../../core/repair/oldest-repair.js';
import { hasSteps } from '../../core/security/security-summary.js';
import { leadText } from '../../core/version/version-time.js';
import { hintsByTarget, unlistedHints, type TargetHints } from '../../core/views/hint-backlog.js';
import { byHost, hostsOf, sharesHosts } from '../../core/views/locations.js';
import type { NodeView, OperationView } from '../../core/views/node-views.js';
import { pinnedBytes, pinnedTexts } from '../../core/views/pinned-views.js';
import type { AlertView, StatusView } from '../../core/views/status-views.js';
import { usageTexts } from '../../core/views/usage-views.js';
import { failureLines } from '../../wording/failure-text.js';
import { jobRank, kindAndLine } from '../../wording/job-progress.js';
import {
  centreVerdicts,
  operationsVerdict,
  refusedWritesText,
  unservedText,
  type Verdict,
} from '../../wording/verdict.js';
import { wrapText } from '../../host/text-width.js';
import { formatDuration } from '../../stdx/duration.js';
import { formatKnownSize, formatRate, formatShare, UNKNOWN } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';
import { wrapJobLine } from '../job/wrap-job-line.js';
import { countStates, nodeMark, nodeRole, nodeStateText } from '../node/render-node-state.js';
import type { Role } from '../output/colour.js';
import { adviceLines, document, flow } from '../output/lines.js';
import { isTooLong } from '../output/many-rows.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { renderTable, rightColumn, type Column } from '../output/table.js';
import {
  healingLines,
  planChangeCommands,
  planChangeLines,
} from '../rebalance/render-plan-change.js';
import { securityLines } from '../security/render-security.js';
import { entryLines, redisColumns, routerLines } from './render-routers.js';
import { fewAlerts, summaryLines } from './status-summary.js';

/** Which nodes and alerts to render. */
export interface StatusSelection {
  /** The status with only the selected nodes and their alerts. */
  readonly selected?: StatusView | undefined;
  /** Lists every node, even in a large cluster. */
  readonly all?: boolean | undefined;
  /** Lists the routers instead of the nodes. */
  readonly routers?: boolean | undefined;
}

/** Renders cluster health, a row per node or a summary of many, alerts and next steps. */
export function renderStatus(
  view: StatusView,
  options: RenderOptions,
  { selected = view, all, routers }: StatusSelection = {},
): string {
  const nodes = byHost(selected.nodes);
  const isSummary = all !== true && isTooLong(nodes.length, options);
  const alerts = alertLines(isSummary ? fewAlerts(selected.alerts) : selected.alerts, options);
  const commands = [...alertCommands(selected.alerts, options), ...planChangeCommands(view)];
  const advice = adviceLines([...new Set(commands)], options);
  const columns = nodeColumns(view);
  const table = (): readonly string[] => {
    if (routers === true) return routerLines(view, options, all);
    if (isSummary) return summaryLines({ nodes, alerts: selected.alerts }, columns, options);
    return renderTable(columns, nodes, options);
  };
  return document([
    ...verdictLines(view, options),
    '',
    ...table(),
    ...(alerts.length + advice.length === 0 ? [] : ['', ...alerts, ...advice]),
  ]);
}

const HEALTH_ROLE: Readonly<Record<StatusView['health'], Role>> = {
  HEALTHY: 'ok',
  DEGRADED: 'warn',
  CRITICAL: 'bad',
  UNKNOWN: 'warn',
};

function verdictLines(view: StatusView, options: RenderOptions): readonly string[] {
  const { paint, width } = options;
  const { ring } = view;
  const agreed = `agreed by ${ring.agreed} of ${ring.asked} reachable ${ring.asked === 1 ? 'node' : 'nodes'}`;
  const refused = refusedWritesText(view);
  const verdict = refused === '' ? view.health : `${view.health}: ${refused}`;
  const disagrees = ring.agreed < ring.asked;
  const painted = ({ role, text }: Verdict): string => paint(role, cleanText(text));
  return [
    ...flow(
      [
        `${cleanText(view.cluster)}  ${paint(HEALTH_ROLE[view.health], verdict)}`,
        countStates(view.nodes, paint),
        sharesHosts(view.nodes) ? `${hostsOf(view.nodes).length} hosts` : '',
        replication(view),
      ],
      width,
    ),
    ...failureLines(view).flatMap(({ text, role }) =>
      wrapText(cleanText(text), width).map((line) => paint(role, line)),
    ),
    ...flow(
      [
        `view of ${view.viewedFrom}`,
        `ring ${ring.hash.slice(0, 8)} epoch ${ring.epoch}: ${disagrees ? paint('warn', agreed) : agreed}`,
      ],
      width,
      ', ',
    ),
    ...flow(centreVerdicts(view).map(painted), width),
    ...flow([rangesText(view, paint), operationsText(view, painted)], width),
    ...flow(
      [
        operationText('reads', view.reads),
        operationText('writes', view.writes),
        `load ${formatSize(view.loadBytes)}${view.opened ? '' : ', no data yet'}`,
      ],
      width,
    ),
    ...entryLines(view, options),
    ...flow(dataTexts(view, options), width),
    ...flow(pinnedSpaceTexts(view), width, ', '),
    ...flow(repairTexts(view, paint), width),
    ...securityLines(view, options),
    ...backupLines(view, paint),
    ...clockLines(view),
    ...healingLines(view.healing, options),
    ...planChangeLines(view, options),
    ...jobLines(view, options),
  ];
}

/** Less space than this, pinned or still to be freed, is not worth a line. */
const NOTABLE_BYTES = 1024 * 1024;

/** Number of jobs to list, unless the output is wide. */
const MAX_JOBS_SHOWN = 4;

function jobLines({ jobs, nodes }: StatusView, { width, wide }: RenderOptions): readonly string[] {
  const cleanups = nodes
    .flatMap(({ report }) => report?.cleanups?.rows ?? [])
    .filter(({ total }) => total >= NOTABLE_BYTES);
  const all = [...(jobs?.rows ?? []), ...cleanups]
    .toSorted((a, b) => jobRank(b) - jobRank(a))
    .map(kindAndLine);
  const more = wide ? 0 : all.length - MAX_JOBS_SHOWN;
  const shown =
    more > 0 ? [...all.slice(0, MAX_JOBS_SHOWN), `and ${more} more; -o wide lists all`] : all;
  return shown.flatMap((line) => wrapJobLine(line, width));
}

/** Number of namespaces to list, unless the output is wide. */
const MAX_NAMESPACES_SHOWN = 5;

function dataTexts({ usage }: StatusView, { wide }: RenderOptions): readonly string[] {
  const all = usageTexts(usage).map((text, at) => cleanText(at === 0 ? `data: ${text}` : text));
  const more = wide ? 0 : all.length - MAX_NAMESPACES_SHOWN;
  return more > 0 ? [...all.slice(0, MAX_NAMESPACES_SHOWN), `and ${more} more`] : all;
}

function pinnedSpaceTexts({ nodes }: StatusView): readonly string[] {
  const all = nodes.flatMap(({ report }) => report?.pinned ?? []);
  const kinds = [...new Set(all.map(({ kind }) => kind))].filter((kind) => kind !== 'ballast');
  const sums = kinds.map((kind) => ({
    kind,
    path: '',
    bytes: pinnedBytes(all, kind),
    sharedBytes: all.reduce((sum, one) => sum + (one.kind === kind ? one.sharedBytes : 0), 0),
  }));
  const reported = sums.filter(({ bytes, sharedBytes }) => bytes + sharedBytes >= NOTABLE_BYTES);
  return pinnedTexts(reported).map((text, at) =>
    cleanText(at === 0 ? `also on disk: ${text}` : text),
  );
}

function clockLines({ nodes }: StatusView): readonly string[] {
  const leadMs = Math.max(0, ...nodes.map(({ report }) => report?.versionLeadMs ?? 0));
  return leadMs === 0 ? [] : [leadText(leadMs)];
}

function backupLines(
  { backup, atMs }: StatusView,
  paint: RenderOptions['paint'],
): readonly string[] {
  if (backup === undefined) return [];
  const text = cleanText(scheduleStateText(backup, atMs));
  return [`backup: ${backup.overdue ? paint('warn', text) : text}`];
}

function repairTexts({ nodes }: StatusView, paint: RenderOptions['paint']): readonly string[] {
  const oldest = oldestRepair(nodes);
  if (oldest === undefined) return [];
  const { node, ageMs, cycleMs } = oldest;
  const text = `oldest range ${formatDuration(ageMs)} ago on ${cleanText(node)}, cycle ${formatDuration(cycleMs)}`;
  return [`repair: ${isLate(oldest) ? paint('warn', text) : text}`];
}

function replication({ replicationFactor, effectiveReplication }: StatusView): string {
  const short = effectiveReplication < replicationFactor;
  return `rf ${replicationFactor}${short ? ` (${effectiveReplication} now)` : ''}`;
}

/** "OK" is about the replicas of the default levels, and must not contradict the failures above it. */
function operationsText(view: StatusView, painted: (verdict: Verdict) => string): string {
  const verdict = operationsVerdict(view);
  const { count = 0, share = 0 } = view.failures ?? {};
  return verdict.role === 'ok' && count >= 10 && share >= 0.01 ? '' : painted(verdict);
}

function rangesText(view: StatusView, paint: RenderOptions['paint']): string {
  const { total, full, degraded, noQuorum, readOnly } = view.ranges;
  const text = unservedText(view);
  const unserved = readOnly > 0 && noQuorum === 0 ? paint('bad', text) : text;
  return `ranges ${total}: ${full} full, ${degraded} degraded, ${unserved}`;
}

function operationText(name: string, { perSecond, p99Ms }: OperationView): string {
  const latency = p99Ms === undefined ? '' : ` p99 ${formatDuration(p99Ms)}`;
  return `${name} ${formatRate(perSecond)}/s${latency}`;
}

/** Shows the DC and RACK columns only if the nodes differ in them, and HOST if they share hosts. */
function nodeColumns({ nodes }: StatusView): readonly Column<NodeView>[] {
  const kept = new Map(hintsByTarget({ nodes }).map((one) => [one.nodeId, one]));
  // Brief reports list only their largest targets, so the sums are lower bounds.
  const atLeast = unlistedHints({ nodes }).count > 0 ? '>=' : '';
  const host: readonly Column<NodeView>[] = [{ title: 'HOST', cell: (node) => node.host }];
  const isGrouped = sharesHosts(nodes);
  return [
    {
      title: '  NODE',
      cell: (node) => `${nodeMark(node)} ${node.name}`,
      role: (node) => (node.state === 'up' ? undefined : nodeRole(node)),
    },
    { title: 'STATE', cell: nodeStateText, role: nodeRole },
    ...(isGrouped ? host : []),
    { title: 'ADDRESS', cell: (node) => node.address, drop: 1 },
    { title: 'DC', cell: (node) => node.dc, wide: isSame(nodes, (node) => node.dc) },
    { title: 'RACK', cell: (node) => node.rack, drop: 3, wide: isSame(nodes, (node) => node.rack) },
    rightColumn('LOAD', (node) => formatKnownSize(node.report?.loadBytes)),
    rightColumn('HOLDS', (node) => formatShare(node.holds)),
    { ...rightColumn('R p99', (node) => latencyOf(node.report?.reads)), drop: 5 },
    { ...rightColumn('W p99', (node) => latencyOf(node.report?.writes)), drop: 4 },
    ...(kept.size === 0
      ? []
      : [
          rightColumn('HINTS FOR', (node: NodeView) =>
            keptText(kept.get(node.nodeId), atLeast, node),
          ),
        ]),
    { ...rightColumn('UP', upOf), drop: 2 },
    ...wideColumns(isGrouped ? [] : host),
    ...redisColumns(nodes, (node) => node.report?.redis),
    { title: 'ERROR', cell: (node) => node.error?.message ?? UNKNOWN, wide: true },
  ];
}

function wideColumns(host: readonly Column<NodeView>[]): readonly Column<NodeView>[] {
  const columns: readonly Column<NodeView>[] = [
    { title: 'PEER', cell: (node) => node.peerAddress },
    { title: 'HTTP', cell: (node) => node.httpAddress },
    ...host,
    rightColumn('VNODES', (node) => String(node.vnodes)),
    rightColumn('PRIMARY', (node) => formatShare(node.primary)),
    { title: 'VOTER', cell: (node) => (node.voter ? 'yes' : 'no') },
    rightColumn('PHI', (node) => node.phi?.toFixed(2) ?? UNKNOWN),
    rightColumn('READS/s', (node) => rateOf(node.report?.reads)),
    rightColumn('WRITES/s', (node) => rateOf(node.report?.writes)),
    rightColumn('BOOT', (node) => String(node.report?.boot ?? UNKNOWN)),
    rightColumn('PID', (node) => String(node.report?.pid ?? UNKNOWN)),
    rightColumn('RSS', (node) => formatKnownSize(node.report?.rssBytes)),
    { title: 'VERSION', cell: (node) => node.report?.release ?? UNKNOWN },
  ];
  return columns.map((column) => ({ ...column, wide: true }));
}

function keptText(kept: TargetHints | undefined, atLeast: string, { liveness }: NodeView): string {
  if (kept === undefined) return atLeast !== '' && liveness === 'down' ? 'not listed' : UNKNOWN;
  const count = kept.count < 1000 ? String(kept.count) : formatRate(kept.count);
  return `${atLeast}${count} ${formatSize(kept.bytes)}`;
}

function isSame(nodes: readonly NodeView[], pick: (node: NodeView) => string): boolean {
  return new Set(nodes.map(pick)).size < 2;
}

function latencyOf(view: OperationView | undefined): string {
  return view?.p99Ms === undefined ? UNKNOWN : formatDuration(view.p99Ms);
}

function rateOf(view: OperationView | undefined): string {
  return view === undefined ? UNKNOWN : formatRate(view.perSecond);
}

function upOf(node: NodeView): string {
  return node.report === undefined ? UNKNOWN : formatDuration(node.report.uptimeMs);
}

/** Renders alerts, most severe first. */
function alertLines(alerts: readonly AlertView[], options: RenderOptions): readonly string[] {
  return alerts.flatMap((alert) => oneAlert(alert, options));
}

function oneAlert(alert: AlertView, { width, paint }: RenderOptions): readonly string[] {
  const bad = alert.severity === 'bad';
  const subject = alert.node === undefined ? '' : `${alert.node} `;
  const text = wrapText(cleanText(`${subject}${alert.message}`), width - 2);
  const [first, ...rest] = text;
  return [
    `${paint(bad ? 'bad' : 'warn', bad ? 'x' : '!')} ${first ?? ''}`,
    ...rest.map((line) => `  ${line}`),
  ];
}

/**
 * Maximum number of suggested commands across all alerts, so that the status fits on one screen.
 */
const COMMANDS = 3;

/** Picks the first suggested command of each alert, most severe first. */
function alertCommands(
  alerts: readonly AlertView[],
  { advise }: Pick<RenderOptions, 'advise'>,
): readonly string[] {
  const firsts = alerts.flatMap((alert) =>
    hasSteps(alert) ? alert.hints : (alert.hints.find((hint) => advise(hint) !== undefined) ?? []),
  );
  return [...new Set(firsts)].slice(0, COMMANDS);
}
