import { countByWord } from '../../../core/views/node-views.js';
import type { StatusView } from '../../../core/views/status-views.js';
import { centreVerdicts, operationsVerdict, unservedText } from '../../../wording/verdict.js';
import { formatSize } from '../../../stdx/size.js';
import { clean, joinFitting, lineWidth, span, type Line, type Span } from '../../text/span.js';
import type { Theme } from '../../terminal/theme.js';
import { stackedBar } from '../../widgets/Bar.js';
import { stateRole } from '../node-state.js';

/**
 * Renders membership and ring agreement, then replica availability. Several data centres get a
 * third line, with their latency and what works here.
 */
export function verdictLines(status: StatusView, width: number, theme: Theme): readonly Line[] {
  const centres = centreVerdicts(status);
  const verdict = operationsVerdict(status);
  // A problem comes first, so that a narrow screen does not drop it.
  const parts = (verdict.role === 'ok' ? centres : [verdict, ...centres]).map(
    ({ text, role }): Line => [span(clean(text), role === 'ok' ? undefined : role)],
  );
  return [
    [span(' '), ...joinFitting([members(status), ...agreement(status)], width - 2)],
    rangesLine(status, width, theme),
    ...(centres.length === 0 ? [] : [[span(' '), ...joinFitting(parts, width - 2)]]),
  ];
}

/** The number of lines that `verdictLines` renders. */
export function verdictRows(status: StatusView | undefined): number {
  return status === undefined || centreVerdicts(status).length === 0 ? 2 : 3;
}

function members({ nodes }: StatusView): Line {
  const spans: Span[] = [span(`${nodes.length} ${nodes.length === 1 ? 'node' : 'nodes'}: `)];
  for (const [word, count] of countByWord(nodes)) {
    if (spans.length > 1) spans.push(span(', '));
    spans.push(span(`${count} ${word}`, stateRole(word)));
  }
  return spans;
}

function agreement({ ring, voters, opened }: StatusView): readonly Line[] {
  const agreed = ring.agreed === ring.asked;
  const majority = voters.alive * 2 > voters.total;
  const alive: Line = [
    span('voters '),
    span(`${voters.alive} of ${voters.total}`, majority ? undefined : 'bad'),
  ];
  const agreeing: Line = [
    span(`ring ${ring.hash.slice(0, 8)} epoch ${ring.epoch}, `),
    span(`${ring.agreed} of ${ring.asked} agree`, agreed ? undefined : 'warn'),
  ];
  const noData: Line = opened ? [] : [span('no data yet', 'dim')];
  return majority ? [agreeing, noData, alive] : [alive, agreeing, noData];
}

function rangesLine(status: StatusView, width: number, theme: Theme): Line {
  const { total, full, degraded, noQuorum, readOnly } = status.ranges;
  const missing =
    status.effectiveReplication > 3 || verdictRows(status) > 2
      ? 'missing copies'
      : 'missing 1 copy';
  const copies: Line = [span(`rf ${status.replicationFactor}`)];
  const text: Line = [
    span(`ranges ${total}: `),
    span(`${full} full`, full === total ? 'ok' : undefined),
    span(', '),
    span(`${degraded} ${missing}`, degraded > 0 ? 'warn' : 'dim'),
    span(', '),
    span(unservedText(status), noQuorum + readOnly > 0 ? 'bad' : 'dim'),
  ];
  const load: Line = [span(`load ${formatSize(status.loadBytes)}`)];
  const line = [span(' '), ...joinFitting([text, load, copies], width - 2)];
  const room = Math.min(40, width - lineWidth(line) - 5);
  if (room < 8 || total === 0) return line;
  const { glyphs } = theme;
  const parts = [
    { size: full, mark: glyphs.full, role: 'ok' as const },
    { size: degraded, mark: glyphs.empty, role: 'warn' as const },
    { size: noQuorum, mark: glyphs.broken, role: 'bad' as const },
  ];
  return [...line, span('   '), ...stackedBar(parts, room)];
}
