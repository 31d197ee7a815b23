import { expect, it } from 'vitest';
import { DATA_COMMANDS } from '../../../../src/redis/data/command-table.js';
import { KeyDraft, NEVER, NEW_CONTENT, type Entry } from '../../../../src/redis/data/key-draft.js';
import { isHash, storeString, stringIn } from '../../../../src/redis/data/stored-value.js';
import { SeededRandom } from '../../../../src/sim/seeded-random.js';
import { assert } from '../../../../src/stdx/assert.js';
import { fromHex } from '../../../../src/stdx/bytes.js';
import { plain } from '../../../support/redis/data-stage.js';

const WRONG_TYPE = '-WRONGTYPE Operation against a key holding the wrong kind of value';
const NOT_AN_INTEGER = '-ERR value is not an integer or out of range';
const MARK = 'ff6b767265646973';

function emptyDraft(defaultTtlMs?: number): KeyDraft {
  return new KeyDraft({ nowMs: 1_000_000, defaultTtlMs, entries: new Map() });
}

function run(draft: KeyDraft, line: string): unknown {
  const words = line.split(' ');
  const apply = DATA_COMMANDS.get(words[0]!.toLowerCase())?.apply;
  assert(apply !== undefined, `${line} is a command`);
  return plain(
    draft.run(
      apply,
      words.map((word) => Buffer.from(word, 'latin1')),
    ),
  );
}

const TRANSCRIPTS: Record<string, readonly (readonly [line: string, reply: unknown])[]> = {
  'SET checks its options, then its time, then the key': [
    ['SET a 1 XX', null],
    ['SET a 1 nx GET', null],
    ['SET a 2 NX GET', '1'],
    ['SET a 2 IFEQ 3', null],
    ['SET a 2 IFEQ 1 EX 1 EX 100', 'OK'],
    ['SET a 3 KEEPTTL', 'OK'],
    ['TTL a', 100],
    ['SET a 1 EX 0 NX XX', '-ERR syntax error'],
    ['HSET h f v', 1],
    ['SET h 1 GET EX 0', "-ERR invalid expire time in 'set' command"],
    ['SET h 1 GET', WRONG_TYPE],
    ['GETSET h 1', WRONG_TYPE],
    ['TYPE h', 'hash'],
    ['SET a 1 PXAT 1000000', 'OK'],
    ['EXISTS a', 0],
  ],
  'ranges pad with zeros, and count from either end': [
    ['SETRANGE a 2 cd', 4],
    ['APPEND a e', 5],
    ['GETRANGE a 1 -2', '\0cd'],
    ['GETRANGE a -100 -200', ''],
    ['SETRANGE b 5 ', 0],
    ['SETRANGE a 536870912 x', '-ERR string exceeds maximum allowed size (proto-max-bulk-len)'],
    ['SETRANGE a 500000000 x', expect.stringMatching(/^-ERR KV_VALUE_TOO_LARGE not applied/)],
  ],
  'integers have 64 bits and one spelling': [
    ['INCRBY a 9223372036854775807', 9223372036854775807n],
    ['INCR a', '-ERR increment or decrement would overflow'],
    ['DECRBY a -9223372036854775808', '-ERR decrement would overflow'],
    ['INCRBY b +5', NOT_AN_INTEGER],
    ['MSET b 007 c -0', 'OK'],
    ['INCR b', NOT_AN_INTEGER],
    ['DECR c', NOT_AN_INTEGER],
  ],
  'floats add as decimals, to 17 places': [
    ['INCRBYFLOAT a 1000.1', '1000.1'],
    ['INCRBYFLOAT a -1.0003e3', '-0.2'],
    ['INCRBYFLOAT a 0x1.8p1', '2.8'],
    ['INCRBYFLOAT b -1e-20', '0'],
    ['INCRBYFLOAT b .123456789012345678', '0.12345678901234568'],
    ['INCRBYFLOAT b inf', '-ERR increment would produce NaN or Infinity'],
    ['INCRBYFLOAT b 1e999999999', '-ERR value is not a valid float'],
  ],
  'an expiry moves with its key, and ends at 48 bits': [
    ['SET a 1', 'OK'],
    ['EXPIRE a 10 GT', 0],
    ['EXPIRE a 10 LT', 1],
    ['RENAME a b', 'OK'],
    ['COPY b a', 1],
    ['INCR a', 2],
    ['PEXPIRETIME a', 1_010_000],
    ['PEXPIREAT a 9223372036854775807', 1],
    ['PEXPIRETIME a', 2 ** 48 - 1],
    ['GETEX a PERSIST', '2'],
    ['TTL a', -1],
    ['EXPIRE b -1', 1],
    ['TTL b', -2],
  ],
  'a hash keeps the order of its fields, and goes with the last one': [
    ['HSET h b 1 a 2 b 3', 2],
    ['HINCRBY h b 10', 13],
    ['HSETNX h a 9', 0],
    ['HGETALL h', ['b', '13', 'a', '2']],
    ['HMGET h a x a', ['2', null, '2']],
    ['HSCAN h 0 MATCH a* NOVALUES', ['0', ['a']]],
    ['MGET h', [null]],
    [`HSET h c ${'x'.repeat(1024 * 1024)}`, expect.stringContaining('KV_VALUE_TOO_LARGE')],
    ['HDEL h a a b', 2],
    ['EXISTS h', 0],
  ],
  'an invalid key reads as missing, and a command that writes it changes nothing': [
    ['GET ', null],
    ['SET a 1', 'OK'],
    [`RENAME a ${'k'.repeat(2049)}`, expect.stringMatching(/^-ERR KV_KEY_INVALID not applied/)],
    ['GET a', '1'],
    ['DEL ', 0],
  ],
};

