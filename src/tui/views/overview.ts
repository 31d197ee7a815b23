import { scheduleStateText } from '../../core/backup/backup-views.js';
import { healingText } from '../../core/rebalance/healing-view.js';
import { hasSteps, stepsText } from '../../core/security/security-summary.js';
import { hintsByTarget } from '../../core/views/hint-backlog.js';
import type { NodeView } from '../../core/views/node-views.js';
import type { AlertView, StatusView } from '../../core/views/status-views.js';
import { usageTexts, type UsageView } from '../../core/views/usage-views.js';
import { wrapText } from '../../host/text-width.js';
import { pasted } from '../advice-line.js';
import { trendOf } from '../history.js';
import { bodyArea, MIN_WIDE_COLUMNS, type Area } from '../layout.js';
import { clean, lineWidth, span, type Line } from '../line.js';
import { isChanging } from '../planned.js';
import { overviewRows } from '../rows.js';
import { elapsedMs, shownFacts, type State } from '../state.js';
import type { Theme } from '../theme.js';
import { rule } from '../widgets/rule.js';
import { drawTable } from '../widgets/table.js';
import { eventLine } from './event-line.js';
import { nodeMark } from './node-state.js';
import { nodeColumns } from './overview-columns.js';
import { trendLines, TREND_ROWS } from './overview-trends.js';
import { planLine } from './plan-line.js';
import { entryLines } from './routers.js';
import { verdictLines, verdictRows } from './verdict.js';
import {
  ordered,
  selectedIndex,
  sortShown,
  sortsOf,
  windowOf,
  type Drawn,
  type View,
} from './view.js';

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

/** The node table has priority, and events get the remaining rows. */
function heights(state: State, area: Area): Heights {
  const facts = shownFacts(state);
  const alerts = rowsFor(facts.tick?.status.alerts ?? [], area.width);
  const isOutage = facts.tick?.status.alerts.some(isWrapped) === true;
  const max = area.height < 14 ? 1 : area.height < 25 && !isOutage ? 3 : 6;
  const alertRows = alerts === 0 ? 0 : 1 + Math.min(alerts, max);
  const trends = area.tall;
  const status = facts.tick?.status;
  const changes = status !== undefined && isChanging(status) ? 1 : 0;
  const usage = usageLines(status?.usage, area.width).length;
  const fixed =
    verdictRows(status) +
    entryLines(status, area.width).length +
    usage +
    backupLines(status).length +
    healingLines(status, area.width).length +
    changes +
    1 +
    alertRows +
    (trends ? TREND_ROWS : 0);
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
  const window = windowOf(place, ids, size.table);
  const status = facts.tick?.status;
  if (status === undefined) return { lines: [], window };
  const change = planLine(status, area.width, theme);
  const table = drawTable(
    {
      columns,
      rows: rows.slice(window.top, window.top + window.visible),
      window,
      selected: selectedIndex(place, ids),
      sort: sortShown(place),
      mark: nodeMark,
    },
    area.width,
    theme,
  );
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
    ...eventLines(state, { rows: size.events, width: area.width, theme }),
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
  const rows = wrapText(clean(healingText(status.healing)), width - 2);
  return rows.slice(0, 2).map((row) => [span(` ${row}`, role)]);
}

interface Section {
  readonly rows: number;
  readonly width: number;
  readonly theme: Theme;
}

function alertLines(alerts: readonly AlertView[], state: State, section: Section): readonly Line[] {
  if (section.rows === 0) return [];
  const shown = alerts.slice(0, section.rows - 1);
  const more = alerts.length - shown.length;
  const title: Line = [span(`alerts ${alerts.length}`, 'bold')];
  const note: Line | undefined = more > 0 ? [span(`${more} more`, 'warn')] : undefined;
  let spare = section.rows - 1 - shown.length;
  return [
    rule(section.width, section.theme.glyphs, { title, note }),
    ...shown.flatMap((alert): Line[] => {
      const [message = '', ...rest] = rowsOf(alert, section.width);
      const added = rest.slice(0, spare);
      spare -= added.length;
      if (added.length === 0) return [alertLine(alert, state, section.width)];
      const first = alertLine({ ...alert, message, hints: [] }, state, section.width);
      // The last row takes what is left, so that the frame marks the cut.
      const texts = [...added.slice(0, -1), rest.slice(added.length - 1).join(' ')];
      return [first, ...texts.map((text) => [span(`   ${text}`)])];
    }),
  ];
}

/** Whether an alert says at its end what still works, or what to do. */
function isWrapped({ dc, rack, links }: AlertView): boolean {
  return (dc ?? rack ?? links) !== undefined;
}

/** Returns an alert's rows. Steps get their own row, so that they are not cut off. */
function rowsOf(alert: AlertView, width: number): readonly string[] {
  if (hasSteps(alert)) return [alert.message, clean(stepsText(alert))];
  if (!isWrapped(alert)) return [alert.message];
  return wrapText(clean(alert.message), width - 4 - (alert.node?.length ?? 0));
}

function rowsFor(alerts: readonly AlertView[], width: number): number {
  return alerts.reduce((sum, alert) => sum + rowsOf(alert, width).length, 0);
}

/** Renders an alert, with a suggested command if it fits in full. */
function alertLine(
  { severity, node, message, hints }: AlertView,
  state: State,
  width: number,
): Line {
  const bad = severity === 'bad';
  const hint = hints[0];
  const subject = node === undefined || message.startsWith(node) ? '' : `${clean(node)} `;
  const shown: Line = [span(bad ? ' x ' : ' ! ', severity), span(`${subject}${clean(message)}`)];
  if (hint === undefined) return shown;
  const whole = [...shown, span(`   try: ${pasted(hint, state)}`, 'dim')];
  return lineWidth(whole) <= width ? whole : shown;
}

function eventLines(state: State, section: Section): readonly Line[] {
  if (section.rows === 0) return [];
  const { events } = shownFacts(state);
  const newest = events.slice(-(section.rows - 1)).reverse();
  const lines = newest.map((event) => eventLine(event));
  const none: Line = [span(' no events yet', 'dim')];
  return [
    rule(section.width, section.theme.glyphs, { title: [span('events', 'bold')] }),
    ...(lines.length === 0 ? [none] : lines),
  ];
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
