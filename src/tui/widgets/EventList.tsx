import { Box } from 'ink';
import { memo, type ReactNode } from 'react';
import type { EventView } from '../../core/views/event-views.js';
import { formatClock } from '../text/format.js';
import { clean } from '../text/span.js';
import { shareRows, wrap } from '../text/wrap.js';
import { severityMark } from '../views/node-state.js';
import { Field, Line, Paragraph, Stack } from './Boxes.js';
import { widest } from './columns.js';
import { Rule } from './Rule.js';

/** The width of the marker, the time, the kind and the gaps. */
const LABEL_CELLS = 23;

interface EventListProps {
  /** Oldest first. */
  readonly events: readonly EventView[];
  readonly title?: string;
  readonly rows: number;
  readonly width: number;
}

/** The newest events that fit, under a rule. */
export const EventList = memo((props: EventListProps): ReactNode => {
  const { events, title = 'events', rows, width } = props;
  if (rows < 2) return null;
  const newest = events.slice(1 - rows).reverse();
  const names = widest(newest, ({ node }) => node, { min: 4, max: 16 });
  const room = Math.max(1, width - LABEL_CELLS - names);
  const needs = newest.map(({ message }) => wrap(clean(message), room).length);
  const heights = shareRows(needs, rows - 1);
  return (
    <Stack>
      <Rule title={title} />
      {newest.length === 0 && <Line role="dim">no events yet</Line>}
      {newest.map(({ severity, atMs, node, kind, message }, at) => (
        <Box key={at} paddingLeft={1} columnGap={1} flexShrink={0}>
          <Field width={1} role={severityMark(severity).role}>
            {severityMark(severity).text}
          </Field>
          <Field width={8} role="dim">
            {formatClock(atMs)}
          </Field>
          <Field width={names}>{node}</Field>
          <Field width={9} role="dim">
            {kind}
          </Field>
          <Paragraph
            text={message}
            role={severity === 'info' ? undefined : severity}
            width={room}
            maxRows={heights[at]!}
          />
        </Box>
      ))}
    </Stack>
  );
});
