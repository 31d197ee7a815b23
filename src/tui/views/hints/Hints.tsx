import {
  hintsByTarget,
  repairMarks,
  unlistedHints,
  type TargetHints,
} from '../../../core/views/hint-backlog.js';
import type { StatusView } from '../../../core/views/status-views.js';
import { formatCount } from '../../../stdx/figures.js';
import { formatSize } from '../../../stdx/size.js';
import { namesText } from '../../../stdx/wording.js';
import { adviceLine } from '../../text/advice.js';
import { bodyArea, type Area } from '../../state/layout.js';
import { clean, clip, joinFitting, span, type Line } from '../../text/span.js';
import { hintRows } from '../../state/rows.js';
import { elapsedMs, shownFacts, type State } from '../../state/state.js';
import type { Theme } from '../../terminal/theme.js';
import { nameColumn } from '../../widgets/columns.js';
import { rule } from '../../widgets/Rule.js';
import { drawTable } from '../../widgets/Table.js';
import { hintColumns, keptColumns } from './hint-columns.js';
import { stateMark } from '../node-state.js';
import { listOf, ordered, sortsOf, type Drawn, type View } from '../view.js';

type Holder = TargetHints['holders'][number];

/** Two lines above the table, and its titles. */
const HEAD_ROWS = 3;
/** The rule, column titles and suggested command. */
const HOLDER_FRAME = 3;

/** Shows stored hints per target node, with the time left and the replay rate. */
export const hintsView: View = {
  ids: (state) => sorted(state).map(({ target }) => target),
  visible: (state) => tableRows(state),
  sorts: (state) => sortsOf(hintColumns(columnContext(state))),
  draw,
};

function columnContext(state: State): Parameters<typeof hintColumns>[0] {
  const nodes = shownFacts(state).tick?.status.nodes ?? [];
  return { rows: hintRows(state), nodes, elapsedMs: elapsedMs(state) };
}

function sorted(state: State): readonly TargetHints[] {
  return ordered(hintRows(state), hintColumns(columnContext(state)), state.places.hints);
}

/** Rows for the holder table: half the space, or all that the targets leave. */
function holderRows(state: State): number {
  const { height } = bodyArea(state);
  const rows = hintRows(state);
  const max = Math.max(0, ...rows.map(({ holders }) => holders.length));
  const room = height - HEAD_ROWS - HOLDER_FRAME;
  return Math.max(0, Math.min(max, Math.max(Math.floor(room / 2), room - rows.length)));
}

function tableRows(state: State): number {
  const { height } = bodyArea(state);
  const holders = holderRows(state);
  const room = height - HEAD_ROWS - (holders === 0 ? 0 : HOLDER_FRAME + holders);
  return Math.max(1, Math.min(room, hintRows(state).length));
}

function draw(state: State, theme: Theme): Drawn {
  const area = bodyArea(state);
  const rows = sorted(state);
  const ids = rows.map(({ target }) => target);
  const list = listOf(state.places.hints, rows, { ids, visible: tableRows(state) });
  const { window, selected } = list;
  const status = shownFacts(state).tick?.status;
  if (status === undefined) return { lines: [], window };
  const head = [headLine(status, area.width), marksLine(status, area.width)];
  if (rows.length === 0) return { lines: [...head, ...emptyLines(state, status)], window };
  const table = drawTable(
    {
      ...list,
      columns: hintColumns(columnContext(state)),
      mark: ({ targetState }) => stateMark(targetState),
    },
    area.width,
    theme,
  );
  const subject = rows[selected ?? 0];
  const held = subject === undefined ? [] : holderLines(state, { subject, area, theme });
  return { lines: [...head, ...table, ...held], window };
}

