import type { TextProps } from 'ink';
import { isSwitchedOn } from '../../stdx/variables.js';
import type { Role } from '../text/span.js';

/** The characters that draw the frame; each takes one cell. */
export interface Glyphs {
  /** Sparkline levels, from zero up. None fills its cell, so adjacent rows stay apart. */
  readonly levels: readonly string[];
  readonly rule: string;
  /** The style of Ink's borders. */
  readonly border: 'single' | 'classic';
  /** The corners of a line chart: where a rise starts and ends, then a fall. */
  readonly corners: readonly [string, string, string, string];
  /** Marks time that a chart leaves out. */
  readonly gap: string;
  readonly track: string;
  readonly thumb: string;
  /** Bars: filled, empty, and a threshold in either. */
  readonly full: string;
  readonly empty: string;
  readonly markFull: string;
  readonly markEmpty: string;
  readonly descending: string;
  readonly ascending: string;
  readonly cut: string;
  readonly pointer: string;
  readonly to: string;
  readonly from: string;
  /** Marks a live node or a zero count. */
  readonly dot: string;
  /** Marks an unavailable part of a bar. */
  readonly broken: string;
}

type Style = Pick<TextProps, 'color' | 'bold' | 'dimColor' | 'inverse'>;

export interface Theme {
  readonly glyphs: Glyphs;
  /** Returns the props of Ink's `Text` for a role. */
  style(role: Role | undefined): Style;
}

const UNICODE: Glyphs = {
  levels: ['▁', '▂', '▃', '▄', '▅', '▆'],
  rule: '─',
  border: 'single',
  corners: ['╯', '╭', '╮', '╰'],
  gap: '┊',
  track: '│',
  thumb: '█',
  full: '━',
  empty: '─',
  markFull: '┿',
  markEmpty: '┼',
  descending: '▼',
  ascending: '▲',
  cut: '…',
  pointer: '▲',
  to: '→',
  from: '←',
  dot: '·',
  broken: '╳',
};

const ASCII: Glyphs = {
  levels: ['.', ':', '|', '#'],
  rule: '-',
  border: 'classic',
  corners: ['+', '+', '+', '+'],
  gap: ':',
  track: '|',
  thumb: '#',
  full: '#',
  empty: '.',
  markFull: '+',
  markEmpty: '|',
  descending: 'v',
  ascending: '^',
  cut: '~',
  pointer: '^',
  to: '>',
  from: '<',
  dot: '.',
  broken: 'x',
};

/** Without colour, words and symbols carry the meaning; bold and inverse add emphasis. */
const STYLES: Readonly<Partial<Record<Role, Style>>> = {
  bad: { bold: true },
  accent: { bold: true },
  bold: { bold: true },
  dim: { dimColor: true },
  sel: { inverse: true },
  alarm: { inverse: true },
};

const COLOURS: Readonly<Partial<Record<Role, string>>> = {
  ok: 'green',
  warn: 'yellow',
  bad: 'red',
  alarm: 'red',
  info: 'cyan',
  accent: 'cyan',
};

/** Colours that are distinct on dark and light backgrounds. Red is reserved for errors. */
const DARK_HUES = ['cyan', 'yellow', 'magenta', 'green', 'blue'];
const HUES = [...DARK_HUES, ...DARK_HUES.map((hue) => `${hue}Bright`)];

/** Creates a theme with 16 colours or none, and line drawing or ASCII. */
export function makeTheme(options: { readonly color: boolean; readonly ascii: boolean }): Theme {
  return {
    glyphs: options.ascii ? ASCII : UNICODE,
    style(role) {
      if (role === undefined) return {};
      const isHue = role.startsWith('hue');
      const color = isHue ? HUES[Number(role.slice(3)) % HUES.length] : COLOURS[role];
      return options.color && color !== undefined
        ? { color, ...STYLES[role] }
        : { ...STYLES[role] };
    },
  };
}

/** Ink always marks truncated text with `…`, which an ASCII terminal cannot show. */
export function withCutMarks(output: string, { glyphs }: Theme): string {
  return output.replaceAll(UNICODE.cut, glyphs.cut);
}

type Environment = Readonly<Record<string, string | undefined>>;

/** True when the terminal is not known to show UTF-8 line drawing in single cells. */
export function wantsAscii(env: Environment): boolean {
  if (env['TERM'] === 'linux') return true;
  const locale = env['LC_ALL'] || env['LC_CTYPE'] || env['LANG'] || '';
  return !/utf-?8/i.test(locale);
}

/** True unless the environment disables colour. */
export function wantsColor(env: Environment): boolean {
  if (env['FORCE_COLOR'] !== undefined) return !['0', 'false'].includes(env['FORCE_COLOR']);
  return !env['NO_COLOR'] && !isSwitchedOn(env, 'KV_NO_COLOR');
}
