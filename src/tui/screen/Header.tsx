import { Box, Spacer, useIsScreenReaderEnabled } from 'ink';
import type { ReactNode } from 'react';
import { planProgress } from '../../core/rebalance/plan-progress.js';
import type { OperationView } from '../../core/views/node-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import { clipText, padText } from '../../host/text-width.js';
import { formatAge, formatElapsed, formatLatency } from '../../stdx/figures.js';
import { failedShareText } from '../../wording/failure-text.js';
import { percent } from '../../wording/plan-text.js';
import { refusedWritesText } from '../../wording/verdict.js';
import { MIN_WIDE_COLUMNS } from '../state/layout.js';
import { factsAgeMs, isStale, shownFacts, type State } from '../state/state.js';
import { formatClock, formatInterval, formatRate, formatStopwatch } from '../text/format.js';
import { span, type Span } from '../text/span.js';
import { healthSpan } from '../views/node-state.js';
import { tabsOf } from '../views/registry.js';
import type { StateProps } from '../views/view.js';
import { Fitting, Stack } from '../widgets/Boxes.js';
import { Rule } from '../widgets/Rule.js';
import { Text, Word } from '../widgets/Text.js';

/** Minimum width for showing both plan progress and latencies. */
const WIDE_COLUMNS = 100;
/** A node switch faster than this shows no banner. */
const BANNER_DELAY_MS = 500;

/** The cluster's totals, the tabs, and a rule that becomes a banner when the connection is lost. */
export function Header({ state }: StateProps): ReactNode {
  const isSpoken = useIsScreenReaderEnabled();
  const status = shownFacts(state).tick?.status;
  const { columns } = state.size;
  const problem = bannerText(state);
  const banner = problem !== undefined && (
    <Text role="alarm">{padText(` ! ${problem}`, columns)}</Text>
  );
  if (isSpoken) return <SpokenHeader state={state} isLate={problem !== undefined} />;
  if (!state.header) {
    const title = status && (
      <>
        <Name cluster={status.cluster} viewedFrom={status.viewedFrom} />
        {'  '}
        <Word {...verdictSpan(state, status)} />
      </>
    );
    return banner || <Rule title={title ?? 'kv'} note={<Clock state={state} />} />;
  }
  return (
    <Stack>
      <Box paddingRight={1}>
        <Fitting flexGrow={1} flexBasis={0} columnGap={columns >= MIN_WIDE_COLUMNS ? 2 : 1}>
          {status ? <Totals state={state} status={status} /> : <Text role="bold">kv</Text>}
        </Fitting>
        <Clock state={state} />
      </Box>
      <Tabs state={state} />
      {banner || <Rule />}
    </Stack>
  );
}

/** It has no clock and no rates, because a screen reader would repeat it at each change. */
function SpokenHeader({ state, isLate }: StateProps & { readonly isLate: boolean }): ReactNode {
  const status = shownFacts(state).tick?.status;
  return (
    <Stack>
      <Text>This is the {state.view} view. Press a digit for another.</Text>
      {status && (
        <Text>
          Cluster {status.cluster} is {status.health.toLowerCase()}, as {status.viewedFrom} sees it.
        </Text>
      )}
      {isLate && <Text>The connection is lost, so this may be out of date.</Text>}
      {state.frozen && <Text>The display is paused.</Text>}
    </Stack>
  );
}

function Name({ cluster, viewedFrom }: Pick<StatusView, 'cluster' | 'viewedFrom'>): ReactNode {
  return (
    <Text>
      <Text role="bold">{clipText(cluster, 20, '~')}</Text>
      <Text role="dim"> @</Text>
      <Text role="accent">{clipText(viewedFrom, 16, '~')}</Text>
    </Text>
  );
}

/** An old verdict must not pass for the present one. */
function verdictSpan(state: State, { health }: StatusView): Span {
  return isStale(state) ? span('UNKNOWN', 'warn') : healthSpan(health);
}

