import { memo, type ReactNode } from 'react';
import type { Role, Span } from '../text/span.js';
import { Text, useGlyphs, Word } from './Text.js';

interface BarProps {
  readonly value: number;
  /** The value of a full bar. */
  readonly max: number;
  /** A value to mark on the bar. */
  readonly threshold?: number | undefined;
  readonly role: Role;
  readonly width: number;
}

/** A bar of exactly `width` cells, with its threshold marked whether it is reached or not. */
export const Bar = memo(({ value, max, threshold, role, width }: BarProps): ReactNode => {
  const glyphs = useGlyphs();
  const share = max > 0 ? Math.min(1, Math.max(0, value / max)) : 0;
  // Any non-zero value is visible, and only the maximum fills the last cell.
  const filled = share >= 1 ? width : Math.min(width - 1, Math.ceil(share * width));
  const mark =
    threshold === undefined || !(max > 0)
      ? -1
      : Math.min(width - 1, Math.floor((threshold / max) * width));
  const cells = Array.from({ length: width }, (_, i) => {
    if (i === mark) return i < filled ? glyphs.markFull : glyphs.markEmpty;
    return i < filled ? glyphs.full : glyphs.empty;
  });
  return (
    <Text>
      <Word role={role} text={cells.slice(0, filled).join('')} />
      <Word role="dim" text={cells.slice(filled).join('')} />
    </Text>
  );
});

interface StackedBarProps {
  /** Each part is drawn by repeating its text. */
  readonly parts: readonly (Span & { readonly size: number })[];
  readonly width: number;
}

/** A bar of exactly `width` cells, in which each part that is not empty gets at least one. */
export function StackedBar({ parts, width }: StackedBarProps): ReactNode {
  const present = parts.filter(({ size }) => size > 0).slice(0, width);
  const sum = (count: number): number =>
    present.slice(0, count).reduce((total, { size }) => total + size, 0);
  // Cumulative rounding keeps the total exact.
  const spareUntil = (count: number): number =>
    Math.round((sum(count) / sum(present.length)) * (width - present.length));
  return (
    <Text>
      {present.map(({ text, role }, at) => (
        <Word key={at} role={role} text={text.repeat(1 + spareUntil(at + 1) - spareUntil(at))} />
      ))}
    </Text>
  );
}
