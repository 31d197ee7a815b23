import { parseDuration } from '../../stdx/duration.js';
import { quoted } from '../../stdx/nearest.js';
import { namesIn, unlessInvalid } from './columns.js';
import { expiryReader } from './expiry-text.js';
import { Doubt, Undecided } from './file-errors.js';
import { livingFor, type Lifetime } from './lifetimes.js';
import type { Fields } from './rows.js';
import { amountIn, durationIn, ttlOfAmount } from './ttl-text.js';

const TYPE = /^(?:string|hash|list|set|zset|sortedset|stream|json|ReJSON-RL)$/i;
/** The fields beside `key` and `type` that tell a dump from other rows with those names. */
const DUMP_FIELDS = ['db', 'ttl', 'pttl', 'expiration', 'expireat', 'event'];
/** HDT3213's rdb names the value after its type. */
const VALUES = ['value', 'hash', 'values', 'members', 'entries'];
/** RIOT writes a time as `ttl`: in milliseconds, or in ISO 8601. */
const UNIX_TIME_MIN_MS = 1e12;
/** The fields that give a row its lifetime. */
export const DUMP_LIFETIMES = ['ttl', 'pttl', 'expiration', 'expireat', 'expiresAt'];
/** The other fields that the tools write. */
export const DUMP_DETAILS = [
  ...DUMP_FIELDS,
  ...VALUES,
  'type',
  'size',
  'time',
  'timestamp',
  'memoryUsage',
];
/** What tools make of bytes that are not UTF-8: U+FFFD, `\xff`, or a Latin-1 character for each. */
const CHANGED_BYTES =
  /[\ufffd\x80-\x9f]|\\u(?:fffd|FFFD|00[89])|\\x[\da-fA-F]{2}|[\xc2\xc3][\xa0-\xbf]|(?<![a-zA-Z])\xff|[\0-\x08][\xa0-\xff]|[\xa0-\xff][\0-\x08]/;

const MOVING_IN = 'see "Moving in from Redis" in docs/coding/redis.md';

const expiryIn = expiryReader({ name: 'expiration', sample: [] });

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

/** Redis numbers its databases, so rows that name theirs only resemble a dump. */
export function namesDatabases(sample: readonly Fields[]): boolean {
  return sample.some((fields) => !/^(?:db)?[\d.]*$/.test(fields.text('db') ?? ''));
}

/** Builds the refusal for a dump that is one object from key to details. Only some have `expireat`. */
export function entriesDumpRefusal(
  file: string,
  [first]: readonly Fields[],
): Undecided | undefined {
  const details = unlessInvalid(
    () => first?.inside('value') ?? first?.inside(first.names[0] ?? ''),
  );
  if (!hasType(details) || details?.names.includes('value') !== true) return undefined;
  const [flag, assumed] = details.names.includes('expireat')
    ? ['--expiry-column value.expireat', { expiryColumn: 'value.expireat' }]
    : ['--ttl-column value.ttl', { ttlColumn: 'value.ttl' }];
  return new Undecided(
    `${file}: this looks like a dump of Redis: import it with --entries --key key --value value.value ${flag}`,
    { entries: true, key: 'key', value: 'value.value', ...assumed },
    'KV_USAGE',
  );
}

/** Returns the name under which a dump's row has a record's field, if it has it. Lifetimes are read apart. */
export function dumpedName(row: Fields, name: string): string | undefined {
  if (name === 'value') return VALUES.find((one) => row.text(one) !== undefined);
  // Any other `encoding` is how Redis held the value, which says nothing of the key.
  if (name === 'encoding' && !/^(?:utf8|hex|base64)$/.test(row.text(name) ?? '')) return undefined;
  return DUMP_LIFETIMES.includes(name) ? undefined : name;
}

/** Reads when a dump's row expires. The fields of a record come first. @throws RowError */
export function dumpedLifetime(fields: Fields): Lifetime {
  try {
    return plainLifetime(fields);
  } catch (error) {
    if (!(error instanceof Doubt)) throw error;
    // A flag that decides the doubt needs the flag that names the field.
    const isTtl = error.assumed.ttlUnit !== undefined;
    const name = (isTtl ? ['pttl', 'ttl'] : DUMP_LIFETIMES.toReversed()).find((one) =>
      fields.text(one),
    );
    throw new Doubt(
      `${error.message}, together with ${isTtl ? '--ttl-column' : '--expiry-column'} ${name}`,
      { ...error.assumed, [isTtl ? 'ttlColumn' : 'expiryColumn']: name },
    );
  }
}

function plainLifetime(fields: Fields): Lifetime {
  const given = (name: string): string | undefined => {
    const text = fields.text(name);
    return !text || amountIn(text) === -1 ? undefined : text;
  };
  const pttl = given('pttl');
  const ttl = given('ttl');
  if (ttl !== undefined && parseDuration(ttl) !== undefined) return livingFor(durationIn(ttl));
  const time = given('expiresAt') ?? given('expiration') ?? given('expireat');
  if (time !== undefined) return { expiresAtMs: expiryIn(time) };
  const text = pttl ?? ttl;
  if (text === undefined) return 'never';
  if (pttl === undefined && (Number(text) >= UNIX_TIME_MIN_MS || text.includes(':')))
    return { expiresAtMs: expiryIn(text) };
  const amount = amountIn(text);
  const unit = pttl === undefined ? 's' : 'ms';
  return livingFor(amount === undefined ? durationIn(text) : ttlOfAmount(amount, unit));
}

/** @throws Doubt if a Redis key or its value shows that the dump's tool has turned bytes into text */
export function checkBytes(row: Fields, isEntries: boolean): void {
  const details = isEntries ? unlessInvalid(() => row.inside('value')) : row;
  if (details === undefined || !hasType(details) || details.text('valueEncoding')) return;
  const key = row.text('key') ?? '';
  const value = details.text(dumpedName(details, 'value') ?? '') ?? '';
  if (CHANGED_BYTES.test(key) || CHANGED_BYTES.test(value))
    throw new Doubt(
      `${quoted(key)} seems to have binary data that the dump's tool turned into text: pass --value-encoding utf8 to store the text; to keep the bytes, ${MOVING_IN}`,
      { valueEncoding: 'utf8' },
    );
}

/** Returns the function that throws a Doubt if an import cannot keep a row's type or database. */
export function redisLossCheck(
  {
    key = '',
    ignoredFields = [],
  }: { readonly key?: string | undefined; readonly ignoredFields?: readonly string[] | undefined },
  isEntries: boolean,
): (fields: Fields) => void {
  let firstDb: string | undefined;
  return (fields) => {
    const details = isEntries ? unlessInvalid(() => fields.inside('value')) : fields;
    const type = details?.text('type')?.toLowerCase() ?? 'string';
    const db = fields.text('db');
    if (type !== 'string' && !ignoredFields.includes('type'))
      throw new Doubt(
        `a ${quoted(type)} would become JSON text: pass --ignore-fields type to accept that; to keep hashes, ${MOVING_IN}`,
        { ignoredFields: ['type'] },
      );
    firstDb ??= db;
    if (db !== undefined && db !== firstDb && !key.includes('{db}'))
      throw new Doubt(
        `equal keys of the databases ${quoted(firstDb ?? '')} and ${quoted(db)} would replace each other: split the file by "db", or pass --ignore-fields db`,
        { ignoredFields: ['db'] },
      );
  };
}
