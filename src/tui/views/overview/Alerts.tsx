import { Box } from 'ink';
import type { ReactNode } from 'react';
import { hasSteps, stepsText } from '../../../core/security/security-summary.js';
import type { AlertView } from '../../../core/views/status-views.js';
import { textWidth } from '../../../host/text-width.js';
import { bodyArea } from '../../state/layout.js';
import type { State } from '../../state/state.js';
import { pasted } from '../../text/advice.js';
import { clean } from '../../text/span.js';
import { shareRows, wrap } from '../../text/wrap.js';
import { Field, Stack } from '../../widgets/Boxes.js';
import { Rule } from '../../widgets/Rule.js';
import { Text, useGlyphs } from '../../widgets/Text.js';
import type { StateProps } from '../view.js';

/** The room for the marker. */
const MARGIN = 3;

interface AlertsProps extends StateProps {
  readonly alerts: readonly AlertView[];
  /** The height, with the rule. */
  readonly rows: number;
}

/** As many alerts as fit. Each gets a row, and the first ones get those that are left. */
export function Alerts({ state, alerts, rows: height }: AlertsProps): ReactNode {
  const { cut } = useGlyphs();
  const room = height - 1;
  if (room < 0) return null;
  const shown = alerts.slice(0, room);
  const isRoomy = shown.flatMap((alert) => alertRows(alert, state, true)).length <= room;
  const items = shown.map((alert) => alertRows(alert, state, isRoomy));
  const heights = shareRows(
    items.map(({ length }) => length),
    room,
  );
  const more = alerts.length - shown.length;
  return (
    <>
      <Rule
        title={`alerts ${alerts.length}`}
        note={more > 0 && <Text role="warn">{more} more</Text>}
      />
      {shown.map(({ severity }, at) => (
        <Box key={at} flexShrink={0}>
          <Field width={MARGIN} role={severity}>
            {severity === 'bad' ? ' x' : ' !'}
          </Field>
          <Stack width={bodyArea(state).width - MARGIN}>
            {items[at]!.slice(0, heights[at]).map(({ text, advice }, row, kept) => (
              <Text key={row}>
                {text}
                <Text role="dim">{advice}</Text>
                {row === kept.length - 1 && kept.length < items[at]!.length && cut}
              </Text>
            ))}
          </Stack>
        </Box>
      ))}
    </>
  );
}

/** Returns an alert's message, starting with the node that it is about. */
export function alertText({ node, message }: AlertView): string {
  return node === undefined || message.startsWith(node) ? message : `${node} ${message}`;
}

/** Breaks an alert into rows. Its suggested command is shown in full or not at all. */
export function alertRows(
  alert: AlertView,
  state: State,
  isRoomy: boolean,
): readonly { readonly text: string; readonly advice?: string }[] {
  const width = bodyArea(state).width - MARGIN;
  const rowsOf = (long: string): { text: string }[] =>
    wrap(clean(long), width).map((text) => ({ text }));
  const rows = rowsOf(alertText(alert));
  if (hasSteps(alert))
    return [...(isRoomy ? rows : [{ text: alertText(alert) }]), ...rowsOf(stepsText(alert))];
  const [command] = alert.hints;
  const last = rows.at(-1);
  if (command === undefined || last === undefined) return rows;
  const advice = `try: ${pasted(command, state)}`;
  const beside = `   ${advice}`;
  if (textWidth(last.text + beside) <= width)
    return [...rows.slice(0, -1), { ...last, advice: beside }];
  return isRoomy && textWidth(advice) <= width ? [...rows, { text: '', advice }] : rows;
}
