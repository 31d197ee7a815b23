import { reportedFailures } from '../../core/latency/failures.js';
import { brokenLinksText } from '../../core/views/link-failures.js';
import type {
  NodeDetailView,
  NodeReport,
  NodeView,
  OperationView,
} from '../../core/views/node-views.js';
import { pinnedTexts } from '../../core/views/pinned-views.js';
import { redisTrafficTexts } from '../../core/views/redis-views.js';
import { wrapText } from '../../host/text-width.js';
import { formatDuration } from '../../stdx/duration.js';
import { formatAge, formatRate, formatShare, UNKNOWN } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';
import { namesText } from '../../stdx/wording.js';
import { failureLines } from '../../wording/failure-text.js';
import { flow, document } from '../output/lines.js';
import { isTooLong } from '../output/many-rows.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { nodeRole, nodeStateText, stateRole } from './render-node-state.js';

const LABEL = 10;

/** Renders a node's location, ownership, process statistics and liveness as seen by its peers. */
export function renderNodeDetail(view: NodeDetailView, options: RenderOptions): string {
  const { node } = view;
  const state = nodeStateText(node);
  const role = nodeRole(node);
  const sections: readonly (readonly [string, readonly string[]])[] = [
    ['state', stateParts(node)],
    ['link', linkParts(view)],
    ['address', [node.address, `peer ${node.peerAddress}`, `http ${node.httpAddress}`]],
    ['location', [`host ${node.host}`, `rack ${node.rack}`, `dc ${node.dc}`]],
    ['ring', ringParts(node)],
    ...reportSections(node.report),
    ...(isTooLong(view.seenBy.length, options)
      ? peerSummary(view)
      : [['seen by', seenParts(view, options)] as const]),
  ];
  return document([
    `${node.name}  ${role === undefined ? state : options.paint(role, state)}   ${cleanText(view.cluster)}, view of ${view.viewedFrom}`,
    ...sections.flatMap(([name, parts]) => section(name, parts, options)),
    ...storageLines(view, options),
  ]);
}

/** Renders storage engine statistics: non-zero values, then the engine's preformatted tables. */
function storageLines({ storage }: NodeDetailView, options: RenderOptions): readonly string[] {
  const figures = storage.filter(({ value }) => value !== '0' && !value.includes('\n'));
  const tables = storage.filter(({ value }) => value.includes('\n'));
  return [
    ...section(
      'storage',
      figures.map(({ name, value }) => `${name} ${value}`),
      options,
    ),
    ...tables.flatMap(({ value }) =>
      value
        .trimEnd()
        .split('\n')
        .map((line) => ' '.repeat(LABEL) + cleanText(line)),
    ),
  ];
}

function section(
  name: string,
  parts: readonly string[],
  options: RenderOptions,
): readonly string[] {
  const width = options.width - LABEL;
  const lines = flow(parts.map(cleanParts), width).flatMap((line) => wrapText(line, width));
  return lines.map((line, i) => options.paint('dim', (i === 0 ? name : '').padEnd(LABEL)) + line);
}

/** Sanitises a part. Coloured parts contain only trusted text and are left unchanged. */
function cleanParts(part: string): string {
  return part.includes('\x1b') ? part : cleanText(part);
}

function stateParts(node: NodeView): readonly string[] {
  return [
    `member ${node.membership}`,
    node.viewing ? 'serving this view' : `${node.liveness} for ${formatDuration(node.forMs)}`,
    node.reason,
    node.report?.ready === false ? `not ready: ${node.report.notReadyReason}` : '',
    drainedText(node),
    node.report?.writesRefused ? `rejects writes: ${node.report.writesRefused}` : '',
    node.error === undefined ? '' : `${node.error.code}: ${node.error.message}`,
    `id ${node.nodeId}`,
  ];
}

function linkParts({ node: { name, link }, viewedFrom }: NodeDetailView): readonly string[] {
  if (link === undefined) return [];
  return [brokenLinksText({ ...link, from: [viewedFrom], to: [name], count: 1 })];
}

function drainedText({ maintenance, report }: NodeView): string {
  if (maintenance) return 'in maintenance: accepts no clients; downtime raises no alarm';
  return report?.drained === true ? 'drained: accepts no clients' : '';
}

