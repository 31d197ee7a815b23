import { clipText, textWidth } from '../../host/text-width.js';

/** The semantic role of text, which the theme maps to a style. */
export type Role =
  | 'ok'
  | 'warn'
  | 'bad'
  | 'info'
  | 'dim'
  | 'accent'
  | 'bold'
  /** Selected text, in inverse video. */
  | 'sel'
  /** An urgent problem, in inverse video with the `bad` colour. */
  | 'alarm'
  | `hue${number}`;

export interface Span {
  readonly text: string;
  readonly role?: Role | undefined;
}

/** One row of the screen, without a line break. */
export type Line = readonly Span[];

// Control characters, and invisible characters that reorder or hide text.
const UNSAFE =
  /[\u0000-\u001f\u007f-\u009f\u00ad\u061c\u200b-\u200f\u2028-\u202e\u2060-\u206f\ufeff]/g;

/** Sanitises untrusted text by replacing control and invisible characters with `?`. */
export function clean(text: string): string {
  return text.replace(UNSAFE, '?');
}

export function span(text: string, role?: Role): Span {
  return { text, role };
}

export function lineWidth(line: Line): number {
  let width = 0;
  for (const { text } of line) width += textWidth(text);
  return width;
}

/** Truncates a line to `width` cells. */
export function clip(line: Line, width: number, cut = ''): Line {
  if (lineWidth(line) <= width) return line;
  const spans: Span[] = [];
  const room = Math.max(0, width - textWidth(cut));
  let used = 0;
  for (const { text, role } of line) {
    const kept = clipText(text, room - used, '');
    used += textWidth(kept);
    if (kept === text) spans.push(span(text, role));
    else return [...spans, span(kept + clipText(cut, width - used, ''), role)];
  }
  return spans;
}

/** Truncates or pads a line to exactly `width` cells. */
export function pad(line: Line, width: number, align: 'left' | 'right' = 'left'): Line {
  const clipped = clip(line, width);
  const missing = width - lineWidth(clipped);
  if (missing <= 0) return clipped;
  const blank = span(' '.repeat(missing));
  return align === 'left' ? [...clipped, blank] : [blank, ...clipped];
}

/**
 * Places `left` and `right` at opposite ends of exactly `width` cells. `right` is truncated first.
 */
export function justify(left: Line, right: Line, width: number): Line {
  const room = width - lineWidth(left);
  if (room <= lineWidth(right))
    return pad(room > 0 ? [...left, ...clip(right, room)] : left, width);
  return [...left, ...pad(right, room, 'right')];
}

/**
 * Joins parts in order, `gap` cells apart. Skips a part that does not fit, but still tries later
 * ones.
 */
export function joinFitting(parts: readonly Line[], width: number, gap = 3): Line {
  const spans: Span[] = [];
  let used = 0;
  for (const part of parts) {
    const cells = lineWidth(part);
    const before = used === 0 ? 0 : gap;
    if (cells === 0 || used + before + cells > width) continue;
    if (before > 0) spans.push(span(' '.repeat(before)));
    spans.push(...part);
    used += before + cells;
  }
  return spans;
}

/** Gives every span the same role, for selected or stale rows. */
export function recolour(line: Line, role: Role): Line {
  return line.map(({ text }) => span(text, role));
}

/** Plain text of the line. */
export function plain(line: Line): string {
  return line.map(({ text }) => text).join('');
}