/** Summarises total hints, the replay rate and nodes that did not report. */
function headLine(status: StatusView, width: number): Line {
  const all = hintsByTarget(status);
  const sum = (pick: (one: TargetHints) => number): number =>
    all.reduce((total, one) => total + pick(one), 0);
  const unlisted = unlistedHints(status);
  const hints = sum(({ count }) => count) + unlisted.count;
  const rate = sum(({ bytesPerSecond }) => bytesPerSecond);
  const silent = status.nodes.filter(({ report }) => report === undefined);
  const missed = `${unlisted.count > 0 ? 'at least ' : ''}${all.length} ${all.length === 1 ? 'node' : 'nodes'} missed writes`;
  const parts: readonly Line[] = [
    [span(all.length === 0 ? 'no hints stored' : missed, all.length === 0 ? 'ok' : 'warn')],
    all.length === 0
      ? []
      : [
          span(
            `${formatCount(hints)} ${hints === 1 ? 'hint' : 'hints'}, ${formatSize(sum(({ bytes }) => bytes) + unlisted.bytes)}`,
          ),
        ],
    unlisted.count === 0 ? [] : [span(`${formatCount(unlisted.count)} not in the rows`, 'warn')],
    rate === 0 ? [] : [span(`replaying at ${formatSize(rate)}/s`, 'info')],
    silent.length === 0
      ? []
      : [
          span(
            `no reply from ${clean(
              namesText(
                silent.map(({ name }) => name),
                { max: 4 },
              ),
            )}`,
            'dim',
          ),
        ],
  ];
  return [span(' '), ...joinFitting(parts, width - 2)];
}

/**
 * Shows the number of dirty slots, which hints alone cannot fix, and the nodes that report them.
 */
function marksLine(status: StatusView, width: number): Line {
  const marks = repairMarks(status);
  if (marks === 0) return [span(' no slot needs repair', 'dim')];
  const by = status.nodes
    .filter(({ report }) => (report?.repairMarkedSlots ?? 0) > 0)
    .map(({ name, report }) => `${clean(name)} ${formatCount(report?.repairMarkedSlots ?? 0)}`);
  const line: Line = [
    span(' ! '),
    span(`${formatCount(marks)} ${marks === 1 ? 'slot needs' : 'slots need'} repair`, 'warn'),
    span(`   reported by ${by.join(', ')}`),
  ];
  return clip(line, width - 1);
}

function emptyLines(state: State, { nodes }: StatusView): readonly Line[] {
  if (state.places.hints.filter !== '') return [[], [span(' no hints match the filter', 'dim')]];
  const silent = nodes.some(({ report }) => report === undefined);
  const who = silent ? 'no hints on responding nodes' : 'no node stores hints';
  return [[], [span(` ${who}: no missed writes to replay`, 'dim')]];
}

/** Lists the nodes that store hints for the selected node, and the command to replay them. */
function holderLines(
  state: State,
  { subject, area, theme }: { subject: TargetHints; area: Area; theme: Theme },
): readonly Line[] {
  const visible = holderRows(state);
  if (visible === 0) return [];
  const more = subject.holders.length - visible;
  const title: Line = [span(`hints for ${clean(subject.target)}`, 'bold')];
  const note: Line | undefined = more > 0 ? [span(`${more} more`, 'warn')] : undefined;
  const holder = nameColumn(subject.holders, { id: 'on', text: ({ node }) => node });
  const table = drawTable<Holder>(
    {
      columns: [holder, ...keptColumns<Holder>(subject.holders, elapsedMs(state))],
      rows: subject.holders.slice(0, visible),
      window: { top: 0, visible, total: visible },
      selected: undefined,
      sort: undefined,
      mark: () => span(' '),
    },
    area.width,
    theme,
  );
  const action = subject.state === 'paused' ? 'resume' : 'replay';
  const replayLine = adviceLine(`kv hints ${action} ${subject.target}`, state, {
    width: area.width,
    cut: theme.glyphs.cut,
  });
  return [rule(area.width, theme.glyphs, { title, note }), ...table, replayLine];
}