it.each(Object.entries(TRANSCRIPTS))('%s', (_, transcript) => {
  const draft = emptyDraft();
  expect(transcript.map(([line]) => run(draft, line))).toEqual(
    transcript.map(([, reply]) => reply),
  );
});

it.each([
  ['SET k 1', ['APPEND k 1', 'SETRANGE k 0 2', 'DECR k', 'INCRBYFLOAT k 1', 'GETEX k'], 10],
  ['HSET k f 1 g 1', ['HSET k f 2', 'HSETNX k h 1', 'HINCRBY k f 1', 'HDEL k f'], 10],
  ['SET k 1', ['SET k 2', 'GETSET k 2', 'MSET k 2'], -1],
])('after %s and EXPIRE 10, each of %j leaves a TTL of %i', (create, changes, ttl) => {
  for (const change of changes) {
    const draft = emptyDraft();
    for (const line of [create, 'EXPIRE k 10', change]) run(draft, line);
    expect(run(draft, 'TTL k'), change).toBe(ttl);
  }
});

it("gives a new key the namespace's time to live, until PERSIST", () => {
  const draft = emptyDraft(60_000);
  const lines = ['HSET h f v', 'TTL h', 'PERSIST h', 'HSET h g v', 'TTL h'];
  expect(lines.map((line) => run(draft, line))).toEqual([1, 60, 1, 1, -1]);
});

it('stores a hash in the documented bytes, and escapes a string that looks like it', () => {
  const draft = emptyDraft();
  run(draft, 'HSET h f vv');
  const hash = draft.changes.get('h')?.entry?.stored ?? new Uint8Array(0);
  expect(hash.toHex()).toBe(`${MARK}01 00000001 66 00000002 7676`.replaceAll(' ', ''));
  const escaped = storeString(hash);
  expect(escaped.toHex()).toBe(`${MARK}00${hash.toHex()}`);
  expect(stringIn(escaped)).toEqual(hash);
});

it.each(['', '00', '0061', '01', '0100000000', '01000000ff66', '02'])(
  'reads the mark and %j, which no listener writes, as a string',
  (rest) => {
    const stored = fromHex(MARK + rest) ?? new Uint8Array(0);
    expect([isHash(stored), stringIn(stored)]).toEqual([false, stored]);
  },
);

it('gives all that a script writes the origin of the oldest value that it has read', () => {
  const old = { stored: Uint8Array.of(1), expiry: NEVER, originMs: 5 };
  const entries = new Map(['a', 'b'].map((key) => [key, old]));
  const draft = new KeyDraft({ ...emptyDraft().basis, entries }, { isScript: true });
  for (const line of ['SET a new', 'GET b', 'SET c copy']) run(draft, line);
  expect([...draft.changes.values()].map(({ entry }) => entry?.originMs)).toEqual([NEW_CONTENT, 5]);
});

it('agrees with a map on a large hash, and never changes an earlier state of it', () => {
  const random = new SeededRandom(1);
  const model = new Map<string, string>();
  let entries = new Map<string, Entry | undefined>();
  for (let i = 0; i < 2_000; i++) {
    const draft = new KeyDraft({ ...emptyDraft().basis, entries });
    const [field, share] = [`f${random.nextU32() % 600}`, random.nextU32() % 100];
    const value = share < 3 ? 'longer' : `${100 + (i % 900)}`;
    const had = Number(model.has(field));
    const isDelete = share === 3;
    const line = isDelete ? `HDEL h ${field}` : `HSET h ${field} x ${field} ${value}`;
    expect(run(draft, line)).toBe(isDelete ? had : 1 - had);
    // A draft is dropped when its job fails.
    if (share === 4 || draft.changes.size === 0) continue;
    if (isDelete) model.delete(field);
    else model.set(field, value);
    entries = new Map([['h', draft.changes.get('h')?.entry]]);
    expect(run(draft, `HMGET h ${field} f0`)).toEqual(
      [field, 'f0'].map((f) => model.get(f) ?? null),
    );
    if (i % 100 === 0) expect(run(draft, 'HGETALL h')).toEqual([...model].flat());
  }
});
