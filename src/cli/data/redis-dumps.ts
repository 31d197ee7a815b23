import { quoted } from '../../stdx/nearest.js';
import { namesIn, unlessInvalid } from './columns.js';
import type { Input } from './input.js';
import { expiryIn, ttlIn, type Lifetime } from './lifetimes.js';
import { checkedKey, decodeBytes, requiredText, type KeyRecord } from './records.js';
import type { Fields } from './rows.js';

const TYPE = /^(?:string|hash|list|set|zset|sortedset|stream|json|ReJSON-RL)$/i;
/** The fields beside `key` and `type` that tell a dump from other rows with those names. */
export const DUMP_FIELDS = ['db', 'ttl', 'pttl', 'expiration', 'expireat', 'event'];
/** HDT3213's rdb names the value after its type. */
const VALUES = ['value', 'hash', 'values', 'members', 'entries'];
/** RIOT writes a time as `ttl`: in milliseconds, or in ISO 8601. */
const UNIX_TIME_MIN_MS = 1e12;

const hasType = (fields: Fields | undefined): boolean => TYPE.test(fields?.text('type') ?? '');

/** Whether the rows are Redis keys, as redis-dump, RIOT and HDT3213's rdb write them. */
export function isRedisDump(sample: readonly Fields[]): boolean {
  const names = namesIn(sample);
  const isRecord = (fields: Fields): boolean =>
    /^(?:hex|base64)$/.test(fields.text('encoding') ?? '') ||
    ['valueEncoding', 'expiresAt'].some((name) => fields.text(name) !== undefined);
  return (
    names.includes('key') &&
    DUMP_FIELDS.some((name) => names.includes(name)) &&
    2 * sample.filter(hasType).length > sample.length &&
    !sample.some(isRecord)
  );
}

/** Names the flags for a dump that is one object from key to details. Only some have `expireat`. */
export function entriesDumpAdvice([first]: readonly Fields[]): string | undefined {
  const details = unlessInvalid(
    () => first?.inside('value') ?? first?.inside(first.names[0] ?? ''),
  );
  if (!hasType(details) || details?.names.includes('value') !== true) return undefined;
  const flag = details.names.includes('expireat')
    ? 'expiry-column value.expireat'
    : 'ttl-column value.ttl';
  return `this looks like a dump of Redis: import it with --entries --key key --value value.value --${flag}`;
}

/** Reads a key of a dump with its expiry. @throws RowError */
export function redisRecord(fields: Fields): KeyRecord {
  const name = VALUES.find((one) => fields.text(one) !== undefined) ?? 'value';
  const value = decodeBytes('value', requiredText(fields, name));
  // A dump's `encoding` is how Redis held the value, which says nothing of the key.
  const key = checkedKey(decodeBytes('key', requiredText(fields, 'key')));
  return { key, values: [{ value, ...lifetimeOf(fields) }] };
}

function lifetimeOf(fields: Fields): Lifetime {
  const given = (name: string): string | undefined => {
    const text = fields.text(name);
    return text === '' || Number(text) === -1 ? undefined : text;
  };
  const [time, pttl, ttl] = [given('expiration') ?? given('expireat'), given('pttl'), given('ttl')];
  if (time !== undefined) return expiryIn(time);
  if (pttl !== undefined) return ttlIn(pttl, 'ms');
  if (ttl === undefined) return undefined;
  return Number(ttl) >= UNIX_TIME_MIN_MS || ttl.includes(':') ? expiryIn(ttl) : ttlIn(ttl, 's');
}

/** Returns the function that warns of what an import cannot keep of a dump's row. */
export function redisLossCheck(
  input: Input,
  key: string,
  isEntries: boolean,
): (fields: Fields, line?: number) => void {
  let firstDb: string | undefined;
  return (fields, line) => {
    const details = isEntries ? unlessInvalid(() => fields.inside('value')) : fields;
    const [type = 'string', db] = [details?.text('type')?.toLowerCase(), fields.text('db')];
    if (type !== 'string')
      input.warn(
        'type',
        `Redis values that are not strings, such as a ${quoted(type)}, are stored as JSON text, which Redis clients read only with GET; to keep hashes, see "Moving in from Redis" in docs/redis.md`,
        line,
      );
    firstDb ??= db;
    if (db !== undefined && db !== firstDb && !key.includes('{db}'))
      input.warn(
        'db',
        `the Redis databases ${quoted(firstDb ?? '')} and ${quoted(db)} go into one namespace, where equal keys replace each other; split the file by "db" to keep them apart`,
        line,
      );
  };
}
