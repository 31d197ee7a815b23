import type { LivenessState } from '../../../core/views/node-views.js';
import { clipText, padText } from '../../../host/text-width.js';
import { formatElapsed } from '../../../stdx/figures.js';
import { GOSSIP_SAMPLES, phisOf, seenAs, type GossipSample } from '../../state/gossip-history.js';
import { clean, justify, pad, span, type Line, type Role, type Span } from '../../text/span.js';
import type { Glyphs } from '../../terminal/theme.js';
import { widest } from '../../widgets/columns.js';
import { level, type Sample } from '../../widgets/Sparkline.js';
import { livenessMark, stateRole } from '../node-state.js';
import type { Section } from '../view.js';

export const LIVENESS: readonly LivenessState[] = ['up', 'suspect', 'down'];
const CHART_ROWS = { min: 2, max: 14 };

/** The peer whose history is drawn. */
interface Subject {
  readonly name: string;
  readonly samples: readonly GossipSample[];
  readonly suspectPhi: number;
}

/** A row with one cell for each tick. `blank` fills the time before the first. */
interface Lane {
  readonly label: Span;
  readonly cells: readonly Span[];
  readonly blank?: string;
}

/** Draws a peer's phi, the probes of it and the other nodes' verdicts above one time axis. */
export function timelineLines(subject: Subject, { rows, width, theme }: Section): readonly Line[] {
  const { glyphs } = theme;
  const { name, samples } = subject;
  const observers = samples.at(-1)?.names.filter((other) => other !== name) ?? [];
  const isCounted = observers.length > Math.max(LIVENESS.length, rows / 3);
  const verdicts = isCounted
    ? LIVENESS.map((state) => countLane(subject, state, glyphs))
    : observers.map((observer) => verdictLane(subject, observer, glyphs));
  const spare = rows - verdicts.length - 2;
  if (spare < CHART_ROWS.min) return [];
  const grid = isCounted ? gridLines(subject, { rows: spare - 6, width, theme }) : [];
  const chart = chartLanes(subject, Math.min(CHART_ROWS.max, spare - grid.length), glyphs);
  const lanes = [...chart, probeLane(subject), ...verdicts];
  const labels = widest(lanes, ({ label }) => label.text, { min: 11, max: 21 }) + 1;
  const room = width - labels - 2;
  const zoom = Math.ceil(room / GOSSIP_SAMPLES);
  const shown = Math.min(samples.length, Math.floor(room / zoom));
  const spanMs = (samples.at(-1)?.atMs ?? 0) - (samples.at(-shown)?.atMs ?? 0);
  const since = shown * zoom < 12 ? [] : [span(`-${formatElapsed(spanMs)}`, 'dim')];
  const axis = justify(since, [span('now', 'dim')], Math.max(3, shown * zoom));
  return [
    ...lanes.map(({ label, cells, blank = ' ' }) => [
      span(`${padText(label.text, labels, 'right')} `, label.role),
      span(blank.repeat(room - shown * zoom), 'dim'),
      ...cells.slice(-shown).map(({ text, role }) => span(text.repeat(zoom), role)),
    ]),
    pad(axis, width - 1, 'right'),
    ...grid,
  ];
}

/** Yellow from the threshold, and red where a chart ends. */
export function phiRole(phi: Sample, suspectPhi: number): Role {
  if (phi === undefined || phi < suspectPhi) return 'ok';
  return phi < 2 * suspectPhi ? 'warn' : 'bad';
}

function chartLanes({ name, samples, suspectPhi }: Subject, rows: number, glyphs: Glyphs): Lane[] {
  const phis = phisOf(samples, name);
  // The line of the threshold runs through the middle of its row.
  const marked = Math.floor((rows - 1) / 2);
  const step = suspectPhi / (marked + 0.5);
  return Array.from({ length: rows }, (_, row): Lane => {
    const blank = row === marked ? glyphs.rule : ' ';
    const scale = row === rows - 1 ? `phi ${(rows * step).toFixed(1)}` : row === 0 ? '0' : '';
    return {
      blank,
      label: row === marked ? span(`suspect ${suspectPhi.toFixed(1)}`, 'warn') : span(scale, 'dim'),
      cells: phis.map((phi) =>
        phi === undefined || phi < row * step
          ? span(blank, 'dim')
          : span(level(phi - row * step, step, glyphs.levels), phiRole(phi, suspectPhi)),
      ),
    };
  }).reverse();
}

function probeLane({ name, samples }: Subject): Lane {
  const cells = samples.map(({ probes }) => {
    const probe = probes.find(({ peer }) => peer === name);
    if (probe === undefined) return span(' ');
    return probe.alive ? span('o', 'ok') : span('x', 'bad');
  });
  return { label: span('probes', 'dim'), cells };
}

function verdictLane({ name, samples }: Subject, observer: string, glyphs: Glyphs): Lane {
  const verdicts = samples.map((sample) =>
    LIVENESS.find((state) => seenAs(sample, name, state).includes(observer)),
  );
  return {
    label: span(`${clipText(clean(observer), 16, glyphs.cut)} sees`),
    cells: verdicts.map((verdict) => livenessMark(verdict, glyphs.full)),
  };
}

function countLane({ name, samples }: Subject, state: LivenessState, { levels }: Glyphs): Lane {
  const counts = samples.map((sample) => seenAs(sample, name, state).length);
  const all = (samples.at(-1)?.names.length ?? 1) - 1;
  return {
    label: span(`${counts.at(-1) ?? 0} ${state.padEnd(7)}`),
    cells: counts.map((count) => span(level(count || undefined, all, levels), stateRole(state))),
  };
}

/** Draws one cell for each node's present verdict, or nothing if they do not all fit. */
function gridLines({ name, samples }: Subject, { rows, width, theme }: Section): readonly Line[] {
  const last = samples.at(-1);
  const perRow = Math.floor((width - 2) / 10) * 10;
  if (last === undefined || last.names.length > (rows - 1) * perRow) return [];
  const verdicts = new Map(
    LIVENESS.flatMap((state) => seenAs(last, name, state).map((one) => [one, state] as const)),
  );
  const cells = last.names.map((one) => livenessMark(verdicts.get(one), theme.glyphs.dot));
  return [
    [span(` how each node sees ${clean(name)} now, in the order of their names`, 'dim')],
    ...Array.from({ length: Math.ceil(cells.length / perRow) }, (_, row) => [
      span(' '),
      ...cells.slice(row * perRow, (row + 1) * perRow),
    ]),
  ];
}
