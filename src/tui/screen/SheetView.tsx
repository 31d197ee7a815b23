import { Box } from 'ink';
import type { ReactNode } from 'react';
import { pageOf } from '../input/sheet.js';
import type { Offer } from '../operations/node-actions.js';
import type { Sheet } from '../state/state.js';
import type { StateProps } from '../views/view.js';
import { Field, Line } from '../widgets/Boxes.js';
import { Text } from '../widgets/Text.js';

/** A menu, a command's output or a value, which covers the view. */
export function SheetView({ state, sheet }: StateProps & { readonly sheet: Sheet }): ReactNode {
  const { shown, below } = pageOf(state, sheet);
  const warns = below.some(({ role }) => role === 'warn' || role === 'bad');
  return (
    <>
      <Line role="bold">{sheet.title}</Line>
      {sheet.step.kind === 'menu' &&
        sheet.step.offers.map((offer) => <MenuItem key={offer.action.name} {...offer} />)}
      {shown.map(({ text, role }, at) => (
        <Line key={at} role={role}>
          {text}
        </Line>
      ))}
      {below.length > 0 && (
        <Line role="warn">
          {below.length} more lines{warns && ', with warnings'}: PgDn
        </Line>
      )}
    </>
  );
}

function MenuItem({ action, obstacle }: Offer): ReactNode {
  const role = obstacle === false ? undefined : 'dim';
  return (
    <Box paddingLeft={1} flexShrink={0}>
      <Field width={3} role="accent">
        {obstacle === false && action.key}
      </Field>
      <Field width={16} role={role}>
        {action.name}
      </Field>
      <Text role={role} wrap="wrap">
        {obstacle === false ? action.effect : `not now: ${obstacle}`}
      </Text>
    </Box>
  );
}
