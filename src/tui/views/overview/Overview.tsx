import { scheduleStateText } from '../../../core/backup/backup-views.js';
import { healingText } from '../../../core/rebalance/healing-view.js';
import { hasSteps, stepsText } from '../../../core/security/security-summary.js';
import { hintsByTarget } from '../../../core/views/hint-backlog.js';
import type { NodeView } from '../../../core/views/node-views.js';
import type { AlertView, StatusView } from '../../../core/views/status-views.js';
import { usageTexts, type UsageView } from '../../../core/views/usage-views.js';
import { pasted } from '../../text/advice.js';
import { trendOf } from '../../state/history.js';
import { bodyArea, MIN_WIDE_COLUMNS, type Area } from '../../state/layout.js';
import { clean, lineWidth, span, type Line } from '../../text/span.js';
import { isChanging } from '../../state/planned.js';
import { overviewRows, shownEvents } from '../../state/rows.js';
import { elapsedMs, shownFacts, type State } from '../../state/state.js';
import type { Theme } from '../../terminal/theme.js';
import { rule } from '../../widgets/Rule.js';
import { drawTable } from '../../widgets/Table.js';
import { shareRows, wrapped } from '../../text/wrap.js';
import { eventLines } from '../../widgets/EventList.js';
import { nodeMark } from '../node-state.js';
import { nodeColumns } from './overview-columns.js';
import { trendLines, TREND_ROWS } from './Trends.js';
import { planLine } from '../PlanLine.js';
import { entryLines } from '../Routers.js';
import { verdictLines, verdictRows } from './Verdict.js';
import { listOf, ordered, sortsOf, type Drawn, type Section, type View } from '../view.js';

const EVENTS = 3;

interface Heights {
  readonly table: number;
  readonly alerts: number;
  readonly events: number;
  readonly trends: boolean;
}

/** Shows cluster health, nodes, alerts and recent events. */
export const overviewView: View = {
  ids: (state) => sorted(state).map(({ name }) => name),
  visible: (state) => heights(state, bodyArea(state)).table,
  sorts: (state) => sortsOf(nodeColumns(columnContext(state))),
  draw,
};

function columnContext(state: State, theme?: Theme): Parameters<typeof nodeColumns>[0] {
  const facts = shownFacts(state);
  const nodes = facts.tick?.status.nodes ?? [];
  return {
    nodes,
    hints: new Map(hintsByTarget({ nodes }).map(({ nodeId, count }) => [nodeId, count])),
    elapsedMs: elapsedMs(state),
    isWide: bodyArea(state).width >= MIN_WIDE_COLUMNS,
    levels: theme?.glyphs.levels ?? ['.'],
    trend: (name) => trendOf(facts.history, name),
  };
}

function sorted(state: State, theme?: Theme): readonly NodeView[] {
  const columns = nodeColumns(columnContext(state, theme));
  return ordered(overviewRows(state), columns, state.places.overview);
}

/** The node table has priority, then the alerts. Events get the remaining rows. */
function heights(state: State, area: Area): Heights {
  const facts = shownFacts(state);
  const alerts = facts.tick?.status.alerts.slice(0, area.height) ?? [];
  const isOutage = alerts.some(isOutageAlert);
  const trends = area.tall;
  const status = facts.tick?.status;
  const changes = status !== undefined && isChanging(status) ? 1 : 0;
  const usage = usageLines(status?.usage, area.width).length;
  const others =
    verdictRows(status) +
    entryLines(status, area.width).length +
    usage +
    backupLines(status).length +
    healingLines(status, area.width).length +
    changes +
    1 +
    (trends ? TREND_ROWS : 0);
  const wanted = alerts.flatMap((alert) => rowsOf(alert, state, true)).length;
  const assured = area.height < 14 ? 1 : area.height < 25 && !isOutage ? 3 : 6;
  const spare =
    area.height - others - overviewRows(state).length - (area.height < 14 ? 1 : 2 + EVENTS);
  const alertRows = wanted === 0 ? 0 : 1 + Math.min(wanted, Math.max(assured, spare));
  const fixed = others + alertRows;
  // The events of an outage only repeat its alert, so they give way to the nodes.
  const isTight = isOutage && area.height - fixed - 1 - EVENTS < overviewRows(state).length;
  const eventRows = area.height < 14 || isTight ? 0 : 1 + EVENTS;
  const room = Math.max(1, area.height - fixed - eventRows);
  const table = Math.min(room, Math.max(1, overviewRows(state).length));
  const events = eventRows === 0 ? 0 : eventRows + room - table;
  return { table: eventRows === 0 ? room : table, alerts: alertRows, events, trends };
}

