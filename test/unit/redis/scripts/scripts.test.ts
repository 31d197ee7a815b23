import { describe, expect, it } from 'vitest';
import type { Scripts } from '../../../../src/redis/scripts/scripts.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';
import { evaluate, scriptsWithin, sha1 } from '../../../support/redis/script-runs.js';

const scripts = scriptsWithin();
const run = (source: string, protocol: 2 | 3 = 2) =>
  evaluate(scripts, ['EVAL', source, '1', 'k', 'arg'], { protocol });
const at = (line: number): string => `script: on @user_script:${line}.`;

describe('a script', () => {
  it.each([
    ['return {KEYS[1], ARGV[1], #ARGV}', '*3 $1 k $3 arg :1'],
    ['return {-1.9, true, false, type, nil, 2}', '*4 :-1 :1 $-1 $-1'],
    ['return 2^62, 2', ':4611686018427387904'],
    ["return {redis.status_reply('A'), redis.error_reply('b'), {err='C d'}}", '*3 +A -ERR b -C d'],
    [
      "return {{double=0.1}, {map={a=1}}, {set={b=1}}, {big_number='7'}}",
      '*4 $3 0.1 *2 $1 a :1 *1 $1 b $1 7',
    ],
    ["redis.call('set', 'k', 1/3) return redis.call('get', 'k')", '$18 0.3333333333333333'],
    ["return redis.call('incrby', 'k', 1e15 + 1)", ':1000000000000001'],
    ["return redis.call('PUBLISH', 'redisson_lock__channel:{a}', 0)", ':0'],
    ["return redis.call('spublish', 'any', 'message')", ':0'],
    ["return redis.call('time')", '*2 $10 1700000000 $6 123000'],
    [
      "return ('%d|%%|%5d|%012x'):format(1700000000123, -7, 2^40 + 1)",
      '$34 1700000000123|%|   -7|010000000001',
    ],
    ['return cjson.encode(cmsgpack.unpack(cmsgpack.pack({bit.band(6, 3)})))', '$3 [2]'],
    ["return {redis.replicate_commands(), redis.sha1hex('')}", `*2 :1 $40 ${sha1('')}`],
    [
      "return select(2, pcall(redis.call, 'nope'))",
      "$46 ERR Unknown command called from script: 'nope'",
    ],
    ["pcall(redis.call, 'get', '{k}other') return 1", 'missing {k}other'],
    [
      "\nlocal a = 1\nreturn redis.call('get', {})",
      `-ERR Command arguments must be strings or integers ${at(3)}`,
    ],
    ["\nerror({err='MY text'})", `-MY text ${at(2)}`],
    [
      'return x',
      `-ERR user_script:1: Script attempted to access nonexistent global variable 'x' ${at(1)}`,
    ],
    ['redis.call = nil', `-ERR user_script:1: Attempt to modify a readonly table ${at(1)}`],
    [
      'return +',
      "-ERR Error compiling script (new function): user_script:1: unexpected symbol near '+'",
    ],
    [
      "#!lua flags=no-writes\nredis.call('del', 'k')",
      `-ERR Write commands are not allowed from read-only scripts. ${at(2)}`,
    ],
    ['#!lua flags=fast\n', '-ERR Unexpected flag in script shebang: fast'],
  ])('answers %j', async (source, reply) => {
    expect((await run(source)).reply).toBe(reply);
  });

  it.each([
    ["tonumber('a1b2c3d4e5f6', 16)", ':177789161760246'],
    ["struct.unpack('>I8', struct.pack('>I8', 1700000000123))", ':1700000000123'],
    ["struct.unpack('i6', struct.pack('l', -2^40))", ':-1099511627776'],
    ["struct.unpack('I4', struct.pack('I4', 2^32 + 5))", ':5'],
    ["('%x %o'):format(-1, 2^33)", '$29 ffffffffffffffff 100000000000'],
    ['cmsgpack.unpack(cmsgpack.pack({1e21}))[1] / 1e20', ':10'],
    ['cjson.encode({[2^31] = 1})', '$16 {"2147483648":1}'],
    ['math.randomseed(2^32 + 7) or math.random(255)', ':68'],
    ["redis.call('echo', 1e19)", '$5 1e+19'],
  ])('gets the number of Valkey for %s', async (expression, reply) => {
    expect((await run(`return ${expression}`)).reply).toBe(reply);
  });

  it('uses the types of RESP3 after setresp', async () => {
    const source = `redis.setresp(3) redis.call('hset', 'k', 'f', 'v')
      return {redis.call('hgetall', 'k'), redis.call('hget', 'k', 'g') == nil, {double=2}, {set={a=1}}}`;
    expect((await run(source, 3)).reply).toBe('*4 %1 $1 f $1 v #t ,2 ~1 $1 a');
  });

  it.each([
    "error('late')",
    "redis.call('hget', 'k', 'f')",
    "redis.pcall('incr', '') return 1",
    "redis.pcall('lpush', 'k', 1) redis.call('get', 'k') error('late')",
  ])('keeps the writes before %s', async (source) => {
    expect((await run(`redis.call('set', 'k', 1) ${source}`)).written).toEqual(['k']);
  });

  it.each([
    "redis.call('incr', '')",
    "redis.call('lpush', 'k', 1)",
    "redis.call('keys', '*')",
    "redis.call('set', '', 1)",
    "redis.call('setrange', 'k', 2^23, 'x')",
    "redis.call('del', 'k') redis.call('hset', 'k', 'f', ('x'):rep(2^20))",
    "redis.call('copy', 'k', 'k', 'db', 1)",
    "redis.acl_check_cmd('get', 'k')",
    "return redis.pcall('incr', '')",
    "if redis.pcall('incr', '').err then return redis.error_reply('no credit') end",
    "local _, why = pcall(redis.call, 'incr', '') redis.call('get', 'k') error(why)",
  ])('writes nothing if a limit of kv ends it: %s', async (source) => {
    const { reply, written } = await run(`redis.call('set', 'k', 1) ${source}`);
    expect([reply[0], written]).toEqual(['-', []]);
  });

  it.each(['io', 'dofile', 'loadfile', 'require', 'debug', 'os.execute', 'setfenv'])(
    'has no %s',
    async (name) => {
      expect((await run(`return ${name}()`)).reply).toMatch(/nonexistent global|a nil value/);
    },
  );

  it('leaves nothing for the next one', async () => {
    await run("cjson.encode_number_precision(2) collectgarbage('stop') redis.setresp(3)");
    expect((await run('return {cjson.encode(1.2345), true}', 3)).reply).toBe('*2 $6 1.2345 :1');
    const draw = 'return math.random(1e9) .. math.random(1e9)';
    expect(await run(draw)).not.toEqual(await run(draw));
  });

  it.each([
    ['while true do pcall(function() while true do end end) end', 'ran for more', 30],
    ["string.find(('a'):rep(60), ('a*'):rep(20) .. 'b')", 'ran for more', 30],
    ["local s = 'x' pcall(function() while true do s = s .. s end end)", 'memory', undefined],
    [
      "local function f() return (string.gsub('a', 'a', f)) end pcall(f)",
      'nested too deeply',
      undefined,
    ],
    ['local t = {} t[1] = t return t', 'its reply', undefined],
    ["local s = ('x'):rep(2^20) return {s, s, s, s, s, s, s, s, s}", 'its reply', undefined],
  ])('is stopped, and writes nothing: %s', async (source, why, limitMs) => {
    const words = ['EVAL', `redis.call('set', 'k', 1) ${source}`, '1', 'k'];
    const { reply, written } = await evaluate(scriptsWithin(limitMs), words);
    expect(reply).toContain(why);
    expect(written).toEqual([]);
    expect((await run('return 1')).reply).toBe(':1');
  });
});

