import type { EventView } from '../../../core/views/event-views.js';
import type { StatusView } from '../../../core/views/status-views.js';
import { formatSize } from '../../../stdx/size.js';
import { withoutLabel, namesText } from '../../../stdx/wording.js';
import { adviceLine } from '../../text/advice.js';
import { allJobs, jobRows, type JobRow } from '../../state/job-rows.js';
import { bodyArea, type Area } from '../../state/layout.js';
import { clean, clip, joinFitting, span, type Line } from '../../text/span.js';
import { eventFacts } from '../../state/rows.js';
import { shownFacts, type State } from '../../state/state.js';
import type { Theme } from '../../terminal/theme.js';
import { ratesOf } from '../../state/tracks.js';
import { rule } from '../../widgets/Rule.js';
import { largestKnown, spark, type Sample } from '../../widgets/Sparkline.js';
import { drawTable } from '../../widgets/Table.js';
import type { Detail, DetailRoom } from './JobDetail.js';
import { eventLines } from '../../widgets/EventList.js';
import { jobColumns, jobMark } from './job-columns.js';
import { planDetail, stagedDetail } from './PlanDetail.js';
import { repairDetail } from './RepairDetail.js';
import { listOf, ordered, sortsOf, type Drawn, type View } from '../view.js';

/** A line above the table, and its titles. */
const HEAD_ROWS = 2;
/** Maximum job rows, leaving room for the selected job's details. */
const MAX_ROWS = 6;
/** Minimum rows for the details, including the rule. */
const MIN_DETAIL_ROWS = 4;

/** Shows plans and repairs with their progress, rate, driver and blockers. */
export const jobsView: View = {
  ids: (state) => sorted(state).map(({ id }) => id),
  visible: (state) => tableRows(state, bodyArea(state)),
  sorts: (state) => sortsOf(jobColumns(columnContext(state))),
  draw,
};

function columnContext(state: State, theme?: Theme): Parameters<typeof jobColumns>[0] {
  return {
    rows: jobRows(state),
    width: bodyArea(state).width,
    glyphs: theme?.glyphs,
  };
}

function sorted(state: State, theme?: Theme): readonly JobRow[] {
  return ordered(jobRows(state), jobColumns(columnContext(state, theme)), state.places.jobs);
}

function tableRows(state: State, { height, tall }: Area): number {
  const max = tall ? 2 * MAX_ROWS : MAX_ROWS;
  const room = Math.min(max, height - HEAD_ROWS - MIN_DETAIL_ROWS);
  return Math.max(1, Math.min(room, jobRows(state).length));
}

function draw(state: State, theme: Theme): Drawn {
  const area = bodyArea(state);
  const place = state.places.jobs;
  const columns = jobColumns(columnContext(state, theme));
  const rows = ordered(jobRows(state), columns, place);
  const ids = rows.map(({ id }) => id);
  const list = listOf(place, rows, { ids, visible: tableRows(state, area) });
  const { window, selected } = list;
  const status = shownFacts(state).tick?.status;
  if (status === undefined) return { lines: [], window };
  const head = headLine(state, status, area.width);
  if (rows.length === 0) return { lines: [head, ...emptyLines(state, area, theme)], window };
  const table = drawTable({ ...list, columns, mark: jobMark }, area.width, theme);
  const subject = rows[selected ?? 0];
  const room = area.height - 1 - table.length;
  const detail =
    subject === undefined ? [] : jobDetail(state, subject, { rows: room, area, theme });
  return { lines: [head, ...table, ...detail], window };
}