function ringParts(node: NodeView): readonly string[] {
  return [
    `${node.vnodes} vnodes`,
    `primary for ${formatShare(node.primary)}`,
    `holds ${formatShare(node.holds)}`,
    node.voter ? 'metadata voter' : 'not a voter',
  ];
}

function reportSections(
  report: NodeReport | undefined,
): readonly (readonly [string, readonly string[]])[] {
  if (report === undefined) return [];
  const disk = report.diskFreeBytes;
  const serialBytes = report.log?.serialBytes;
  return [
    [
      'process',
      [
        `pid ${report.pid}`,
        `up ${formatDuration(report.uptimeMs)}`,
        `boot ${report.boot}`,
        `kv ${report.release}`,
        `node ${report.nodeVersion}`,
        `rss ${formatSize(report.rssBytes)}`,
        `heap ${formatSize(report.heapBytes)}`,
        `event loop p99 ${formatDuration(report.eventLoopDelayP99Ms)}`,
      ],
    ],
    ['metadata', [`epoch ${report.epoch}`, `ring ${report.ringHash.slice(0, 8)}`]],
    ['failures', failureLines(reportedFailures([report])).map(({ text }) => text)],
    ['traffic', [operation('reads', report.reads), operation('writes', report.writes)]],
    ['redis', report.redis ? [report.redis.address, ...redisTrafficTexts([report.redis])] : []],
    [
      'queues',
      [`${report.clientStreams} client streams`, `${formatSize(report.queuedBytes)} queued`],
    ],
    [
      'data',
      [
        `load ${formatSize(report.loadBytes)}`,
        serialBytes === undefined ? '' : `receipts ${formatSize(serialBytes)}`,
        report.keysWithSiblings === undefined
          ? ''
          : `keys with siblings ${report.keysWithSiblings}`,
        `sequence ${report.sequence}`,
        report.scrubAgeMs === undefined ? '' : `scrubbed ${formatDuration(report.scrubAgeMs)} ago`,
        disk === undefined ? '' : `disk free ${formatSize(disk)}`,
        ...pinnedTexts(report.pinned).map(cleanText),
      ],
    ],
    ['clock', [clockText(report.clockOffsetMs)]],
    ['gossip', [`round ${report.gossipRound}`]],
  ];
}

function operation(name: string, { perSecond, p50Ms, p99Ms }: OperationView): string {
  const latency = (ms: number | undefined): string =>
    ms === undefined ? UNKNOWN : formatDuration(ms);
  return `${name} ${formatRate(perSecond)}/s p50 ${latency(p50Ms)} p99 ${latency(p99Ms)}`;
}

function clockText(offsetMs: number | undefined): string {
  if (offsetMs === undefined) return 'offset unknown';
  return `${offsetMs < 0 ? '' : '+'}${formatDuration(offsetMs)} from the peer median`;
}

function seenParts({ seenBy }: NodeDetailView, { paint }: RenderOptions): readonly string[] {
  return seenBy.map(({ node, liveness, phi, heartbeatAgeMs }) => {
    if (liveness === undefined) return `${node} ${paint('dim', 'no reply')}`;
    const role = stateRole(liveness) ?? 'info';
    const age = heartbeatAgeMs === undefined ? '' : ` ${formatAge(heartbeatAgeMs)} ago`;
    const suspicion = phi === undefined ? '' : ` phi ${phi.toFixed(2)}`;
    return `${node} ${paint(role, liveness)}${age}${suspicion}`;
  });
}

/** Counts how a large cluster's nodes see the node, and how it sees them. */
function peerSummary({
  node,
  seenBy,
}: NodeDetailView): readonly (readonly [string, readonly string[]])[] {
  const counts = (peers: readonly (readonly [name: string, state: string])[]): readonly string[] =>
    ['up', 'suspect', 'down', 'no reply'].map((state) => {
      const names = peers.filter(([, one]) => one === state).map(([name]) => name);
      const listed =
        state === 'up' && names.length * 2 > peers.length
          ? ''
          : `: ${namesText(names, { max: 4 })}`;
      return names.length === 0 ? '' : `${names.length} ${state}${listed}`;
    });
  const peerStates = node.report?.sightings.filter(({ nodeId }) => nodeId !== node.nodeId) ?? [];
  return [
    ['seen by', counts(seenBy.map((seen) => [seen.node, seen.liveness ?? 'no reply']))],
    ['sees', counts(peerStates.map(({ name, liveness }) => [name, liveness]))],
  ];
}
