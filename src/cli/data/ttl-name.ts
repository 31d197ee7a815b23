import type { Path } from './columns.js';
import { unitSpelt, type TtlUnit } from './ttl-text.js';

/** The unit of a column's numbers. Unless the name is a plain convention, the import warns. */
export interface NamedUnit {
  readonly unit: TtlUnit;
  readonly isPlain: boolean;
}

/** The conventional names, without their unit. */
const PLAIN = /^(?:(?:ttl|time to live)(?: in)?|expires in)$/;
/** Spellings that also stand for a month, a country, a time of day or a varying length. */
const DOUBTFUL = /^(?:m|us|ns|day|hour|week|mo|mons?|mths?|months?|y|y(?:ea)?rs?)$/;
/** Phrases in which a unit is not that of the numbers. Add none: an unclear name gets the warning. */
const PHRASES =
  /\b(?:(?:per|(?:minutes to )?next|end of|last \d+) \w+|\w+ (?:pass|plan)|ttl (?:after|peak) hours|business hours ttl|happy hour|plan d)\b/g;
/** The end of a name that only a unit can follow. */
const BEFORE_UNIT =
  /(?:^| )(?:in|p?ttl|live|life(?:time|span)?|retention|expir\w+(?: after)?|valid(?:ity)?(?: for)?|keep(?: for)?|(?:max)?age|duration|timeout|period|left|remaining|min|max|default|total)$/;
/** Beside `ttl_max`, `ttl_min` is no number of minutes. */
const COUNTERPARTS: Readonly<Record<string, string>> = { min: 'max', us: 'eu', day: 'night' };

/**
 * Reads the unit from the last word of a name, as in `cache_min`, or from a plural, as in
 * `hoursLeft`. Any other name means seconds. `columns` are the table's names.
 * Imported data depends on these readings, so they must not change.
 */
export function unitOfColumn(path: Path, columns: readonly string[]): NamedUnit {
  const names = path.filter((name, at) => at === 0 || !/^(?:[NS]|\$\w+|value|amount)$/.test(name));
  const name = names.at(-1) ?? '';
  // Cassandra's `ttl(column)` is in seconds, whatever the column is called.
  const [, argument] = /^(?:system\.)?ttl ?\("?(\w+)"?\)$/i.exec(name) ?? [];
  if (argument !== undefined) {
    const unit = unitSpelt(argument);
    if (columns.includes(argument)) return { unit: 's', isPlain: true };
    if (unit === undefined) return { unit: 's', isPlain: !wordsOf(argument).some(unitSpelt) };
    if (name.startsWith('ttl(')) return { unit, isPlain: false };
  }
  const words = wordsOf(name);
  // A leading `min` is a minimum.
  const units = words.filter((one, at) => unitSpelt(one) && (at > 0 || one !== 'min'));
  const word = units.length > 1 ? wordAmong(units, name) : onlyWord(words);
  const unit = unitSpelt(word);
  if (unit === undefined) return { unit: 's', isPlain: PLAIN.test(words.join(' ')) };
  const counterpart = words.with(-1, COUNTERPARTS[word] ?? '').join();
  if (columns.some((column) => wordsOf(column).join() === counterpart))
    return { unit: 's', isPlain: false };
  const isPlain = words.length === 1 || PLAIN.test(words.slice(0, -1).join(' '));
  return { unit, isPlain: isPlain && !DOUBTFUL.test(word) };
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

/** Returns the one word for a unit if it stands where a unit does, or else an empty word. */
function onlyWord(words: readonly string[]): string {
  const candidates = words
    .join(' ')
    .replaceAll(PHRASES, '-')
    .split(' ')
    .filter((word, at, all) => at === all.length - 1 || /..s$|^millis|^pttl/.test(word));
  return candidates.find(unitSpelt) ?? '';
}

/**
 * Chooses among several words for a unit only if the name leaves no doubt, as `ttl_30_days_in_ms`
 * does. Returns an empty word for a name such as `ttl_seconds_us`.
 */
function wordAmong([first = '']: readonly string[], name: string): string {
  const words = wordsOf(name);
  const last = words.at(-1) ?? '';
  const unit = unitSpelt(last);
  if (unit === 's' || unit === 'ms') return last;
  const isAnnounced =
    /[([]\w+\.?[)\]]$/.test(name) || BEFORE_UNIT.test(words.slice(0, -1).join(' '));
  if (unit !== undefined && isAnnounced) return last;
  return /^(?:millis|pttl)/.test(first) ? first : '';
}
