import type { EventView } from '../../core/views/event-views.js';
import { padText } from '../../host/text-width.js';
import { formatClock } from '../text/format.js';
import { clean, span, type Line } from '../text/span.js';
import { rule } from './Rule.js';
import { shareRows, wrapped } from '../text/wrap.js';
import { severityMark } from '../views/node-state.js';
import type { Section } from '../views/view.js';

/** Lists the newest events that fit, under a rule. */
export function eventLines(
  events: readonly EventView[],
  { rows, width, theme }: Section,
  title = 'events',
): Line[] {
  if (rows < 2) return [];
  const items = events.slice(1 - rows).map(({ severity, atMs, node, kind, message }) => {
    const label = [
      span(' '),
      severityMark(severity),
      span(` ${formatClock(atMs)}`, 'dim'),
      span(` ${padText(clean(node), 4)} `),
      span(`${padText(kind, 9)} `, 'dim'),
    ];
    return wrapped(label, span(clean(message), severity === 'info' ? undefined : severity), width);
  });
  return [
    rule(width, theme.glyphs, { title: [span(title, 'bold')] }),
    ...(items.length === 0 ? [[span(' no events yet', 'dim')]] : []),
    ...shareRows(items.reverse(), rows - 1, theme.glyphs.cut),
  ];
}
