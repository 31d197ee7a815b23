import type { NodeView } from '../../../core/views/node-views.js';
import { formatLatency } from '../../../stdx/figures.js';
import { formatRate } from '../../text/format.js';
import { trendOf } from '../../state/history.js';
import { clean, span, type Line } from '../../text/span.js';
import { elapsedMs, shownFacts, type State } from '../../state/state.js';
import type { Theme } from '../../terminal/theme.js';
import { spark, type Sample } from '../../widgets/Sparkline.js';
import { wrapped } from '../../text/wrap.js';
import { factLine, type Fact, identityFacts, workFacts } from './node-facts.js';
import { nodeMark } from '../node-state.js';

/** Renders the selected node in the side pane of a wide screen, at most `width` cells per line. */
export function nodePane(
  state: State,
  node: NodeView | undefined,
  { width, theme }: { readonly width: number; readonly theme: Theme },
): readonly Line[] {
  if (node === undefined) return [];
  const elapsed = elapsedMs(state);
  const trend = trendOf(shownFacts(state).history, node.name);
  const row = (label: string, samples: readonly Sample[], last: string): Line => [
    span(` ${label.padEnd(9)}`, 'dim'),
    span(last.padStart(6)),
    span(' '),
    ...spark(samples, width - 18, { levels: theme.glyphs.levels }),
  ];
  const lines = (fact: Fact): readonly Line[] =>
    wrapped(factLine(fact).slice(0, 1), fact.value, width);
  return [
    [span(' '), nodeMark(node), span(` ${clean(node.name)}`, 'bold')],
    [],
    ...identityFacts(node, elapsed).flatMap(lines),
    [],
    ...workFacts(node, elapsed).flatMap(lines),
    [],
    row('reads/s', trend.reads, formatRate(trend.reads.at(-1))),
    row('r p99', trend.readP99, formatLatency(trend.readP99.at(-1))),
    row('writes/s', trend.writes, formatRate(trend.writes.at(-1))),
    row('w p99', trend.writeP99, formatLatency(trend.writeP99.at(-1))),
    [],
    ...wrapped([span(' ')], span(clean(node.reason), 'dim'), width),
  ];
}
