import { Prng } from '../../src/stdx/prng.js';

export type Command = readonly string[];

/**
 * The commands on keys. A lower-case word stands for a random argument, `[...]` is optional, and
 * `a|b` is a choice. Only `counter` holds large numbers, where Valkey's binary floats round.
 */
const SHAPES = `
GET key; GET counter; GETDEL key; GETSET key value; SETNX key value; STRLEN key; APPEND key value
SET key value; SET counter large; SET key value [NX|XX|IFEQ,value] [GET] [expiry|KEEPTTL]
SET key value [expiry|KEEPTTL] [GET|NX] [XX|expiry]; SETEX key seconds value; PSETEX key ms value
GETEX key [expiry|PERSIST] ; GETEX key expiry PERSIST; DELIFEQ key value
GETRANGE key offset offset; SUBSTR key offset offset; SETRANGE key offset value
MGET key key key; MSET key value [key,value] [key,value]; MSETNX key value [key,value]
INCR key|counter; DECR key|counter; INCRBY key small; DECRBY key small; INCRBY|DECRBY counter large
INCRBYFLOAT key float
DEL|UNLINK key [key] [key]; EXISTS|TOUCH key [key] [key]; TYPE key
RENAME|RENAMENX key key; COPY key key [REPLACE]
EXPIRE key seconds [when] [when]; PEXPIRE key ms [when]; EXPIREAT key secondsAt [when]
PEXPIREAT key msAt [when]; PERSIST key; TTL|PTTL|EXPIRETIME|PEXPIRETIME key
HSET|HMSET key field value [field,value] [field,value]; HSETNX key field value; HGET key field
HMGET key field field; HGETALL|HKEYS|HVALS|HLEN key; HDEL key field [field]
HEXISTS|HSTRLEN key field; HINCRBY key field small; HINCRBYFLOAT key field float
HSCAN key 0 [MATCH,pattern] [COUNT,small] [NOVALUES]
EVAL|EVAL_RO script 2 key key value; PING [value]; ECHO value
MGET any any any; MSET any value any value; DEL|UNLINK any any; EXISTS|TOUCH any any any`;

/** Commands that a transaction refuses. */
const OUTSIDE_SHAPES = `
KEYS pattern; DBSIZE; WATCH key [key]; WATCH key; UNWATCH; EXEC|DISCARD; NOSUCH counter small
EVALSHA|EVALSHA_RO sha 0; SCRIPT LOAD script; SCRIPT EXISTS sha; CLIENT GETNAME|SETNAME,small`;

const SCRIPTS = [
  "return redis.call('get', KEYS[1])",
  "return redis.pcall('incrby', KEYS[1], 2)",
  "return {redis.call('set', KEYS[1], ARGV[1], 'NX'), redis.call('type', KEYS[2])}",
  "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0",
  "redis.call('hset', KEYS[1], 'f', 10 / 2) return redis.call('hgetall', KEYS[1])",
  "redis.call('del', KEYS[2]) return redis.call('append', KEYS[1], ARGV[1])",
  "return {1, 2.9, 'a', false, true, {redis.status_reply('up')}, nil, 7}",
  "return redis.error_reply('MINE wrong')",
  'return cjson.encode({#ARGV[1], 1.5})',
];

/** The start of a stored hash, which a string must be able to start with too. */
const HASH_MARK = '\xffkvredish';
const WORDS: Readonly<Record<string, readonly string[]>> = {
  key: ['{t}a', '{t}b', 'c', '{u}\xff\r\n'],
  counter: ['{t}n'],
  any: ['{t}a', '{t}b', 'x', 'y', '{u}z'],
  field: ['f', 'g', '', 'h\0'],
  value: [
    '',
    'a',
    'hello',
    '0',
    '1',
    '7',
    '-3',
    '007',
    '+5',
    '-0',
    ' 1',
    '1.5',
    '\0\xfe',
    HASH_MARK,
  ],
  small: ['1', '2', '-1', '0', '40', 'x', '1.0', '', '+1'],
  large: ['9223372036854775807', '-9223372036854775808', '9223372036854775808', '5', '-5'],
  float: ['0.5', '-0.25', '1e2', '3', '.5', '5.', 'x', '', 'nan', 'inf', ' 1'],
  offset: ['0', '1', '2', '-1', '-2', '5', '-100', '30', 'x'],
  when: ['NX', 'XX', 'GT', 'LT', 'gt', 'NEVER'],
  pattern: ['*', '{t}*', '?', '[fx]*', '*[^a]', '\\{*', 'h?'],
  script: SCRIPTS,
  sha: ['0'.repeat(40), 'short'],
};
const BAD_TIMES = ['0', '-1', 'x', '1.5', '9223372036854775808'];
/** A time in 2100, in seconds. */
const FUTURE = 4_102_444_800;

/** Generates pipelines of the commands that kv answers as Valkey does. */
export class RandomCommands {
  readonly #random: Prng;
  readonly #inside = shapesOf(SHAPES);
  readonly #outside = shapesOf(OUTSIDE_SHAPES);
  #times = 0;

  constructor(seed: number) {
    this.#random = Prng.named(`redis commands ${seed}`);
  }

  /** Returns a few commands, or a whole transaction. */
  next(): readonly Command[] {
    const draw = this.#random.nextFloat();
    // kv refuses a transaction that watches keys of another database.
    if (draw < 0.01) return [['UNWATCH'], this.#command([['SELECT', '0|0|1|16|x']])];
    if (draw < 0.2) return [this.#command(this.#outside)];
    const commands = Array.from({ length: this.#pick([1, 1, 2, 4, 8]) }, () =>
      this.#command(this.#inside),
    );
    return draw < 0.4 ? [['MULTI'], ...commands, [draw < 0.38 ? 'EXEC' : 'DISCARD']] : commands;
  }

  #command(shapes: readonly Command[]): Command {
    const words = this.#pick(shapes).flatMap((part) => this.#expand(part));
    const draw = this.#random.nextFloat();
    // Without its last key, a script would have none and use a word as one.
    if (draw < 0.02 && words.length > 1 && !/^(EVAL|PING)/.test(words[0]!))
      return words.slice(0, -1);
    return draw < 0.1 ? [words[0]!.toLowerCase(), ...words.slice(1)] : words;
  }

  #expand(part: string): Command {
    if (part.startsWith('['))
      return this.#random.nextFloat() < 0.5 ? [] : this.#expand(part.slice(1, -1));
    if (part.includes('|')) return this.#expand(this.#pick(part.split('|')));
    if (part.includes(',')) return part.split(',').flatMap((one) => this.#expand(one));
    if (part === 'expiry') return this.#expand('EX,seconds|PX,ms|EXAT,secondsAt|PXAT,msAt');
    if (/^(seconds|ms)/.test(part)) return [this.#time(part)];
    return [this.#pick(WORDS[part] ?? [part])];
  }

  /** No two relative times are close, so the order of expiries does not depend on the clock. */
  #time(kind: string): string {
    if (this.#random.nextFloat() < 0.15)
      return this.#pick([...BAD_TIMES, kind.endsWith('At') ? '1' : '0']);
    this.#times += 1;
    const seconds = kind.endsWith('At')
      ? FUTURE + this.#pick([0, 1_000, 2_000])
      : 1_000 * (1 + ((this.#times * 7_919) % 100_003));
    return String(kind.startsWith('ms') ? seconds * 1_000 : seconds);
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.nextU32() % items.length]!;
  }
}

function shapesOf(text: string): readonly Command[] {
  return text
    .trim()
    .split(/\s*[;\n]\s*/)
    .map((shape) => shape.split(' '));
}
