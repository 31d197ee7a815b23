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

/** A piece of text and its role. */
export interface Span {
  readonly text: string;
  readonly role?: Role | undefined;
}

// Control characters, invisible ones that reorder or hide text, the stand-ins of `splitCells`, and a
// mark with no letter to sit on.
const UNSAFE =
  /[\u0000-\u001f\u007f-\u009f\u00ad\u061c\u200b-\u200f\u2028-\u202e\u2060-\u206f\ufeff\u115f\u3164\uffa0\u{f0000}-\u{10ffff}]|^[\p{Mn}\p{Me}]/gu;

/** Sanitises untrusted text by replacing control and invisible characters with `?`. */
export function clean(text: string): string {
  return text.replace(UNSAFE, '?');
}

export function span(text: string, role?: Role): Span {
  return { text, role };
}
