import { scaledMs } from '../../../core/gossip-limits.js';
import type { GossipNodeView } from '../../../core/views/gossip-views.js';
import { padText } from '../../../host/text-width.js';
import { formatAge, formatLatency, UNKNOWN } from '../../../stdx/figures.js';
import { GOSSIP_SAMPLES, phisOf, type GossipSample } from '../../state/gossip-history.js';
import { clean, span, type Line, type Role } from '../../text/span.js';
import type { Glyphs } from '../../terminal/theme.js';
import { bar } from '../../widgets/Bar.js';
import { figureColumn, nameColumn, widest } from '../../widgets/columns.js';
import { level } from '../../widgets/Sparkline.js';
import type { Column } from '../../widgets/Table.js';
import { phiRole } from './Timeline.js';
import { stateRole, stateSpan } from '../node-state.js';

export interface GossipColumnContext {
  readonly nodes: readonly GossipNodeView[];
  /** Time since the tick, used to extrapolate ages and phi. */
  readonly elapsedMs: number;
  readonly samples: readonly GossipSample[];
  readonly suspectPhi: number;
  readonly intervalMs: number;
  readonly isWide: boolean;
  /** Undefined when the columns are used only for sorting. */
  readonly glyphs: Glyphs | undefined;
}

type GossipColumn = Column<GossipNodeView>;

/** Columns of the gossip table. */
export function gossipColumns(context: GossipColumnContext): readonly GossipColumn[] {
  const { nodes, elapsedMs } = context;
  const counts = widest(nodes, ({ askedIn }) => `${askedIn}/${askedIn}`, { min: 6, max: 9 });
  return [
    nameColumn(nodes, { id: 'node', text: ({ name }) => name }),
    {
      id: 'state',
      title: 'STATE',
      align: 'left',
      min: 11,
      max: 13,
      drop: 0,
      cell: (node) => [stateSpan(node.state, node.forMs + elapsedMs)],
      sort: ({ state }) => state,
    },
    figureColumn({ id: 'boot', width: 4, drop: 5, value: ({ boot }) => boot, show: String }),
    figureColumn({
      id: 'heartbeat',
      title: 'BEAT',
      width: 7,
      drop: 2,
      value: ({ heartbeat }) => heartbeat,
      show: String,
    }),
    ageColumn(context),
    phiColumn(context),
    historyColumn(context),
    figureColumn({
      id: 'rtt',
      width: 5,
      drop: 4,
      value: ({ liveness, roundTripMs }) => (liveness === 'down' ? undefined : roundTripMs),
      show: formatLatency,
    }),
    {
      id: 'seen',
      title: 'UP IN',
      align: 'right',
      min: counts,
      max: counts,
      drop: 3,
      cell: ({ upIn, askedIn }) => [
        span(`${upIn}/${askedIn}`, upIn === askedIn || upIn === 0 ? undefined : 'warn'),
      ],
      sort: ({ upIn }) => upIn,
    },
    ...releaseColumn(nodes),
  ];
}

/** Age of the latest heartbeat, with a bar that fills at the down threshold. */
function ageColumn({ elapsedMs, intervalMs, isWide, glyphs }: GossipColumnContext): GossipColumn {
  return {
    id: 'age',
    title: '  AGE',
    align: 'left',
    min: isWide ? 10 : 6,
    max: isWide ? 16 : 6,
    drop: 0,
    cell: (node, width): Line => {
      if (node.self) return [span('  self', 'dim')];
      const age = node.heartbeatAgeMs + elapsedMs;
      const text = span(padText(formatAge(age), 6, 'right'));
      if (!isWide || glyphs === undefined) return [text];
      const scale = { value: age, max: scaledMs('downAfterMs', intervalMs), role: liveRole(node) };
      return [text, span(' '), ...bar(scale, width - 7, glyphs)];
    },
    sort: ({ heartbeatAgeMs, self }) => (self ? undefined : heartbeatAgeMs),
  };
}

/** Phi, with a bar that has the suspect threshold at its midpoint. */
function phiColumn(context: GossipColumnContext): GossipColumn {
  const { suspectPhi, isWide, glyphs } = context;
  return {
    id: 'phi',
    title: isWide ? `PHI suspect ${suspectPhi}` : 'PHI',
    align: 'left',
    min: isWide ? 16 : 14,
    max: isWide ? 26 : 20,
    drop: 0,
    cell: (node, width): Line => {
      const phi = phiNow(node, context);
      if (phi === undefined) return [span(padText(UNKNOWN, 5, 'right'), 'dim')];
      const over = phi >= suspectPhi;
      const text = phi < 99.95 ? phi.toFixed(phi < 9.995 ? 2 : 1) : '>99';
      const number = span(
        `${padText(text, 5, 'right')}${over ? '!' : ' '}`,
        over ? 'warn' : undefined,
      );
      if (glyphs === undefined) return [number];
      const role = over && node.liveness === 'up' ? 'warn' : liveRole(node);
      const scale = { value: phi, max: 2 * suspectPhi, threshold: suspectPhi, role };
      return [number, ...bar(scale, width - 6, glyphs)];
    },
    sort: ({ phi }) => phi,
  };
}

/** Phi at each tick, on the scale of the bar. */
function historyColumn({ samples, suspectPhi, isWide, glyphs }: GossipColumnContext): GossipColumn {
  const cell = ({ name }: GossipNodeView, width: number): Line => {
    return phisOf(samples.slice(-width), name).map((phi) =>
      span(level(phi, 2 * suspectPhi, glyphs?.levels ?? ['']), phiRole(phi, suspectPhi)),
    );
  };
  const size = { min: 11, max: GOSSIP_SAMPLES, drop: isWide ? 1 : 7 };
  return { id: 'history', title: 'PHI HISTORY', align: 'right', cell, ...size };
}

/** Extrapolates phi, which is the heartbeat age divided by 2.3026 mean intervals. */
function phiNow(
  { phi, heartbeatAgeMs, self }: GossipNodeView,
  { elapsedMs, intervalMs }: GossipColumnContext,
): number | undefined {
  if (phi === undefined || self) return undefined;
  if (phi > 0 && heartbeatAgeMs > 0) return (phi * (heartbeatAgeMs + elapsedMs)) / heartbeatAgeMs;
  return elapsedMs / (intervalMs * 2.3026);
}

function liveRole(node: GossipNodeView): Role {
  return stateRole(node.liveness);
}

/** The release column. A `!` flags releases other than the most common one. */
function releaseColumn(nodes: readonly GossipNodeView[]): readonly GossipColumn[] {
  const commonest = mostCommon(nodes.map(({ release }) => release));
  const width = widest(nodes, ({ release }) => release, { min: 4, max: 12 });
  return [
    {
      id: 'release',
      title: 'VER',
      align: 'left',
      min: width + 1,
      max: width + 1,
      drop: 6,
      cell: ({ release }) =>
        release === commonest
          ? [span(clean(release), 'dim')]
          : [span(`${clean(release)}!`, 'warn')],
      sort: ({ release }) => release,
    },
  ];
}

function mostCommon(texts: readonly string[]): string | undefined {
  const counts = new Map<string, number>();
  for (const text of texts) counts.set(text, (counts.get(text) ?? 0) + 1);
  return [...counts].sort(([, a], [, b]) => b - a)[0]?.[0];
}
