import { quoted } from '../../stdx/nearest.js';
import { Doubt, RowError, type Assumed } from './file-errors.js';

export type DecimalMark = 'point' | 'comma';
type DateOrder = 'dmy' | 'mdy';

/** The columns of a table to convert. All others stay text. */
export interface TypeOptions {
  readonly numbers?: readonly string[] | undefined;
  readonly dates?: readonly string[] | undefined;
  readonly decimal?: DecimalMark | undefined;
  readonly dateOrder?: DateOrder | undefined;
}

/** A type that has two spellings, so that some values can be read in two ways. */
interface CellType<Style> {
  readonly noun: string;
  readonly flag: string;
  readonly assumed: Assumed;
  readonly styles: readonly Style[];
  /** Returns the standard spelling, or undefined if the text is not valid in this style. */
  read(text: string, style: Style): string | undefined;
}

const NUMBERS = {
  point: /^([+-]?)(\d*|[1-9]\d{0,2}([,\p{Zs}'’])\d{3}(?:\3\d{3})*)(?:\.(\d+))?(e[+-]?\d+)?$/iu,
  comma: /^([+-]?)(\d*|[1-9]\d{0,2}([.\p{Zs}'’])\d{3}(?:\3\d{3})*)(?:,(\d+))?(e[+-]?\d+)?$/iu,
};
/** Bounds the memory that the patterns need. */
const NUMBER_CHARACTERS_MAX = 65_536;

/** Respells a number as JSON. It never becomes a float, so every digit is kept. */
export const NUMBER: CellType<DecimalMark> = {
  noun: 'a number',
  flag: '--decimal',
  assumed: { decimal: 'point' },
  styles: ['point', 'comma'],
  read(text, mark) {
    if (text.length > NUMBER_CHARACTERS_MAX) return undefined;
    const [, sign, whole = '', , fraction, exponent = ''] =
      NUMBERS[mark].exec(
        text.replace('−', '-').replaceAll(/[＋-９]/g, (wide) => wide.normalize('NFKC')),
      ) ?? [];
    if (whole === '' && fraction === undefined) return undefined;
    const digits = whole.replaceAll(/\D/g, '').replace(/^0+/, '') || '0';
    return `${sign === '-' ? '-' : ''}${digits}${fraction === undefined ? '' : `.${fraction}`}${exponent}`;
  },
};

const MONTHS =
  'january february march april may june july august september october november december'.split(
    ' ',
  );

/** Returns undefined if `Temporal` refuses a date, a time or a zone. */
export function unlessImpossible<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

/** Respells a date as `2026-01-31`. */
export const DATE: CellType<DateOrder> = {
  noun: 'a date with a four-digit year and no time',
  flag: '--date-order',
  assumed: { dateOrder: 'dmy' },
  styles: ['dmy', 'mdy'],
  read(text, order) {
    const [a = '', b = '', c = '', more] = text.toLowerCase().split(/[-/.,\s]+/, 4);
    const named = (word: string): number =>
      word.length < 3 ? 0 : MONTHS.findIndex((name) => name.startsWith(word)) + 1;
    const isMonthFirst = named(a) > 0 || (order === 'mdy' && named(b) === 0);
    const [year, month, day] = /^\d{4}$/.test(a) ? [a, b, c] : isMonthFirst ? [c, a, b] : [c, b, a];
    const iso = `${year}-${String(named(month) || month).padStart(2, '0')}-${day.padStart(2, '0')}`;
    if (more !== undefined || !/^\d{4}-(?:0\d|1[0-2])-\d\d$/.test(iso)) return undefined;
    return unlessImpossible(() => Temporal.PlainDate.from(iso)) && iso;
  },
};

/** Returns the style that some cells need, unless others need another. */
export function provenStyle<Style>(
  type: CellType<Style>,
  sample: readonly string[],
): Style | undefined {
  const proven = new Set(
    sample.flatMap((cell) => {
      const valid = type.styles.filter((style) => type.read(cell.trim(), style) !== undefined);
      return valid.length === 1 ? valid : [];
    }),
  );
  return proven.size === 1 ? [...proven][0] : undefined;
}

/**
 * Returns a function that converts a column's cells, or throws RowError. Unless a style is given, it
 * uses the one that the sample proves. Without proof, it rejects a cell that has two readings.
 */
export function converter<Style extends string>(
  type: CellType<Style>,
  { name, sample }: { readonly name: string; readonly sample: readonly string[] },
  given: Style | undefined,
): (cell: string) => string {
  const known = given ?? provenStyle(type, sample);
  const styles = known === undefined ? type.styles : [known];
  return (cell) => {
    const text = cell.trim();
    if (text === '') return '';
    const [first, second = first] = styles.flatMap((style) => type.read(text, style) ?? []);
    if (first !== undefined && first === second) return first;
    const subject = `${quoted(text)} in column ${quoted(name)}`;
    if (first !== undefined)
      throw new Doubt(
        `${subject} is ambiguous: pass ${type.flag} ${type.styles.join(' or ')}`,
        type.assumed,
      );
    const other = type.styles.find((style) => type.read(text, style) !== undefined);
    throw new RowError(
      other === undefined
        ? `${subject} is not ${type.noun}`
        : `${subject} is spelt unlike the other rows: it needs ${type.flag} ${other}`,
    );
  };
}

/** Returns a note if a column holds numbers or dates that programs will not parse as they are. */
export function spellingNote(name: string, sample: readonly string[]): string | undefined {
  const cells = sample.map((cell) => cell.trim()).filter((cell) => cell !== '');
  const example = <Style>(type: CellType<Style>, standard: RegExp): string | undefined =>
    cells.every((cell) => type.styles.some((style) => type.read(cell, style) !== undefined))
      ? cells.find((cell) => !standard.test(cell))
      : undefined;
  const number = example(NUMBER, /^[\d.e+-]+$/i);
  const found = number ?? example(DATE, /^\d{4}-\d\d-\d\d$/);
  if (found === undefined) return undefined;
  const kind = number === undefined ? 'date' : 'number';
  return `${quoted(name)} has ${kind}s like ${quoted(found)}, kept as text; --${kind} converts them`;
}
