import { Box } from 'ink';
import type { ReactNode } from 'react';
import type { GossipNodeView, ProbeView } from '../../../core/views/gossip-views.js';
import type { LivenessState } from '../../../core/views/node-views.js';
import { clipText } from '../../../host/text-width.js';
import { formatElapsed } from '../../../stdx/figures.js';
import {
  chartedSamples,
  GOSSIP_SAMPLES,
  phisOf,
  seenAs,
  verdictIndex,
  type GossipSample,
} from '../../state/gossip-history.js';
import type { Glyphs } from '../../terminal/theme.js';
import { span, type Span } from '../../text/span.js';
import { Field, Line, Stack } from '../../widgets/Boxes.js';
import { widest } from '../../widgets/columns.js';
import { level } from '../../widgets/Sparkline.js';
import { ChartRow, Text, useGlyphs } from '../../widgets/Text.js';
import { livenessMark, stateRole } from '../node-state.js';
import { phiChart, type Lane } from './phi-chart.js';

export const LIVENESS: readonly LivenessState[] = ['up', 'suspect', 'down'];
const CHART_ROWS = { min: 3, max: 14 };

interface TimelineProps {
  readonly peer: GossipNodeView;
  readonly samples: readonly GossipSample[];
  /** The viewed node's probe rounds of the peer. */
  readonly probes: readonly ProbeView[];
  readonly suspectPhi: number;
  readonly rows: number;
  readonly width: number;
  /** Renders something into the rows that the timeline leaves. */
  readonly below: (rows: number) => ReactNode;
}

/** The samples of a chart. Undefined stands for time that it leaves out. */
type Charted = readonly (GossipSample | undefined)[];

/** Draws a peer's phi, the probes of it and the other nodes' verdicts above one time axis. */
export function Timeline(props: TimelineProps): ReactNode {
  const { peer, samples, suspectPhi, rows, width, below } = props;
  const { name } = peer;
  const glyphs = useGlyphs();
  const last = samples.at(-1);
  const observers = last?.names.filter((other) => other !== name) ?? [];
  const isCounted = observers.length > Math.max(LIVENESS.length, rows / 3);
  const spare = rows - (isCounted ? LIVENESS : observers).length - 2;
  if (last === undefined || spare < CHART_ROWS.min) return below(rows);
  const perRow = Math.floor((width - 2) / 10) * 10;
  const neededByGrid = 1 + Math.ceil(last.names.length / perRow);
  const gridRows = isCounted && neededByGrid <= spare - 6 ? neededByGrid : 0;
  const chartRows = Math.min(CHART_ROWS.max, spare - gridRows);
  const labels = isCounted
    ? 13
    : widest(observers, (one) => `${one} sees`, { min: 11, max: 21 }) + 1;
  const room = width - labels - 2;
  const zoom = Math.ceil(room / GOSSIP_SAMPLES);
  const verdict = verdictIndex(samples, peer);
  const charted = chartedSamples(samples, Math.floor(room / zoom), verdict);
  // Each sample takes `zoom` columns, and the newest is at the right.
  const start = room - charted.length * zoom;
  const indexes = Array.from({ length: room }, (_, column) => Math.floor((column - start) / zoom));
  const spread = (cells: readonly Span[]): Span[] => indexes.map((at) => cells[at] ?? span(' '));
  const phis = phisOf(charted, name);
  const verdicts = isCounted
    ? LIVENESS.map((state) => countLane(charted, { name, state }, glyphs))
    : observers.map((observer) => verdictLane(charted, { name, observer }, glyphs));
  const probes = spread(probeCells(charted, props));
  const lanes = [
    ...phiChart(
      indexes.map((at) => phis[at]),
      { rows: chartRows, suspectPhi, glyphs },
    ),
    // A round has one mark however wide its sample is, so that the marks can be counted.
    {
      label: span('probes', 'dim'),
      cells: probes.map((cell, at) => ((at - start) % zoom === 0 ? cell : span(' '))),
    },
    ...verdicts.map(({ label, cells }) => ({ label, cells: spread(cells) })),
  ];
  const gap = charted.includes(undefined) ? indexes.indexOf(charted.indexOf(undefined)) : undefined;
  const verdictColumn =
    verdict === undefined ? undefined : indexes.indexOf(charted.indexOf(samples[verdict]));
  return (
    <>
      <Stack aria-hidden>
        {lanes.map(({ label, cells }, at) => (
          <Box key={at} columnGap={1}>
            <Field width={labels} align="right" role={label.role}>
              {label.text}
            </Field>
            <ChartRow
              cells={gap === undefined ? cells : cells.with(gap, span(glyphs.gap, 'dim'))}
            />
          </Box>
        ))}
        <Box paddingLeft={labels + 1 + start} height={1}>
          <Axis
            spanMs={last.atMs - (charted[0]?.atMs ?? 0)}
            width={room - start}
            verdict={verdictColumn === undefined ? undefined : verdictColumn - start}
          />
        </Box>
        {gridRows > 0 && <VerdictGrid sample={last} name={name} perRow={perRow} />}
      </Stack>
      {below(spare - chartRows - gridRows)}
    </>
  );
}