function draw(state: State, theme: Theme): Drawn {
  const area = bodyArea(state);
  const facts = shownFacts(state);
  const place = state.places.overview;
  const size = heights(state, area);
  const columns = nodeColumns(columnContext(state, theme));
  const rows = ordered(overviewRows(state), columns, place);
  const ids = rows.map(({ name }) => name);
  const list = listOf(place, rows, { ids, visible: size.table });
  const { window } = list;
  const status = facts.tick?.status;
  if (status === undefined) return { lines: [], window };
  const change = planLine(status, area.width, theme);
  const table = drawTable({ ...list, columns, mark: nodeMark }, area.width, theme);
  const lines = [
    ...verdictLines(status, area.width, theme),
    ...entryLines(status, area.width),
    ...usageLines(status.usage, area.width),
    ...backupLines(status),
    ...healingLines(status, area.width),
    ...(change === undefined ? [] : [change]),
    ...table,
    ...alertLines(status.alerts, state, { rows: size.alerts, width: area.width, theme }),
    ...(size.trends ? trendLines(facts, area.width, theme) : []),
    ...eventLines(shownEvents(state), { rows: size.events, width: area.width, theme }),
  ];
  return { lines, window };
}

function backupLines(status: StatusView | undefined): readonly Line[] {
  if (status?.backup === undefined) return [];
  const text = clean(scheduleStateText(status.backup, status.atMs));
  return [[span(' backup: '), span(text, status.backup.overdue ? 'warn' : undefined)]];
}

function healingLines(status: StatusView | undefined, width: number): readonly Line[] {
  if (status?.healing === undefined) return [];
  const role = status.healing.state === 'idle' ? undefined : 'warn';
  return wrapped([span(' ')], span(clean(healingText(status.healing)), role), width).slice(0, 2);
}

function alertLines(alerts: readonly AlertView[], state: State, section: Section): readonly Line[] {
  const { width, theme } = section;
  const rows = section.rows - 1;
  if (rows < 0) return [];
  const more = alerts.length - rows;
  const title: Line = [span(`alerts ${alerts.length}`, 'bold')];
  const note: Line | undefined = more > 0 ? [span(`${more} more`, 'warn')] : undefined;
  const items = (isRoomy: boolean): (readonly Line[])[] =>
    alerts.slice(0, rows).map((alert) => rowsOf(alert, state, isRoomy));
  const shown = items(items(true).flat().length <= rows);
  return [rule(width, theme.glyphs, { title, note }), ...shareRows(shown, rows, theme.glyphs.cut)];
}

/** Whether an alert says at its end what still works, or what to do. */
function isOutageAlert({ dc, rack, links }: AlertView): boolean {
  return (dc ?? rack ?? links) !== undefined;
}

/** Renders an alert. Its suggested command is shown in full or not at all. */
function rowsOf(alert: AlertView, state: State, isRoomy: boolean): readonly Line[] {
  const { severity, node, message, hints } = alert;
  const { width } = bodyArea(state);
  const subject = node === undefined || message.startsWith(node) ? '' : `${node} `;
  const mark = span(severity === 'bad' ? ' x ' : ' ! ', severity);
  const text = span(clean(subject + message));
  const lines = wrapped([mark], text, width);
  if (hasSteps(alert)) {
    const steps = wrapped([span('   ')], span(clean(stepsText(alert))), width);
    return [...(isRoomy ? lines : [[mark, text]]), ...steps];
  }
  if (hints[0] === undefined) return lines;
  const advice = span(`   try: ${pasted(hints[0], state)}`, 'dim');
  const last = [...(lines.at(-1) ?? []), advice];
  if (lineWidth(last) <= width) return lines.with(-1, last);
  return isRoomy && lineWidth([advice]) <= width ? [...lines, [advice]] : lines;
}

/** Lists as many of the largest namespaces as fit on one line. Returns no line if all are empty. */
function usageLines(usage: UsageView | undefined, width: number): readonly Line[] {
  const texts = usageTexts(usage).map(clean);
  const lineOf = (count: number): Line => [
    span(' data ', 'dim'),
    span(texts.slice(0, count).join('   ')),
    span(count < texts.length ? `   and ${texts.length - count} more` : '', 'dim'),
  ];
  let count = 1;
  while (count < texts.length && lineWidth(lineOf(count + 1)) <= width) count += 1;
  return texts.length === 0 ? [] : [lineOf(count)];
}
