import { Box } from 'ink';
import type { ComponentProps, ReactNode } from 'react';
import { clean, type Role } from '../text/span.js';
import { wrap } from '../text/wrap.js';
import { Text, useGlyphs, type TextProps } from './Text.js';

type Props = ComponentProps<typeof Box>;

/** A column whose rows keep their height. */
export function Stack(props: Props): ReactNode {
  return <Box flexDirection="column" flexShrink={0} {...props} />;
}

/** A column that hides the rows that do not fit. Without a height, it takes what is left. */
export function Clip({ children, ...props }: Props): ReactNode {
  return (
    <Box flexDirection="column" overflowY="hidden" {...props}>
      <Stack>{children}</Stack>
    </Box>
  );
}

/** One row of items, which hides those that do not fit. Put the most important first. */
export function Fitting(props: Props): ReactNode {
  return (
    <Box flexWrap="wrap" height={1} overflowY="hidden" columnGap={3} paddingX={1} {...props} />
  );
}

/** One row of text, indented as the rest of a view is. */
export function Line(props: TextProps): ReactNode {
  return (
    <Box paddingLeft={1} minHeight={1} flexShrink={0}>
      <Text {...props} />
    </Box>
  );
}

interface FieldProps extends TextProps {
  readonly width: number;
  readonly align?: 'left' | 'right';
}

/** Text in a box of a fixed width. */
export function Field({ width, align, ...text }: FieldProps): ReactNode {
  return (
    <Box
      width={width}
      flexShrink={0}
      justifyContent={align === 'right' ? 'flex-end' : 'flex-start'}
    >
      <Text {...text} />
    </Box>
  );
}

interface ParagraphProps {
  readonly text: string;
  readonly role?: Role | undefined;
  readonly width: number;
  readonly maxRows: number;
}

/** Wrapped text that marks where it was cut. */
export function Paragraph({ text, role, width, maxRows }: ParagraphProps): ReactNode {
  const { cut } = useGlyphs();
  const rows = wrap(clean(text), width);
  return (
    <Stack width={width}>
      {rows.slice(0, maxRows).map((row, at) => (
        <Text key={at} role={role}>
          {at === maxRows - 1 && rows.length > maxRows ? row + cut : row}
        </Text>
      ))}
    </Stack>
  );
}

/** Says why a view has no rows. */
export function Empty({ role = 'dim', children }: TextProps): ReactNode {
  return (
    <Stack marginTop={1}>
      <Line role={role} wrap="wrap">
        {children}
      </Line>
    </Stack>
  );
}