interface AxisProps {
  readonly spanMs: number;
  readonly width: number;
  /** The column of the viewed node's verdict. */
  readonly verdict: number | undefined;
}

/** Labels the start, the verdict and the present. The verdict has priority where they collide. */
function Axis({ spanMs, width, verdict }: AxisProps): ReactNode {
  const { pointer } = useGlyphs();
  const since = `-${formatElapsed(spanMs)}`;
  const down = `down ${pointer}`;
  const before = verdict === undefined ? width - 'now'.length : verdict + 1 - down.length;
  return (
    <Box width={width} flexShrink={0}>
      {before > since.length && <Text role="dim">{since}</Text>}
      {verdict !== undefined && (
        <Box position="absolute" marginLeft={before}>
          <Text role="bad">{down}</Text>
        </Box>
      )}
      {width - (verdict ?? -Infinity) > 4 && (
        <Box position="absolute" marginLeft={width - 'now'.length} width={3}>
          <Text role="dim">now</Text>
        </Box>
      )}
    </Box>
  );
}

/** Marks each probe round at the first sample after it. Several failed ones show their number. */
function probeCells(charted: Charted, { samples, probes }: TimelineProps): readonly Span[] {
  const nowMs = samples.at(-1)?.atMs ?? 0;
  const firstAfter = ({ ageMs }: ProbeView): GossipSample | undefined =>
    nowMs - ageMs < (samples[0]?.atMs ?? 0)
      ? undefined
      : samples.find(({ atMs }) => atMs >= nowMs - ageMs);
  const placed = probes.map((probe) => ({ sample: firstAfter(probe), alive: probe.alive }));
  return charted.map((sample) => {
    const rounds = sample === undefined ? [] : placed.filter((one) => one.sample === sample);
    const failed = rounds.filter(({ alive }) => !alive).length;
    if (failed > 0) return span(failed === 1 ? 'x' : String(Math.min(9, failed)), 'bad');
    return rounds.length > 0 ? span('o', 'ok') : span(' ');
  });
}

function verdictLane(
  charted: Charted,
  { name, observer }: Readonly<Record<'name' | 'observer', string>>,
  glyphs: Glyphs,
): Lane {
  const seen = (sample: GossipSample): LivenessState | undefined =>
    LIVENESS.find((state) => seenAs(sample, name, state).includes(observer));
  return {
    label: span(`${clipText(observer, 16, glyphs.cut)} sees`),
    cells: charted.map((sample) => livenessMark(sample && seen(sample), glyphs.full)),
  };
}

function countLane(
  charted: Charted,
  { name, state }: { readonly name: string; readonly state: LivenessState },
  { levels }: Glyphs,
): Lane {
  const counts = charted.map((sample) => (sample ? seenAs(sample, name, state).length : 0));
  const all = (charted.at(-1)?.names.length ?? 1) - 1;
  return {
    label: span(`${counts.at(-1) ?? 0} ${state.padEnd(7)}`),
    cells: counts.map((count) => span(level(count || undefined, all, levels), stateRole(state))),
  };
}

interface VerdictGridProps {
  readonly sample: GossipSample;
  readonly name: string;
  readonly perRow: number;
}

/** One cell for each node's present verdict. */
function VerdictGrid({ sample, name, perRow }: VerdictGridProps): ReactNode {
  const { dot } = useGlyphs();
  const verdicts = new Map(
    LIVENESS.flatMap((state) => seenAs(sample, name, state).map((one) => [one, state] as const)),
  );
  const cells = sample.names.map((one) => livenessMark(verdicts.get(one), dot));
  return (
    <>
      <Line role="dim">how each node sees {name} now, in the order of their names</Line>
      {Array.from({ length: Math.ceil(cells.length / perRow) }, (_, row) => (
        <Box key={row} paddingLeft={1}>
          <ChartRow cells={cells.slice(row * perRow, (row + 1) * perRow)} />
        </Box>
      ))}
    </>
  );
}