describe('the cache of scripts', () => {
  const bySha = async (cache: Scripts, source: string): Promise<string> =>
    (await evaluate(cache, ['EVALSHA', sha1(source).toUpperCase(), '0'])).reply;

  it('has a script as soon as it is sent, unless it does not compile', async () => {
    const cache = scriptsWithin();
    expect(await bySha(cache, 'return 5')).toMatch(/^-NOSCRIPT /);
    cache.prepare(['EVAL', 'return 5', '0'].map(utf8Encode), {});
    expect(await bySha(cache, 'return 5')).toBe(':5');
    expect(await cache.load(utf8Encode('return +'), {})).toMatchObject({ kind: 'error' });
    expect(await bySha(cache, 'return +')).toMatch(/^-NOSCRIPT /);
  });

  it.each([
    [1_000, 0],
    [32, 1024 * 1024],
  ])('holds %d scripts of %d bytes', (count, bytes) => {
    const cache = scriptsWithin();
    const sources = Array.from({ length: count + 1 }, (_, n) => `return ${n}`.padEnd(bytes));
    for (const source of sources) cache.prepare(['EVAL', source, '0'].map(utf8Encode), {});
    expect(sources.slice(0, 2).map((one) => cache.has(utf8Encode(sha1(one))))).toEqual([
      false,
      true,
    ]);
  });
});

it.each(["error(('x'):rep(1e5))", "return _G[('x'):rep(1e5)]"])(
  'bounds the error of %s',
  async (source) => {
    const { reply } = await run(source);
    expect(reply).toMatch(/^-ERR .*xxx/);
    expect(reply.length).toBeLessThan(2_100);
  },
);
