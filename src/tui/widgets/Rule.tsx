import { Box } from 'ink';
import type { ReactNode } from 'react';
import { Text, useGlyphs } from './Text.js';

interface RuleProps {
  /** A string is shown in bold. */
  readonly title?: ReactNode;
  readonly note?: ReactNode;
}

/** A horizontal rule, with a title near its start and a note near its end. */
export function Rule({ title, note }: RuleProps): ReactNode {
  return (
    <Box height={1} flexShrink={0}>
      {Boolean(title) && (
        <>
          <Stroke />
          <Box paddingX={1}>
            <Text role={typeof title === 'string' ? 'bold' : undefined}>{title}</Text>
          </Box>
        </>
      )}
      <Stroke grows />
      {Boolean(note) && (
        <>
          <Box paddingX={1} flexShrink={0}>
            <Text>{note}</Text>
          </Box>
          <Stroke />
        </>
      )}
    </Box>
  );
}

function Stroke({ grows = false }: { readonly grows?: boolean }): ReactNode {
  return (
    <Box
      width={2}
      flexGrow={Number(grows)}
      flexShrink={0}
      borderStyle={useGlyphs().border}
      borderDimColor
      borderBottom={false}
      borderLeft={false}
      borderRight={false}
    />
  );
}