/** Summarises running jobs, their total rate and nodes that did not report. */
function headLine(state: State, status: StatusView, width: number): Line {
  const facts = shownFacts(state);
  const rows = allJobs(facts);
  const running = rows.filter(({ of, state: word }) =>
    of.kind === 'repair' ? of.job.state === 'running' : word === 'running',
  );
  const plans = running.filter(({ of }) => of.kind === 'plan').length;
  const repairs = running.length - plans;
  const idle = running.length === 0;
  const rate = running.reduce((sum, row) => sum + (row.rate ?? 0), 0);
  const silent = status.nodes.filter(
    ({ name, report }) =>
      report === undefined || (facts.jobs.repairs.get(name)?.problem ?? '') !== '',
  );
  const parts: readonly Line[] = [
    idle ? [span('no jobs running', 'ok')] : [],
    // The plan history is hidden when there are rows, so show its last entry here.
    idle && rows.length > 0 ? lastPlan(facts.events) : [],
    plans === 0 ? [] : [span('a plan is running', 'info')],
    ...rows
      .filter(({ state: word }) => word === 'paused' || word === 'staged')
      .map(({ of, state: word }): Line => [
        span(of.kind === 'staged' ? stagedText(of.changes.length) : `the plan is ${word}`, 'warn'),
      ]),
    repairs === 0
      ? []
      : [span(repairs === 1 ? '1 repair running' : `${repairs} repairs running`, 'info')],
    silent.length === 0
      ? []
      : [
          span(
            `no repair status from ${clean(
              namesText(
                silent.map(({ name }) => name),
                { max: 4 },
              ),
            )}`,
            'dim',
          ),
        ],
    idle ? [] : [span(`${formatSize(rate)}/s moved`.padEnd('1023 KiB/s moved'.length))],
  ];
  return [span(' '), ...joinFitting(parts, width - 2)];
}

/** Shows the latest plan event, because the status does not include finished plans. */
function lastPlan(events: readonly EventView[]): Line {
  const last = pastEvents(events).at(-1);
  return last === undefined ? [] : [span(clean(withoutLabel(last.message)), 'dim')];
}

function stagedText(count: number): string {
  return count === 1 ? 'a change is staged' : `${count} changes are staged`;
}

/** Renders the empty state: a suggested command and any past plan events. */
function emptyLines(state: State, area: Area, theme: Theme): readonly Line[] {
  if (state.places.jobs.filter !== '') return [[], [span(' no job matches the filter', 'dim')]];
  const past = pastEvents(shownFacts(state).events);
  const texts: readonly Line[] = [
    [],
    [span(' no topology changes or manual repairs', 'dim')],
    adviceLine('kv repair --dry-run', state, { width: area.width, cut: theme.glyphs.cut }),
  ];
  if (past.length === 0) return texts;
  const section = { rows: area.height - 6, width: area.width, theme };
  return [...texts, ...eventLines(past, section, 'history')];
}

/** Returns plan events, deduplicated across nodes. */
function pastEvents(events: readonly EventView[]): readonly EventView[] {
  const first = new Map<string, EventView>();
  for (const event of events) {
    const isOfPlan = event.kind === 'metadata' && eventFacts(event).reason === 'plan';
    if (isOfPlan && !first.has(event.message)) first.set(event.message, event);
  }
  return [...first.values()];
}

/** Renders as many details of the selected job as fit. */
function jobDetail(state: State, row: JobRow, room: DetailRoom): readonly Line[] {
  const { rows, area, theme } = room;
  if (rows < 2) return [];
  const title: Line = [
    span(`${row.of.kind === 'staged' ? 'staged' : row.id}: `, 'bold'),
    span(clean(row.about)),
  ];
  const { facts, table, command } = detailOf(state, row, room);
  const rate = rateLine(ratesOf(shownFacts(state).tracks.get(row.id)), area, theme);
  const reported = [...facts, ...(hasRate(row) ? [rate] : [])];
  const left = rows - 2;
  const shown = reported.slice(0, left);
  return [
    rule(area.width, theme.glyphs, { title: clip(title, area.width - 6, theme.glyphs.cut) }),
    ...shown.map((line) => clip(line, area.width - 1, theme.glyphs.cut)),
    ...table(left - shown.length),
    adviceLine(command, state, { width: area.width, cut: theme.glyphs.cut }),
  ];
}

/** The rate line stays even when no data is moving, to keep the layout stable. */
function hasRate({ of }: JobRow): boolean {
  return of.kind === 'plan' || (of.kind === 'repair' && of.job.state === 'running');
}

function detailOf(state: State, row: JobRow, room: DetailRoom): Detail {
  switch (row.of.kind) {
    case 'plan':
      return planDetail(state, row.of.plan, room);
    case 'staged':
      return stagedDetail(state, room);
    case 'repair':
      return repairDetail(row.of.job, row.rate, room);
  }
}

function rateLine(rates: readonly Sample[], { width }: Area, { glyphs }: Theme): Line {
  const cells = Math.min(60, width - 26);
  return [
    span(' rate ', 'dim'),
    ...spark(rates, cells, { levels: glyphs.levels }),
    span(` max ${formatSize(largestKnown(rates) ?? 0)}/s`, 'dim'),
  ];
}