function Totals({ state, status }: StateProps & { readonly status: StatusView }) {
  const { columns } = state.size;
  const change = changeSpan(status);
  const refused = refusedWritesText(status);
  // On narrow screens, plan progress replaces the latencies. Fixed thresholds keep fields from
  // flickering as the numbers change width.
  const isWide = columns >= (change === undefined ? MIN_WIDE_COLUMNS : WIDE_COLUMNS);
  const operation = (letter: string, { perSecond, p99Ms }: OperationView): ReactNode => (
    <Text>
      <Text role="dim">{letter}</Text> {formatRate(perSecond)}
      {isWide && `/s ${formatLatency(p99Ms)}`}
    </Text>
  );
  return (
    <>
      <Name cluster={status.cluster} viewedFrom={status.viewedFrom} />
      <Word {...verdictSpan(state, status)} />
      {status.failures && <Text role="bad">{failedShareText(status.failures.share)} fail</Text>}
      {refused !== '' && <Text role="bad">{refused}</Text>}
      {change && <Word {...change} />}
      {operation('r', status.reads)}
      {operation('w', status.writes)}
    </>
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

function Clock({ state: { now, frozen, intervalMs } }: StateProps): ReactNode {
  return (
    <Text>
      {frozen && <Text role="sel"> frozen {formatStopwatch(now.monoMs - frozen.at.monoMs)} </Text>}
      {frozen && ' '}
      {formatClock(now.wallMs)}
      <Text role="dim">{`  ${formatInterval(intervalMs)}`}</Text>
    </Text>
  );
}

function Tabs({ state }: StateProps): ReactNode {
  const all = [...tabsOf(state), { view: 'help', label: '?Help' }];
  const needed = state.view === 'help' ? all : all.slice(0, -1);
  const labelled = (tabs: typeof all, shape: (label: string) => string): readonly Span[] =>
    tabs.map(({ view, label }) =>
      view === state.view ? span(`[${label}]`, 'sel') : span(shape(label), 'dim'),
    );
  const fits = (tabs: readonly Span[], gap: number): boolean =>
    tabs.reduce((sum, { text }) => sum + text.length + gap, 0) <= state.size.columns;
  const roomy = labelled(all, (label) => ` ${label} `);
  // Separate tabs with one space instead of two, then drop the help, then shorten the names.
  const cut = (cells: number): readonly Span[] =>
    labelled(needed, (label) => label.slice(0, cells));
  const tight = [labelled(all, String), cut(Infinity), cut(5), cut(4)].find((tabs) =>
    fits(tabs, 1),
  );
  const words = (tabs: readonly Span[]): ReactNode =>
    tabs.map((tab, at) => <Word key={at} {...tab} />);
  if (!fits(roomy, 0))
    return (
      <Fitting columnGap={1} paddingRight={0}>
        {words(tight ?? cut(3))}
      </Fitting>
    );
  return (
    <Box>
      {words(roomy.slice(0, -1))}
      <Spacer />
      {words(roomy.slice(-1))}
    </Box>
  );
}

/** Describes the problem with the tick stream, if any. */
function bannerText(state: State): string | undefined {
  const { link, now, facts } = state;
  const age =
    facts.tick === undefined ? '' : `   data ${formatAge(now.monoMs - facts.receivedMs)} old`;
  if (link.kind === 'lost') {
    const who = link.node === undefined ? 'no node reached for' : `lost ${link.node}`;
    const next = link.trying === undefined ? '' : `, trying ${link.trying}`;
    const reason = link.reason === '' ? '' : `   ${link.reason}`;
    return `${who} ${formatElapsed(now.monoMs - link.sinceMs)}${next}${age}${reason}`;
  }
  const waited = link.kind === 'connecting' ? now.monoMs - link.sinceMs : 0;
  if (link.kind === 'connecting' && facts.tick !== undefined && waited > BANNER_DELAY_MS) {
    return `trying ${link.node ?? 'another node'}${age}`;
  }
  if (!isStale(state)) return undefined;
  const silent = link.kind === 'live' ? ` from ${link.node}` : '';
  return `no tick${silent} for ${formatAge(factsAgeMs(state))}`;
}
