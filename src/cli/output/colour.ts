import { isSwitchedOn, type Variables } from '../../stdx/variables.js';

/**
 * The semantic style of a piece of text. A word or symbol always conveys the same meaning without
 * colour.
 */
export type Role = 'ok' | 'warn' | 'bad' | 'info' | 'dim' | 'bold';

/** Styles text for its role. */
export type Paint = (role: Role, text: string) => string;

const CODES: Readonly<Record<Role, readonly [open: string, close: string]>> = {
  ok: ['32', '39'],
  warn: ['33', '39'],
  bad: ['1;31', '22;39'],
  info: ['36', '39'],
  dim: ['2', '22'],
  bold: ['1', '22'],
};

/** Returns text unchanged. */
export const plainPaint: Paint = (_role, text) => text;

/** Uses only the 16 colours that every terminal theme defines. */
export const colourPaint: Paint = (role, text) => {
  const [open, close] = CODES[role];
  return text === '' ? '' : `\x1b[${open}m${text}\x1b[${close}m`;
};

export type ColourChoice = 'auto' | 'always' | 'never';

/**
 * Whether to colour a stream. Checks the flag, then the environment, then whether it is a terminal.
 */
export function wantsColour(
  choice: ColourChoice,
  stream: { readonly isTTY?: boolean | undefined },
  env: Variables,
): boolean {
  if (choice !== 'auto') return choice === 'always';
  if (env['NO_COLOR'] || isSwitchedOn(env, 'KV_NO_COLOR')) return false;
  const forced = env['FORCE_COLOR'];
  if (forced !== undefined) return forced !== '0' && forced !== 'false';
  return stream.isTTY === true && env['TERM'] !== 'dumb';
}

/** Whether the stream can display Unicode line-drawing characters. */
export function showsUnicode(
  stream: { readonly isTTY?: boolean | undefined },
  env: Variables,
): boolean {
  const locale = env['LC_ALL'] || env['LC_CTYPE'] || env['LANG'] || '';
  return stream.isTTY === true && env['TERM'] !== 'linux' && /utf-?8/i.test(locale);
}
