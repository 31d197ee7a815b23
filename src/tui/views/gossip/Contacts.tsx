import type { ExchangeView, ProbeView } from '../../../core/views/gossip-views.js';
import { clipText, padText } from '../../../host/text-width.js';
import { formatAge, formatLatency } from '../../../stdx/figures.js';
import { clean, span, type Line } from '../../text/span.js';
import { elapsedMs, shownFacts, type State } from '../../state/state.js';
import { widest } from '../../widgets/columns.js';
import { rule } from '../../widgets/Rule.js';
import { wrapped } from '../../text/wrap.js';
import type { Section } from '../view.js';

/** Lists the viewed node's latest exchanges and probe rounds, newest first. */
export function feedLines(state: State, { rows, width, theme }: Section): readonly Line[] {
  const { glyphs } = theme;
  const head = (title: string): Line => rule(width, glyphs, { title: [span(title, 'bold')] });
  const activity = shownFacts(state).tick?.activity;
  if (activity === undefined) {
    const text = 'Nodes and routers report exchanges and probes from release 0.4.0.';
    return [head('exchanges'), ...wrapped([span(' ')], span(text, 'dim'), width)];
  }
  const { exchanges, probes } = activity;
  const cells = widest([...exchanges, ...probes], ({ peer }) => peer, { min: 2, max: width >> 2 });
  const start = ({ ageMs, peer }: ExchangeView | ProbeView, isInbound = false): Line => [
    span(formatAge(ageMs + elapsedMs(state)).padStart(6), 'dim'),
    isInbound ? span(` ${glyphs.from} `, 'hue2') : span(` ${glyphs.to} `, 'info'),
    span(`${padText(clipText(clean(peer), cells, glyphs.cut), cells)} `),
  ];
  const probeLines = probes
    .slice(0, Math.floor(rows / 3))
    .map((one): Line => [...start(one), ...probeResult(one)]);
  const below = probeLines.length === 0 ? [] : [head('probes'), ...probeLines];
  return [
    head('exchanges'),
    ...exchanges
      .slice(0, rows - 1 - below.length)
      .map((one): Line => [...start(one, one.inbound), ...exchangeResult(one, width - cells)]),
    ...below,
  ];
}

function exchangeResult({ error, received, sent, tookMs }: ExchangeView, width: number): Line {
  const isWide = width >= 48;
  if (error !== '') return [span('failed', 'bad'), span(` ${clean(error)}`, 'dim')];
  const news = `${isWide ? 'newer states: ' : ''}got ${received}, sent ${sent}`;
  const fits = tookMs !== undefined && news.length + 16 <= width;
  return [span(news), span(fits ? ` ${formatLatency(tookMs)}` : '', 'dim')];
}

function probeResult({ alive, helpers }: ProbeView): Line {
  const via = clean(helpers.join(' '));
  if (alive) return [via === '' ? span('replied', 'ok') : span(`only via ${via}`, 'warn')];
  return [span('no reply', 'bad'), span(via === '' ? '' : `, nor via ${via}`)];
}
