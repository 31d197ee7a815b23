import type { Path } from './columns.js';
import { unitSpelt, type TtlUnit } from './ttl-text.js';

/** The unit of a column's numbers. Unless it is sure, the import warns. */
export interface NamedUnit {
  readonly unit: TtlUnit;
  readonly isSure: boolean;
}

const UNCLEAR: NamedUnit = { unit: 's', isSure: false };

/** Names that mean seconds by convention. */
const SECONDS_NAME = /(?:ttl|timetolive|maxage|expires?in)$/;
/** The end of a name that only a unit can follow. */
const BEFORE_UNIT =
  /(?:^|(?:^| )(?:in|p?ttl|live|life(?:time|span)?|retention|expir\w+(?: after)?|valid(?:ity)?(?: for)?|keep(?: for)?|(?:max)?age|duration|timeout|period|left|remaining|min|max|default|total))$/;
/** The rest of a name that starts with its unit, or continues one such as `trial_days`. */
const AFTER_UNIT = /^(?:(?:to|until|till|before|left|remaining|valid)\b|ttl$)/;
/** Words that tie a unit to something else than the column's numbers, as in `ttl_last_30_days`. */
const OTHER_SUBJECT =
  /\d|\b(?:ttl|to|per|of|at|on|for|by|after|before|since|next|last|business|office|peak|week)\b/;
/** Spellings that also stand for a minimum, a country, a time of day or a varying length. */
const DOUBTFUL = /^(?:m|us|ns|day|hour|week|mo|mons?|mths?|months?|y|y(?:ea)?rs?)$/;
/** Beside `ttl_max`, `ttl_min` is no number of minutes. */
const COUNTERPARTS: Readonly<Record<string, string>> = { min: 'max', us: 'eu', day: 'night' };

/**
 * Reads the unit from a name such as `ttl_days`, `hoursLeft` or `TTL (ms)`. A word counts only where
 * a unit stands, so any other name means seconds. `columns` are the table's other names.
 */
export function unitOfColumn(path: Path, columns: readonly string[]): NamedUnit {
  const names = path.filter((name, at) => at === 0 || !/^(?:[NS]|\$\w+|value|amount)$/.test(name));
  const name = names.at(-1) ?? '';
  // Cassandra's `ttl(column)` is in seconds, whatever the column is called.
  const [, argument] = /^(?:system\.)?ttl ?\("?(\w+)"?\)$/i.exec(name) ?? [];
  if (argument !== undefined) {
    const unit = unitSpelt(argument);
    if (columns.includes(argument)) return { unit: 's', isSure: true };
    if (unit === undefined) return { unit: 's', isSure: !wordsOf(argument).some(unitSpelt) };
    if (name.startsWith('ttl(')) return { unit, isSure: false };
  }
  const words = wordsOf(name);
  const word = unitWord(words, /[([]\w+\.?[)\]]$/.test(name));
  const unit = unitSpelt(word ?? '');
  if (word === undefined || unit === undefined)
    return { unit: 's', isSure: !words.some(unitSpelt) && SECONDS_NAME.test(words.join('')) };
  const counterpart = words.with(-1, COUNTERPARTS[word] ?? '').join();
  if (columns.some((column) => wordsOf(column).join() === counterpart)) return UNCLEAR;
  return { unit, isSure: !DOUBTFUL.test(word) };
}

function wordsOf(name: string): readonly string[] {
  return (
    name
      .replace(/(?<=day|hour|minute|week)\(s\)/i, 's')
      .replaceAll(/(?<=[a-z])(?=[A-Z])/g, ' ')
      .toLowerCase()
      .replace(/(milli|micro|nano)[ _-](?=sec)/, '$1')
      .replace(/ttl(?:in)?|(?=milli|minutes|hours)/, '$& ')
      .replace('ttlin ', 'ttl in ')
      .match(/[\p{L}\d]+/gu) ?? []
  );
}

/** Returns the word that gives the unit, if the name leaves no doubt about which it is. */
function unitWord(words: readonly string[], endsInBrackets: boolean): string | undefined {
  const last = words.at(-1) ?? '';
  const before = words.slice(0, -1).join(' ');
  const lastUnit = unitSpelt(last);
  if (lastUnit === 's' || lastUnit === 'ms') return last;
  // A leading `min` is a minimum.
  const [word, second] = words.filter((one, at) => unitSpelt(one) && (at > 0 || one !== 'min'));
  if (word === undefined) return undefined;
  if (lastUnit !== undefined && (endsInBrackets || BEFORE_UNIT.test(before))) return last;
  if (/^(?:millis|pttl)/.test(word)) return word;
  if (second !== undefined || !/..s$/.test(word)) return undefined;
  const at = words.indexOf(word);
  const [head, tail] = [words.slice(0, at).join(' '), words.slice(at + 1).join(' ')];
  if (at > 0 && BEFORE_UNIT.test(head) && !OTHER_SUBJECT.test(tail)) return word;
  return (head === 'ttl' || !OTHER_SUBJECT.test(head)) && (tail === '' || AFTER_UNIT.test(tail))
    ? word
    : undefined;
}
