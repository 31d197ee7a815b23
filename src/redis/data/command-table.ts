import type { Apply, CommandSpec } from './command.js';
import { expire, persist, readExpiry } from './commands/expiry.js';
import {
  hdel,
  hexists,
  hget,
  hgetall,
  hincrby,
  hincrbyfloat,
  hkeys,
  hlen,
  hmget,
  hscan,
  hset,
  hsetnx,
  hstrlen,
  hvals,
} from './commands/hashes.js';
import { copy, del, exists, rename, renamenx, type } from './commands/keys.js';
import { incrbyfloat, increment } from './commands/numbers.js';
import {
  append,
  delifeq,
  get,
  getdel,
  getex,
  getrange,
  getset,
  mget,
  mset,
  msetnx,
  set,
  setrange,
  strlen,
} from './commands/strings.js';

type Row = readonly [
  name: string,
  arity: number,
  flags: string,
  keys: CommandSpec['keys'],
  apply?: Apply,
];

const NONE = [0, 0, 0] as const;
const ONE = [1, 1, 1] as const;
const TWO = [1, 2, 1] as const;
const ALL = [1, -1, 1] as const;
const PAIRS = [1, -1, 2] as const;

const STRINGS: readonly Row[] = [
  ['get', 2, 'readonly fast', ONE, get],
  ['set', -3, 'write denyoom', ONE, set],
  ['setnx', 3, 'write denyoom fast', ONE, msetnx],
  ['setex', 4, 'write denyoom', ONE, set],
  ['psetex', 4, 'write denyoom', ONE, set],
  ['getset', 3, 'write denyoom fast', ONE, getset],
  ['getdel', 2, 'write fast', ONE, getdel],
  ['getex', -2, 'write fast', ONE, getex],
  ['mget', -2, 'readonly fast', ALL, mget],
  ['mset', -3, 'write denyoom', PAIRS, mset],
  ['msetnx', -3, 'write denyoom', PAIRS, msetnx],
  ['append', 3, 'write denyoom fast', ONE, append],
  ['strlen', 2, 'readonly fast', ONE, strlen],
  ['getrange', 4, 'readonly', ONE, getrange],
  ['substr', 4, 'readonly', ONE, getrange],
  ['setrange', 4, 'write denyoom', ONE, setrange],
  ['delifeq', 3, 'write fast', ONE, delifeq],
  ['incr', 2, 'write denyoom fast', ONE, increment],
  ['incrby', 3, 'write denyoom fast', ONE, increment],
  ['decr', 2, 'write denyoom fast', ONE, increment],
  ['decrby', 3, 'write denyoom fast', ONE, increment],
  ['incrbyfloat', 3, 'write denyoom fast', ONE, incrbyfloat],
];

const KEYS: readonly Row[] = [
  ['del', -2, 'write', ALL, del],
  ['unlink', -2, 'write fast', ALL, del],
  ['exists', -2, 'readonly fast', ALL, exists],
  ['touch', -2, 'readonly fast', ALL, exists],
  ['type', 2, 'readonly fast', ONE, type],
  ['rename', 3, 'write', TWO, rename],
  ['renamenx', 3, 'write fast', TWO, renamenx],
  ['copy', -3, 'write denyoom', TWO, copy],
  ['expire', -3, 'write fast', ONE, expire('ex')],
  ['pexpire', -3, 'write fast', ONE, expire('px')],
  ['expireat', -3, 'write fast', ONE, expire('exat')],
  ['pexpireat', -3, 'write fast', ONE, expire('pxat')],
  ['persist', 2, 'write fast', ONE, persist],
  ['ttl', 2, 'readonly fast', ONE, readExpiry('ex')],
  ['pttl', 2, 'readonly fast', ONE, readExpiry('px')],
  ['expiretime', 2, 'readonly fast', ONE, readExpiry('exat')],
  ['pexpiretime', 2, 'readonly fast', ONE, readExpiry('pxat')],
];

const HASHES: readonly Row[] = [
  ['hset', -4, 'write denyoom fast', ONE, hset],
  ['hsetnx', 4, 'write denyoom fast', ONE, hsetnx],
  ['hmset', -4, 'write denyoom fast', ONE, hset],
  ['hget', 3, 'readonly fast', ONE, hget],
  ['hmget', -3, 'readonly fast', ONE, hmget],
  ['hgetall', 2, 'readonly', ONE, hgetall],
  ['hdel', -3, 'write fast', ONE, hdel],
  ['hexists', 3, 'readonly fast', ONE, hexists],
  ['hlen', 2, 'readonly fast', ONE, hlen],
  ['hkeys', 2, 'readonly', ONE, hkeys],
  ['hvals', 2, 'readonly', ONE, hvals],
  ['hstrlen', 3, 'readonly fast', ONE, hstrlen],
  ['hincrby', 4, 'write denyoom fast', ONE, hincrby],
  ['hincrbyfloat', 4, 'write denyoom fast', ONE, hincrbyfloat],
  ['hscan', -3, 'readonly', ONE, hscan],
];

const TRANSACTIONS: readonly Row[] = [
  ['multi', 1, 'noscript loading stale fast no_multi', NONE],
  ['exec', 1, 'noscript loading stale', NONE],
  ['discard', 1, 'noscript loading stale fast', NONE],
  ['watch', -2, 'noscript loading stale fast no_multi', ALL],
  ['unwatch', 1, 'noscript loading stale fast', NONE],
];

const SCRIPTS: readonly Row[] = [
  ['eval', -3, 'noscript stale no_mandatory_keys movablekeys', NONE],
  ['evalsha', -3, 'noscript stale no_mandatory_keys movablekeys', NONE],
  ['eval_ro', -3, 'readonly noscript stale no_mandatory_keys movablekeys', NONE],
  ['evalsha_ro', -3, 'readonly noscript stale no_mandatory_keys movablekeys', NONE],
];

function specsOf(group: CommandSpec['group'], rows: readonly Row[]): [string, CommandSpec][] {
  return rows.map(([name, arity, words, keys, apply]) => {
    const flags = words.split(' ');
    return [name, { name, arity, group, flags, keys, apply, isWrite: flags.includes('write') }];
  });
}

/** The commands that touch keys, by their names in lower case. */
export const DATA_COMMANDS: ReadonlyMap<string, CommandSpec> = new Map([
  ...specsOf('string', STRINGS),
  ...specsOf('generic', KEYS),
  ...specsOf('hash', HASHES),
  ...specsOf('transactions', TRANSACTIONS),
  ...specsOf('scripting', SCRIPTS),
]);
