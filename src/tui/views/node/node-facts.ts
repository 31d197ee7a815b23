import type { WatchTick } from '../../../core/views/event-views.js';
import type { LivenessState, NodeReport, NodeView } from '../../../core/views/node-views.js';
import { livenessAt } from '../../../core/views/packed-liveness.js';
import { formatDuration } from '../../../stdx/duration.js';
import { pinnedTexts } from '../../../core/views/pinned-views.js';
import { redisTrafficTexts } from '../../../core/views/redis-views.js';
import {
  formatCount,
  formatElapsed,
  formatLatency,
  formatShare,
  UNKNOWN,
} from '../../../stdx/figures.js';
import { formatSize } from '../../../stdx/size.js';
import { formatRate } from '../../text/format.js';
import { span, type Role, type Span } from '../../text/span.js';
import { nodeStateSpan } from '../node-state.js';

/** A labelled value. */
export interface Fact {
  readonly label: string;
  readonly value: Span;
}

export const fact = (label: string, value: string, role?: Role): Fact => ({
  label,
  value: span(value, role),
});

/** The node's identity and location. */
export function identityFacts(node: NodeView, elapsedMs: number): readonly Fact[] {
  const { report } = node;
  const state = nodeStateSpan(node, elapsedMs);
  return [
    { label: 'state', value: state },
    fact('address', node.address),
    fact('peers', node.peerAddress),
    fact('http', node.httpAddress),
    fact('host', node.host),
    fact('rack', `${node.rack} in ${node.dc}`),
    fact('id', node.nodeId),
    fact('member', node.voter ? `${node.membership}, voter` : node.membership),
    fact('vnodes', String(node.vnodes)),
    fact(
      'version',
      report === undefined
        ? UNKNOWN
        : `kv ${report.release}, node ${report.nodeVersion.replace(/^v/, '')}`,
    ),
  ];
}

/** The node's ownership and workload. */
export function workFacts(node: NodeView, elapsedMs: number): readonly Fact[] {
  const { report } = node;
  return [
    fact('holds', `${formatShare(node.holds)}, primary ${formatShare(node.primary)}`),
    ...(report === undefined ? silentFacts(node) : reportFacts(report, elapsedMs)),
  ];
}

function silentFacts({ error }: NodeView): readonly Fact[] {
  const reason = error === undefined ? 'not queried' : `${error.code}: ${error.message}`;
  return [fact('report', reason, 'dim')];
}

function reportFacts(report: NodeReport, elapsedMs: number): readonly Fact[] {
  const free = report.diskFreeBytes;
  const operation = ({ perSecond, p50Ms, p99Ms }: NodeReport['reads']): string =>
    `${formatRate(perSecond)}/s  p50 ${formatLatency(p50Ms)}  p99 ${formatLatency(p99Ms)}`;
  return [
    fact(
      'load',
      `${formatSize(report.loadBytes)}${free === undefined ? '' : `, free ${formatSize(free)}`}`,
    ),
    fact('reads', operation(report.reads)),
    fact('writes', operation(report.writes)),
    report.ready && report.writesRefused !== ''
      ? fact('ready', `read-only: ${report.writesRefused}`, 'bad')
      : report.ready
        ? fact('ready', 'yes', 'ok')
        : fact('ready', `no: ${report.notReadyReason}`, 'bad'),
    diskFact(report),
    ...pinnedFacts(report),
    fact(
      'uptime',
      `${formatElapsed(report.uptimeMs + elapsedMs)}, boot ${report.boot}, pid ${report.pid}`,
    ),
    fact('memory', `${formatSize(report.rssBytes)}, heap ${formatSize(report.heapBytes)}`),
    fact('loop', `p99 ${formatLatency(report.eventLoopDelayP99Ms)}, clock ${offset(report)}`),
    fact(
      'clients',
      `${formatCount(report.clientStreams)}, queued ${formatSize(report.queuedBytes)}`,
    ),
    ...redisFacts(report),
  ];
}

function redisFacts({ redis }: NodeReport): readonly Fact[] {
  if (redis === undefined) return [];
  return [fact('redis', redis.address), fact('', redisTrafficTexts([redis]).join(', '))];
}

function pinnedFacts({ pinned }: NodeReport): readonly Fact[] {
  const texts = pinnedTexts(pinned.map((one) => ({ ...one, path: '' })));
  return texts.length === 0 ? [] : [fact('also', texts.join(', '))];
}

/** Explains disk use beyond the live records, and whether it is reclaimed automatically. */
function diskFact({ diskBytes, loadBytes, log }: NodeReport): Fact {
  const garbageBytes = log === undefined ? 0 : log.bytes - log.neededBytes;
  const used = formatSize((diskBytes ?? loadBytes) + garbageBytes);
  const shown = (text: string, role?: Role): Fact => fact('on disk', `${used}, ${text}`, role);
  if (log === undefined) return fact('on disk', used);
  // The important part comes first, because narrow screens truncate the text.
  if (log.stuckSegments > 0)
    return shown(`${formatSize(log.stuckBytes)} cannot be freed: check the disk`, 'warn');
  if (log.migration === undefined) return shown(`${formatSize(garbageBytes)} of it garbage`);
  const { leftBytes, waitsFor } = log.migration;
  const left = `${formatSize(leftBytes)} to upgrade`;
  return waitsFor === '' ? shown(left) : shown(`${left}: needs ${waitsFor}`, 'warn');
}

function offset({ clockOffsetMs }: NodeReport): string {
  if (clockOffsetMs === undefined) return UNKNOWN;
  return `${clockOffsetMs < 0 ? '' : '+'}${formatDuration(clockOffsetMs)}`;
}

/** A peer's liveness view of the node. */
export interface PeerView {
  readonly from: string;
  readonly liveness: 'up' | 'suspect' | 'down' | undefined;
  readonly phi: number | undefined;
  readonly ageMs: number | undefined;
  readonly roundTripMs: number | undefined;
  readonly reason: string;
}

/**
 * Returns every peer's view of the node. Peers that did not reply are listed without a liveness. In
 * a large cluster most peers send only the liveness, and those that differ from most come first.
 */
export function peerViewsOf({ status, gossip }: WatchTick, name: string): readonly PeerView[] {
  const at = gossip.nodes.findIndex((node) => node.name === name);
  const states = new Map<string, LivenessState>();
  for (const { observers, liveness } of gossip.groups ?? [])
    for (const observer of observers) states.set(observer, livenessAt(liveness, at));
  const views = status.nodes
    .filter((other) => other.name !== name)
    .map(({ name: from, report, error }): PeerView => {
      const seen = report?.sightings.find((liveness) => liveness.name === name);
      return {
        from,
        liveness: seen?.liveness ?? states.get(from),
        phi: seen?.phi,
        ageMs: seen?.heartbeatAgeMs,
        roundTripMs: seen?.roundTripMs,
        reason:
          seen?.reason ??
          (report === undefined ? `no reply${error === undefined ? '' : `: ${error.code}`}` : ''),
      };
    });
  const [commonest] = gossip.groups ?? [];
  if (commonest === undefined) return views;
  const typical = livenessAt(commonest.liveness, at);
  const rank = ({ liveness }: PeerView): number =>
    liveness === undefined ? 2 : Number(liveness === typical);
  return views.sort((a, b) => rank(a) - rank(b));
}
