const words = (text: string): string[] => text.trim().split(/\s+/);

/** Numbers around the ends of C's integer types. */
const NUMBERS = words(`
  0 1 -1 2 2.7 -2.7 -0.5 255 256 -129 65536 1/3 1e-5 0.00012345 12345.1234567 1.5e-7 123456.789e-12 2^31-1 2^31 -2^31 -2^31-1
  2^32-1 2^32 2^32+2 -2^32+2 2^32+65 1700000000123 -1700000000123 1700000000123.5 1e15 2^53-1 -2^53
  1e18 2^62 5e18 2^62+2^10 2^63 -2^63 1e19 -1e19 2^64-2^11 2^64 1e21 2^75 1e300 1/0 -1/0 0/0
  '4294967298' '0x1ffffffff' 'x' nil`);

const FORMATS = words(`
  %d %i %u %x %X %o %c %5d %-22d| %022d %+d %.15d %25.20d %025.20x %#x %#024X %#o %+u %.0d %s %q %f
  %.0f %g %.17g %e %%%d %ld %100d`);

const STRUCTS = words(`
  b B h >H i I >i4 I3 i5 >I6 >i7 i8 I8 >i8 >I8 l L >l T i9 >I16 >i16 f d !xl !4xI8 !xi3 !2xd i0 i33`);

/** Each takes the number N. */
const USES = [
  ...FORMATS.map((format) => `string.format('${format}', N)`),
  ...STRUCTS.map((format) => `struct.pack('${format}', N)`),
  ...STRUCTS.map((format) => `struct.unpack('${format}', struct.pack('${format}', N))`),
  ...words('tobit tohex bnot bswap').map((name) => `bit.${name}(N)`),
  ...words('band bor bxor lshift rshift arshift rol ror tohex').map(
    (name) => `bit.${name}(N, 5), bit.${name}(77, N)`,
  ),
  ...words('floor ceil abs sqrt modf frexp log exp').map((name) => `math.${name}(N)`),
  ...`N % 7, N % 2^32, math.fmod(N, 1000), N .. ''
    math.ldexp(1, N)
    tonumber(N), tostring(N)
    tonumber(N, 16)
    tonumber('11', N)
    string.format('%s % d %5.1f %x', 'a', N, 2, 3)
    ('abcdef'):sub(N)
    ('abcdef'):sub(2, N)
    ('abcdef'):byte(N)
    ('abcdef'):byte(1, N)
    ('abcdef'):find('c', N)
    ('abcdef'):match('.', N)
    ('aaaa'):gsub('a', 'b', N)
    select(N, 'a', 'b', 'c')
    unpack({1, 2, 3}, N, N)
    table.concat({1, 2, 3}, '', 1, N)
    table.concat({1, 2, 3}, '', N)
    table.remove({1, 2, 3}, N)
    table.maxn({[N] = 1}), next({[N] = 1})
    struct.unpack('b', 'abc', N)
    struct.unpack('>I8', 'abcdefghijk', N)
    struct.unpack('>sI8c0lc2', struct.pack('>sI8c0lc2', 'a', 3, 'xyz', N, 'pqr'))
    cjson.encode({N})
    cjson.encode({[N] = 1})
    cjson.decode(string.format('%.17g', N))
    cmsgpack.pack(N)
    cmsgpack.pack('\\203', {N, {a = N}, 0.1, ('\\202'):rep(300), true, 70000}, N)
    cmsgpack.pack({[N] = 1})
    cmsgpack.pack({1, [N] = 1})
    cmsgpack.unpack(cmsgpack.pack(N))
    cmsgpack.unpack('\\207' .. struct.pack('>I8', N))
    cmsgpack.unpack('\\211' .. struct.pack('>i8', N))
    cmsgpack.unpack('\\206' .. struct.pack('>I4', N))
    cmsgpack.unpack(cmsgpack.pack('\\207\\200', ('\\207'):rep(300), 0.1) .. struct.pack('>BI8', 207, N))
    cmsgpack.unpack_one('\\1\\2\\3', N)
    cmsgpack.unpack_limit('\\1\\2\\3', N)
    math.randomseed(N), math.random(), math.random(100), math.random(-5, 5)
    math.randomseed(7), math.random(N)
    math.randomseed(7), math.random(-5, N)
    math.randomseed(7), math.random(N, 2^31 - 1)
    redis.call('echo', N)
    redis.call('del', 'k') * 0, redis.call('incrby', 'k', N), redis.call('del', 'k')
    redis.sha1hex(N)`.split(/\n\s*/),
];

/** Leaves out the differences that the manual lists. */
function numbersFor(use: string): string[] {
  const beyondLong = /^-?(2\^6[34]|2\^75|1e19|1e21|1e300|[01]\/0)/;
  if (/^\('a|^select|ldexp|table.concat|unpack_/.test(use))
    return NUMBERS.filter((number) => !beyondLong.test(number));
  if (!/redis.call|double/.test(use)) return NUMBERS;
  return NUMBERS.filter((number) => !['5e18', '2^62+2^10', '0/0'].includes(number));
}

const DIGITS = [
  ...words(`a1b2c3d4e5f6 ffffffff 100000000 -1 -0 +7 0xA1b2c3d4e5f6 -0x100000000 0x 20000000000001
    20000000000003 da39a3ee5e6b4b0d 8000000000000401 ffffffffffffffff 10000000000000000 zzzzzzzzzz
    -ffffffffffffffff -10000000000000000 -ffffffff 1.5 1e10 1e 0x1p40 0x.8 inf 9223372036854775807 ${'10'.repeat(25)} ${'f'.repeat(300)}`),
  ...['', ' 777777777777 ', '1 1', '111111111111\\0z'],
];

/** Shows every value exactly. An error is only named, because its text has a position. */
function shown(expression: string): string {
  return `local function show(ok, ...)
  if not ok then return 'error' end
  local all = {}
  for i = 1, select('#', ...) do
    local one = select(i, ...)
    all[i] = one ~= one and 'nan' or type(one) == 'number' and ('%.17g'):format(one)
      or tostring(one):gsub('[^ -~]', function(c) return '\\\\' .. c:byte() end)
  end
  return table.concat(all, ' ')
end
return show(pcall(function() return ${expression} end))`;
}

/** Scripts whose results could depend on the width of C's integers, by what they try. */
export function numberScripts(): Map<string, string> {
  const expressions = [
    ...USES.flatMap((use) =>
      numbersFor(use).map((number) => use.replaceAll(/\bN\b/g, `(${number})`)),
    ),
    ...DIGITS.flatMap((text) => [2, 8, 10, 16, 36].map((base) => `tonumber('${text}', ${base})`)),
    ...STRUCTS.map((format) => `struct.size('${format}')`),
    ...STRUCTS.map((format) => `struct.unpack('${format}', ('\\200\\1\\255'):rep(9), 2)`),
    ...['2^32 + 2', '-2^32 + 2'].flatMap((number) => [
      `('a'):rep(${number})`,
      `(function(t) table.insert(t, ${number}, 9) return unpack(t) end)({1, 2})`,
    ]),
  ];
  const replies = numbersFor('double').map((number) => `return {${number}, {double = ${number}}}`);
  return new Map([
    ...expressions.map((expression) => [expression, shown(expression)] as const),
    ...replies.map((script) => [script, script] as const),
  ]);
}
