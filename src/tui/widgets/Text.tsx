import { Text as InkText, type TextProps as InkTextProps } from 'ink';
import { createContext, memo, useContext, type ReactNode } from 'react';
import { splitCells } from '../../host/text-width.js';
import { makeTheme, type Glyphs } from '../terminal/theme.js';
import { clean, type Role, type Span } from '../text/span.js';

export const ThemeContext = createContext(makeTheme({ color: false, ascii: true }));

/** Gives all text inside one role, as for a selected row or stale data. */
export const Tint = createContext<Role | undefined>(undefined);

export function useGlyphs(): Glyphs {
  return useContext(ThemeContext).glyphs;
}

export interface TextProps {
  readonly role?: Role | undefined;
  /** Text is truncated by default. */
  readonly wrap?: InkTextProps['wrap'];
  readonly children: ReactNode;
}

/**
 * Ink's `Text` in the style of a role. Use it for all text: Ink lets some escape sequences through,
 * and this replaces them. Ink also takes a syllable for one cell, so this splits it until it is written.
 */
export function Text({ role, wrap = 'truncate', children }: TextProps): ReactNode {
  const style = useContext(ThemeContext).style(useContext(Tint) ?? role);
  return (
    <InkText wrap={wrap} {...style}>
      {inert(children)}
    </InkText>
  );
}

function inert(children: ReactNode): ReactNode {
  if (typeof children === 'string') return splitCells(clean(children));
  return Array.isArray(children) ? children.map(inert) : children;
}

/** The `Text` for a span. */
export const Word = memo(({ text, role }: Span): ReactNode => {
  return <Text role={role}>{text}</Text>;
});

/** Keeps a chart's colours in a selected row, where it would read upside down. */
export function Upright({ children }: Pick<TextProps, 'children'>): ReactNode {
  const tint = useContext(Tint);
  return <Tint value={tint === 'sel' ? undefined : tint}>{children}</Tint>;
}

/** One row of a chart. */
export function ChartRow({ cells }: { readonly cells: readonly Span[] }): ReactNode {
  const runs: { text: string; role: Role | undefined }[] = [];
  for (const { text, role } of cells) {
    const last = runs.at(-1);
    if (last !== undefined && (last.role === role || text === ' ')) last.text += text;
    else runs.push({ text, role });
  }
  return (
    <Upright>
      <Text>
        {runs.map((run, at) => (
          <Word key={at} {...run} />
        ))}
      </Text>
    </Upright>
  );
}
