import { Box } from 'ink';
import type { ReactNode } from 'react';
import type { ExchangeView, ProbeView } from '../../../core/views/gossip-views.js';
import { formatAge, formatLatency } from '../../../stdx/figures.js';
import { elapsedMs } from '../../state/state.js';
import { Field, Stack } from '../../widgets/Boxes.js';
import { widest } from '../../widgets/columns.js';
import { Rule } from '../../widgets/Rule.js';
import { Text, useGlyphs } from '../../widgets/Text.js';
import type { ViewProps } from '../view.js';

interface ContactsProps extends ViewProps {
  /** The probe rounds of the peer that the view follows. */
  readonly probes: readonly ProbeView[];
  readonly rows: number;
  readonly width: number;
}

/** Lists the viewed node's latest exchanges and probe rounds, newest first. */
export function Contacts({
  state,
  tick: { activity },
  probes,
  rows,
  width,
}: ContactsProps): ReactNode {
  const glyphs = useGlyphs();
  const exchanges = activity?.exchanges ?? [];
  const names = widest([...exchanges, ...probes], ({ peer }) => peer, { min: 2, max: width >> 2 });
  const rounds = probes.slice(0, Math.floor(rows / 2));
  const more = probes.length - rounds.length;
  const contact = (one: ExchangeView | ProbeView, at: number): ReactNode => {
    const isInbound = 'inbound' in one && one.inbound;
    return (
      <Box key={at} columnGap={1}>
        <Field width={6} align="right" role="dim">
          {formatAge(one.ageMs + elapsedMs(state))}
        </Field>
        <Field width={1} role={isInbound ? 'hue2' : 'info'}>
          {isInbound ? glyphs.from : glyphs.to}
        </Field>
        <Field width={names}>{one.peer}</Field>
        {'alive' in one ? (
          <ProbeResult {...one} />
        ) : (
          <ExchangeResult {...one} width={width - names} />
        )}
      </Box>
    );
  };
  return (
    <Stack width={width}>
      <Rule title="exchanges" />
      {exchanges.slice(0, rows - 1 - (rounds.length === 0 ? 0 : 1 + rounds.length)).map(contact)}
      {rounds.length > 0 && <Rule title="probe rounds" note={more > 0 && `${more} more`} />}
      {rounds.map(contact)}
    </Stack>
  );
}

function ExchangeResult(props: ExchangeView & { readonly width: number }): ReactNode {
  const { error, received, sent, tookMs, width } = props;
  if (error !== '')
    return (
      <Text>
        <Text role="bad">failed</Text> <Text role="dim">{error}</Text>
      </Text>
    );
  const news = `${width >= 48 ? 'newer states: ' : ''}got ${received}, sent ${sent}`;
  const fits = tookMs !== undefined && news.length + 16 <= width;
  return (
    <Text>
      {news}
      {fits && <Text role="dim"> {formatLatency(tookMs)}</Text>}
    </Text>
  );
}

function ProbeResult({ alive, helpers }: ProbeView): ReactNode {
  const via = helpers.join(' ');
  if (alive)
    return via === '' ? <Text role="ok">replied</Text> : <Text role="warn">only via {via}</Text>;
  return (
    <Text>
      <Text role="bad">no reply</Text>
      {via !== '' && `, nor via ${via}`}
    </Text>
  );
}
