import { Box } from 'ink';
import type { ReactNode } from 'react';
import { scaledMs } from '../../../core/gossip-limits.js';
import type { GossipNodeView } from '../../../core/views/gossip-views.js';
import { formatAge, formatLatency, UNKNOWN } from '../../../stdx/figures.js';
import { GOSSIP_SAMPLES, phisOf, type GossipSample } from '../../state/gossip-history.js';
import { span } from '../../text/span.js';
import { Bar } from '../../widgets/Bar.js';
import { Field } from '../../widgets/Boxes.js';
import { figureColumn, nameColumn, widest } from '../../widgets/columns.js';
import { level, type Sample } from '../../widgets/Sparkline.js';
import type { Column } from '../../widgets/Table.js';
import { ChartRow, useGlyphs } from '../../widgets/Text.js';
import { phiRole } from './phi-chart.js';
import { stateRole, stateSpan } from '../node-state.js';

export interface GossipColumnContext {
  readonly nodes: readonly GossipNodeView[];
  /** Time since the tick, used to extrapolate ages and phi. */
  readonly elapsedMs: number;
  readonly samples: readonly GossipSample[];
  readonly suspectPhi: number;
  readonly intervalMs: number;
  readonly isWide: boolean;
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
      cell: (node) => stateSpan(node.state, node.forMs + elapsedMs),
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
      cell: ({ upIn, askedIn }) =>
        span(`${upIn}/${askedIn}`, upIn === askedIn || upIn === 0 ? undefined : 'warn'),
      sort: ({ upIn }) => upIn,
    },
    ...releaseColumn(nodes),
  ];
}

/** Age of the latest heartbeat, with a bar that fills at the down threshold. */
function ageColumn({ elapsedMs, intervalMs, isWide }: GossipColumnContext): GossipColumn {
  return {
    id: 'age',
    title: '  AGE',
    align: 'left',
    min: isWide ? 10 : 6,
    max: isWide ? 16 : 6,
    drop: 0,
    cell: ({ self, heartbeatAgeMs, liveness }, width) => {
      if (self) return span('  self', 'dim');
      const age = heartbeatAgeMs + elapsedMs;
      const max = scaledMs('downAfterMs', intervalMs);
      return (
        <Box columnGap={1}>
          <Field width={6} align="right">
            {formatAge(age)}
          </Field>
          {isWide && <Bar value={age} max={max} role={stateRole(liveness)} width={width - 7} />}
        </Box>
      );
    },
    sort: ({ heartbeatAgeMs, self }) => (self ? undefined : heartbeatAgeMs),
  };
}

/** Phi, with a bar that has the suspect threshold at its midpoint. */
function phiColumn(context: GossipColumnContext): GossipColumn {
  const { suspectPhi, isWide } = context;
  return {
    id: 'phi',
    title: isWide ? `PHI suspect ${suspectPhi}` : 'PHI',
    align: 'left',
    min: isWide ? 16 : 14,
    max: isWide ? 26 : 20,
    drop: 0,
    cell: (node, width) => {
      const phi = phiNow(node, context);
      if (phi === undefined) return span(UNKNOWN.padStart(5), 'dim');
      const isOver = phi >= suspectPhi;
      const role = isOver && node.liveness === 'up' ? 'warn' : stateRole(node.liveness);
      return (
        <>
          <Field width={6} align="right" role={isOver ? 'warn' : undefined}>
            {phi < 99.95 ? phi.toFixed(phi < 9.995 ? 2 : 1) : '>99'}
            {isOver ? '!' : ' '}
          </Field>
          <Bar
            value={phi}
            max={2 * suspectPhi}
            threshold={suspectPhi}
            role={role}
            width={width - 6}
          />
        </>
      );
    },
    sort: ({ phi }) => phi,
  };
}

/** Phi at each tick, on the scale of the bar. */
function historyColumn({ samples, suspectPhi, isWide }: GossipColumnContext): GossipColumn {
  const cell: GossipColumn['cell'] = ({ name }, width) => (
    <PhiHistory phis={phisOf(samples.slice(-width), name)} suspectPhi={suspectPhi} />
  );
  const size = { min: 11, max: GOSSIP_SAMPLES, drop: isWide ? 1 : 7 };
  return { id: 'history', title: 'PHI HISTORY', align: 'right', cell, ...size };
}

function PhiHistory(props: {
  readonly phis: readonly Sample[];
  readonly suspectPhi: number;
}): ReactNode {
  const { phis, suspectPhi } = props;
  const { levels } = useGlyphs();
  const cells = phis.map((phi) =>
    span(level(phi, 2 * suspectPhi, levels), phiRole(phi, suspectPhi)),
  );
  return (
    <Box flexGrow={1} justifyContent="flex-end" aria-hidden>
      {phis.some((phi) => phi !== undefined) && <ChartRow cells={cells} />}
    </Box>
  );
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
        release === commonest ? span(release, 'dim') : span(`${release}!`, 'warn'),
      sort: ({ release }) => release,
    },
  ];
}

function mostCommon(texts: readonly string[]): string | undefined {
  const counts = new Map<string, number>();
  for (const text of texts) counts.set(text, (counts.get(text) ?? 0) + 1);
  return [...counts].sort(([, a], [, b]) => b - a)[0]?.[0];
}
