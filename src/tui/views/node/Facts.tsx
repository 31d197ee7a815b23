import { Box } from 'ink';
import type { ComponentProps, ReactNode } from 'react';
import { Field, Stack } from '../../widgets/Boxes.js';
import { Text, type TextProps } from '../../widgets/Text.js';
import type { Fact } from './node-facts.js';

type FactsProps = ComponentProps<typeof Stack> &
  Pick<TextProps, 'wrap'> & { readonly facts: readonly Fact[] };

/** A column of values with aligned labels. */
export function Facts({ facts, wrap, ...box }: FactsProps): ReactNode {
  return (
    <Stack paddingLeft={1} {...box}>
      {facts.map(({ label, value }, at) => (
        <Box key={at} flexShrink={0}>
          <Field width={9} role="dim">
            {label}
          </Field>
          <Text role={value.role} wrap={wrap}>
            {value.text}
          </Text>
        </Box>
      ))}
    </Stack>
  );
}
