import { planProgress } from '../../core/rebalance/plan-progress.js';
import { percent } from '../../wording/plan-text.js';
import { refusedWritesText } from '../../wording/verdict.js';
import type { StatusView } from '../../core/views/status-views.js';
import { clipText } from '../../host/text-width.js';
import { formatAge, formatElapsed, formatLatency } from '../../stdx/figures.js';
import { formatClock, formatInterval, formatRate, formatStopwatch } from '../text/format.js';
import { MIN_WIDE_COLUMNS } from '../state/layout.js';
import {
  clean,
  joinFitting,
  lineWidth,
  pad,
  span,
  justify,
  type Line,
  type Span,
} from '../text/span.js';
import { factsAgeMs, isStale, shownFacts, type State } from '../state/state.js';
import type { Theme } from '../terminal/theme.js';
import { healthSpan } from '../views/node-state.js';
import { tabsOf } from '../views/registry.js';
import { rule } from '../widgets/Rule.js';

/** Minimum width for showing both plan progress and latencies. */
const WIDE_COLUMNS = 100;
/** A node switch faster than this shows no banner. */
const BANNER_DELAY_MS = 500;

/**
 * Renders the header: cluster totals, tabs, and a rule that becomes a banner when the connection is
 * lost.
 */
export function headLines(state: State, theme: Theme): readonly Line[] {
  const { columns } = state.size;
  if (!state.header) return [bannerOr(state, theme, () => smallRule(state, theme))];
  return [
    headerLine(state, columns),
    tabsLine(state, columns),
    bannerOr(state, theme, () => rule(columns, theme.glyphs)),
  ];
}

function headerLine(state: State, width: number): Line {
  const end = clockParts(state);
  const room = width - lineWidth(end) - 1;
  const { tick } = shownFacts(state);
  if (tick === undefined) return justify([span(' kv', 'bold')], end, width);
  const { cluster, health, viewedFrom, reads, writes } = tick.status;
  const change = changeSpan(tick.status);
  // On narrow screens, plan progress replaces the latencies. Fixed thresholds keep fields from
  // flickering as the numbers change width.
  const isWide = width >= MIN_WIDE_COLUMNS && (change === undefined || width >= WIDE_COLUMNS);
  const operation = (letter: string, { perSecond, p99Ms }: typeof reads): Line => [
    span(`${letter} `, 'dim'),
    span(formatRate(perSecond)),
    span(isWide ? `/s ${formatLatency(p99Ms)}` : ''),
  ];
  const name: Line = [
    span(clipText(clean(cluster), 20, '~'), 'bold'),
    span(' @', 'dim'),
    span(clipText(clean(viewedFrom), 16, '~'), 'accent'),
  ];
  const parts = [
    name,
    [healthSpan(health)],
    [span(refusedWritesText(tick.status), 'bad')],
    change === undefined ? [] : [change],
    operation('r', reads),
    operation('w', writes),
  ];
  return justify(
    [span(' '), ...joinFitting(parts, room - 1, width >= MIN_WIDE_COLUMNS ? 2 : 1)],
    end,
    width,
  );
}

/** Summarises the running plan or the staged changes. */
function changeSpan({ plan, staged, nodes }: StatusView): Span | undefined {
  if (plan === undefined) {
    return staged.length === 0 ? undefined : span(`${staged.length} staged`, 'warn');
  }
  if (plan.paused) return span('plan paused', 'warn');
  const { share = 0 } = planProgress(
    plan,
    nodes.map(({ report }) => report?.planReport),
  );
  return span(`plan ${percent(share)}`.padEnd('plan 100%'.length), 'info');
}

function clockParts({ now, frozen, intervalMs }: State): Line {
  const badge: Span[] =
    frozen === undefined
      ? []
      : [span(` frozen ${formatStopwatch(now.monoMs - frozen.at.monoMs)} `, 'sel'), span(' ')];
  return [...badge, span(formatClock(now.wallMs)), span(`  ${formatInterval(intervalMs)} `, 'dim')];
}

function tabsLine(state: State, width: number): Line {
  const { view } = state;
  const tabs = tabsOf(state).map((tab) => tabSpan(tab.label, tab.view === view));
  const help = tabSpan('?Help', view === 'help');
  if (lineWidth([...tabs, help]) <= width) return justify(tabs, [help], width);
  // Separate tabs with one space instead of two, then drop the help, then shorten the names.
  const close = (spans: readonly Span[], cells = width): Line =>
    spans.flatMap(({ text, role }) => [
      span(' '),
      span(role === 'sel' ? text : text.trim().slice(0, cells), role),
    ]);
  const needed = view === 'help' ? [...tabs, help] : tabs;
  const fitting = [close([...tabs, help]), close(needed), close(needed, 5)].find(
    (line) => lineWidth(line) <= width,
  );
  return pad(fitting ?? close(needed, 4), width);
}

function tabSpan(label: string, selected: boolean): Span {
  return selected ? span(`[${label}]`, 'sel') : span(` ${label} `, 'dim');
}

/** Shows the essential status in the rule when the header is hidden. */
function smallRule(state: State, theme: Theme): Line {
  const status = shownFacts(state).tick?.status;
  const title: Line =
    status === undefined
      ? [span('kv', 'bold')]
      : [
          span(clean(`${status.cluster} @${status.viewedFrom}`), 'bold'),
          span('  '),
          healthSpan(status.health),
        ];
  return rule(state.size.columns, theme.glyphs, { title, note: clockParts(state) });
}

function bannerOr(state: State, theme: Theme, otherwise: () => Line): Line {
  const text = bannerText(state);
  if (text === undefined) return otherwise();
  return [span(plainPad(` ! ${text}`, state.size.columns, theme), 'alarm')];
}

function plainPad(text: string, width: number, { glyphs }: Theme): string {
  const [only] = pad([span(clipText(text, width, glyphs.cut))], width);
  return (only?.text ?? '').padEnd(width);
}

/** Describes the problem with the tick stream, if any. */
function bannerText(state: State): string | undefined {
  const { link, now, facts } = state;
  const age =
    facts.tick === undefined ? '' : `   data ${formatAge(now.monoMs - facts.receivedMs)} old`;
  if (link.kind === 'lost') {
    const who = link.node === undefined ? 'no node reached for' : `lost ${clean(link.node)}`;
    const next = link.trying === undefined ? '' : `, trying ${clean(link.trying)}`;
    const reason = link.reason === '' ? '' : `   ${clean(link.reason)}`;
    return `${who} ${formatElapsed(now.monoMs - link.sinceMs)}${next}${age}${reason}`;
  }
  const waited = link.kind === 'connecting' ? now.monoMs - link.sinceMs : 0;
  if (link.kind === 'connecting' && facts.tick !== undefined && waited > BANNER_DELAY_MS) {
    return `trying ${clean(link.node ?? 'another node')}${age}`;
  }
  if (!isStale(state)) return undefined;
  const silent = link.kind === 'live' ? ` from ${clean(link.node)}` : '';
  return `no tick${silent} for ${formatAge(factsAgeMs(state))}`;
}
