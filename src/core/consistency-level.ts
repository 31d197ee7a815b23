import { nearest, shortened } from '../stdx/nearest.js';
import { KvError } from './errors.js';

/** All consistency levels, in display order. Not every operation supports every level. */
export const CONSISTENCY_LEVELS = [
  'one',
  'two',
  'three',
  'quorum',
  'all',
  'any',
  'local-one',
  'local-quorum',
  'each-quorum',
  'serial',
  'local-serial',
] as const;

type ConsistencyLevel = (typeof CONSISTENCY_LEVELS)[number];

/** A level that is met by counting replica replies. Plain reads and writes support only these. */
export type CountedLevel = Exclude<ConsistencyLevel, 'serial' | 'local-serial'>;

/** The levels that plain reads and writes reject, with the reason. */
const REFUSED: Readonly<Record<Exclude<ConsistencyLevel, CountedLevel>, string>> = {
  serial: 'level serial needs a namespace in serial mode, but this one is lww; use quorum',
  'local-serial':
    'level local-serial needs a namespace in serial mode, but this one is lww; use local-quorum',
};

/** Parses a level for a plain read or write, or returns the error to reply with. */
export function parseLevel(text: string): CountedLevel | KvError {
  if (!isLevel(text)) return unknownLevel(text);
  return isCounted(text) ? text : new KvError('KV_LEVEL_NOT_HERE', REFUSED[text]);
}

/** Parses a level of any mode. @throws KvError KV_LEVEL_UNKNOWN */
export function knownLevel(text: string): string {
  const level = canonicalLevel(text);
  if (isLevel(level)) return level;
  throw unknownLevel(text);
}

/** Turns `LOCAL_QUORUM`, as Cassandra spells it, into `local-quorum`. Other text is unchanged. */
export function canonicalLevel(text: string): string {
  if (text === '' || isLevel(text)) return text;
  const level = shortened(text).toLowerCase().replace('_', '-');
  return isLevel(level) ? level : text;
}

function isCounted(level: ConsistencyLevel): level is CountedLevel {
  return !Object.hasOwn(REFUSED, level);
}

function isLevel(text: string): text is ConsistencyLevel {
  // Widen the type so that `includes` accepts any string.
  return (CONSISTENCY_LEVELS as readonly string[]).includes(text);
}

/** Builds the error for a text that is no level. */
export function unknownLevel(text: string): KvError {
  const suggestion = nearest(text, CONSISTENCY_LEVELS);
  const advice = suggestion === undefined ? '' : ` (did you mean ${suggestion}?)`;
  return new KvError(
    'KV_LEVEL_UNKNOWN',
    `unknown consistency level ${JSON.stringify(shortened(text))}${advice}; the levels are ${CONSISTENCY_LEVELS.join(' ')}`,
  );
}
