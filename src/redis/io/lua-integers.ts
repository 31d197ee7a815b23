/** Lua has no 64-bit integers, so these hold one as its unsigned halves. Casts are those of x86-64. */
const CASTS = String.raw`
local floor, modf = math.floor, math.modf

local function negated(high, low) return (low == 0 and -high or -high - 1) % 2^32, -low % 2^32 end

local function as_unsigned(number)
  if number >= 2^64 then return 0, 0 end
  number = number >= -2^63 and modf(number) or -2^63
  return floor(number / 2^32) % 2^32, number % 2^32
end

local function as_signed(number) return as_unsigned(number < 2^63 and number or -2^63) end

local function as_int(number)
  if number >= 0 and number < 2^31 then return number - number % 1 end
  local _, low = as_signed(number)
  return low < 2^31 and low or low - 2^32
end

-- Whether the engine's own cast gives the same, to any type.
local function is_small(value)
  local number = tonumber(value)
  return not number or number >= 0 and number < 2^31
end

local function with_ints(first, last, ...)
  local args = { ... }
  for at = first, last do
    local number = tonumber(args[at])
    if number and number > -2^63 and number < 2^63 then args[at] = as_int(number) end
  end
  return unpack(args, 1, select('#', ...))
end
`;

/** Functions with the first and last of their arguments that wrap as a C `int`. The engine clamps them. */
const INT_ARGUMENTS = (
  [
    ['_G', 'select', 1, 1],
    ['_G', 'unpack', 2, 3],
    ['math', 'ldexp', 2, 2],
    ['string', 'rep', 2, 2],
    ['string', 'gsub', 4, 4],
    ['table', 'concat', 3, 4],
    ['table', 'remove', 2, 2],
  ] as const
).map(
  ([table, name, first, last]) => `
local ${name} = ${table}.${name}
function ${table}.${name}(...)
  local a1, a2, a3, a4 = ...
  local first, last = a${first}, a${last}
  if (not first or is_small(first)) and (last == first or is_small(last)) then return ${name}(...) end
  return ${name}(with_ints(${first}, ${last}, ...))
end`,
);

const INSERT = String.raw`
local insert = table.insert
function table.insert(...)
  local _, position, value = ...
  if value == nil or is_small(position) then return insert(...) end
  return insert(with_ints(2, 2, ...))
end
`;

/** The engine's C library leaves the exponent of an infinity unset. */
const FREXP = String.raw`
local frexp = math.frexp
function math.frexp(...)
  local fraction, exponent = frexp(...)
  return fraction, fraction - fraction == 0 and exponent or 0
end
`;

/** The engine checks the syntax. As in C, a negative number wraps, and a large one stops at 2^64. */
const TONUMBER = String.raw`
local function is_bare_prefix(text) return type(text) == 'string' and text:find('[xX]%s*$') end

function _G.tonumber(...)
  local text, base = ...
  if base == nil then
    local number = tonumber(...)
    if number == 0 and is_bare_prefix(text) then return nil end
    return number
  end
  if not is_small(base) then base = as_int(tonumber(base)) end
  local narrow = tonumber(text, base)
  base = floor(base)
  if narrow == 0 and is_bare_prefix(text) then return nil end
  if not narrow or base == 10 then return narrow end
  local sign, digits = tostring(text):match('([-+]?)(%w+)')
  if sign ~= '-' and narrow < 2^32 - 1 then return narrow end
  local high, low = 0, 0
  for digit in digits:gmatch('.') do
    low = low * base + (tonumber(digit, base) or 0)
    high, low = high * base + floor(low / 2^32), low % 2^32
    if high >= 2^32 then return 2^64 end
  end
  if sign == '-' then high, low = negated(high, low) end
  return high * 2^32 + low
end
`;

const FORMAT = String.raw`
local format = string.format
local BASES = { d = 10, i = 10, u = 10, o = 8, x = 16, X = 16 }

local function integer_text(number, flags, width, precision, letter)
  local base, is_signed, digits, prefix = BASES[letter], letter == 'd' or letter == 'i', '', ''
  local high, low = (is_signed and as_signed or as_unsigned)(number)
  if is_signed and high >= 2^31 then prefix, high, low = '-', negated(high, low)
  elseif is_signed then prefix = flags:match('%+') or flags:match(' ') or '' end
  if base == 10 and high < 2^21 and high + low > 0 then
    digits, high, low = format('%.0f', high * 2^32 + low), 0, 0
  end
  while high + low > 0 do
    low = high % base * 2^32 + low
    digits, high, low = format('%x', low % base) .. digits, floor(high / base), floor(low / base)
  end
  if flags:find('#') and base == 16 and digits ~= '' then prefix = '0x' end
  if flags:find('#') and base == 8 then digits = '0' .. digits end
  local length = precision == '' and 1 or tonumber(precision:sub(2)) or 0
  if precision == '' and flags:find('0') and not flags:find('%-') then
    length = math.max(1, (tonumber(width) or 0) - #prefix)
  end
  local text = prefix .. rep('0', length - #digits) .. digits
  return letter == 'X' and text:upper() or text
end

local function widened(text, ...)
  local args, at = { ... }, 0
  text = gsub(text, '%%([-+ #0]*)(%d?%d?)(%.?%d?%d?)(.)', function(flags, width, precision, letter)
    if letter == '%' then return end
    at = at + 1
    if is_small(args[at]) or #flags > 5 or precision:find('^%d') then return end
    local number = tonumber(args[at])
    if letter == 'c' and number >= 2^31 then args[at] = 0 end
    if not BASES[letter] then return end
    args[at] = integer_text(number, flags, width, precision, letter)
    return '%' .. (flags:match('%-') or '') .. width .. 's'
  end)
  return format(text, unpack(args, 1, select('#', ...)))
end

function string.format(text, ...)
  for i = 1, type(text) == 'string' and select('#', ...) or 0 do
    if not is_small((select(i, ...))) then return widened(text, ...) end
  end
  return format(text, ...)
end
`;

/** The engine checks the arguments, and handles each item that is no integer. */
const STRUCT = String.raw`
local size, unpack_narrow = struct.size, struct.unpack
local LONGS = { l = 'i8 ', L = 'I8 ', T = 'I8 ' }
local function with_longs(layout) return type(layout) == 'string' and gsub(layout, '[lLT]', LONGS) or layout end
local function is_narrow(layout)
  return type(layout) ~= 'string' or not (layout:find('[lLT]') or layout:find('[iI][5-9]') or layout:find('[iI]%d%d'))
end

-- Calls visit with each item, its byte order, its alignment and, for an integer, its size.
local function each_item(layout, visit)
  local order, limit = '<', 1
  for item, letter in with_longs(layout):match('^%Z*'):gmatch('((.)%d*)') do
    local bytes = item:find('^[^cs]') and size(item) or 1
    if letter == '<' or letter == '>' then order = letter
    elseif letter == '!' then limit = tonumber(item:sub(2)) or 8
    elseif letter ~= ' ' then
      visit(item, order, math.max(1, math.min(bytes, limit)), letter:find('[bBhHiI]') and bytes)
    end
  end
end

local function padding(offset, alignment)
  return bit.band(alignment - bit.band(offset, alignment - 1), alignment - 1)
end

function struct.size(layout) return size(with_longs(layout)) end

function struct.pack(layout, ...)
  local narrow, args, is_right = pack(layout, ...), { ... }, is_narrow(layout)
  for i = 1, #args do is_right = is_right and is_small(args[i]) end
  if is_right then return narrow end
  local pieces, length, at = {}, 0, 0
  each_item(layout, function(item, order, alignment, bytes)
    if item ~= 'x' then at = at + 1 end
    local piece
    if bytes then
      piece = (pack('>II', as_unsigned(tonumber(args[at]))):reverse() .. rep('\0', bytes - 8)):sub(1, bytes)
      if order == '>' then piece = piece:reverse() end
    end
    piece = rep('\0', padding(length, alignment)) .. (piece or pack(order .. item, args[at]))
    pieces[#pieces + 1], length = piece, length + #piece
  end)
  return concat(pieces)
end

local function wide_integer(big_endian, is_signed)
  local high, low = unpack_narrow('>II', ('\0\0\0' .. big_endian):sub(-8))
  local sign = 2^((8 * #big_endian - 1) % 64)
  if is_signed and sign >= 2^32 and high * 2^32 >= sign then return high * 2^32 % sign - sign + low end
  if is_signed and sign < 2^32 and high * 2^32 + low >= sign then return low % sign - sign end
  return high * 2^32 + low
end

function struct.unpack(layout, data, start)
  -- An error names the function after this variable.
  local spread, unpack = unpack, unpack_narrow
  if is_narrow(layout) then return unpack(layout, data, start) end
  local values, at = {}, unpack('', data, start)
  each_item(layout, function(item, order, alignment, bytes)
    at = at + padding(at - 1, alignment)
    local length = item == 'c0' and tonumber(remove(values) or '')
    local value
    if item == 'x' then at = unpack(item, data, at)
    elseif length and length > -1 and length < 1 then value = ''
    elseif length then value, at = unpack(format('c%d', is_small(length) and length or 2^30), data, at)
    elseif bytes and bytes > 4 then
      value, at = unpack('c' .. bytes, data, at)
      value = wide_integer(order == '>' and value or value:reverse(), item:find('i'))
    else value, at = unpack(order .. item, data, at) end
    values[#values + 1] = value
  end)
  values[#values + 1] = at
  return spread(values)
end
`;

/** POSIX's `lrand48`, which Valkey uses. Its state is two halves of 24 bits. */
const RANDOM = String.raw`
local random, randomseed, upper, lower = math.random, math.randomseed, 0, 0

function math.randomseed(...)
  randomseed(...)
  local _, seed = as_signed(tonumber((...)))
  upper, lower = floor(seed / 2^8), seed % 2^8 * 2^16 + 0x330e
end

function math.random(...)
  local product = lower * 0xece66d + 11
  upper, lower = (upper * 0xece66d + lower * 0x5de + floor(product / 2^24)) % 2^24, product % 2^24
  local share = (upper * 2^7 + floor(lower / 2^17)) % (2^31 - 1) / (2^31 - 1)
  local count, min, max = select('#', ...), ...
  if count == 0 then return share end
  if count == 1 then min, max = 1, min end
  min, max = tonumber(min), tonumber(max)
  -- The engine raises the errors.
  if not (min and max) or count > 2 then return random(...) end
  min, max = as_int(min), as_int(max)
  if min > max then return count == 1 and random(max) or random(min, max) end
  return floor(share * as_int(max - min + 1)) + min
end
`;

/** The engine packs a number beyond 64 bits as the nearest integer that fits. It must be a float. */
const CMSGPACK = String.raw`
local pack_narrow, pack_float = cmsgpack.pack, pack
local function is_clamped(packed)
  return packed:find('\207\127\255\255\255\255\255\255\255', 1, true) or packed:find('\211\128\0\0\0\0\0\0\0', 1, true)
end

local function repacked(value, depth)
  if type(value) == 'number' and (value >= 2^63 or value < -2^63) then
    local is_single = unpack_narrow('f', pack_float('f', value)) == value
    return is_single and pack_float('>Bf', 0xca, value) or pack_float('>Bd', 0xcb, value)
  end
  if type(value) ~= 'table' then return pack_narrow(value) end
  if depth == 16 then return pack_narrow(nil) end
  local packed = pack_narrow(value)
  local head = packed:byte()
  local pieces = { packed:sub(1, head < 0xa0 and 1 or 3 + head % 2 * 2) }
  if head < 0x90 or head >= 0xde then
    for key, item in next, value do insert(pieces, repacked(key, depth + 1) .. repacked(item, depth + 1)) end
  else
    for _, item in ipairs(value) do insert(pieces, repacked(item, depth + 1)) end
  end
  return concat(pieces)
end

function cmsgpack.pack(...)
  local pack = pack_narrow
  local packed = pack(...)
  if not is_clamped(packed) then return packed end
  local values = { ... }
  for i = 1, select('#', ...) do values[i] = repacked(values[i], 0) end
  return concat(values)
end

-- Valkey reads an unsigned integer of 64 bits as signed. These bytes follow the heads from 0xca.
local AFTER_HEAD = { 4, 8, 1, 2, 4, 8, 1, 2, 4, 8, 0, 0, 0, 0, 0, 1, 2, 4, 2, 4, 2, 4 }
local function with_signs(packed, offset)
  if type(packed) ~= 'string' or not (packed:find('\207', 1, true) and packed:find('\207[\128-\255]')) then return packed end
  local pieces, from, at = {}, 1, math.max(0, floor(tonumber(offset) or 0)) + 1
  while at <= #packed - 8 do
    local head = packed:byte(at)
    local bytes = head >= 0xa0 and head < 0xc0 and head - 0xa0 or AFTER_HEAD[head - 0xc9] or 0
    if head >= 0xd9 and head <= 0xdb then bytes = bytes + unpack_narrow('>I' .. bytes, packed, at + 1) end
    if head == 0xcf then pieces[#pieces + 1], from = packed:sub(from, at - 1), at + 1 end
    at = at + 1 + bytes
  end
  insert(pieces, packed:sub(from))
  return concat(pieces, '\211')
end

local unpack, unpack_one, unpack_limit = cmsgpack.unpack, cmsgpack.unpack_one, cmsgpack.unpack_limit
function cmsgpack.unpack(packed) return unpack(with_signs(packed)) end
function cmsgpack.unpack_one(packed, ...) return unpack_one(with_signs(packed, ...), ...) end
function cmsgpack.unpack_limit(packed, ...) return unpack_limit(with_signs(packed, ({ ... })[2]), ...) end
`;

/** A table with a key such as a time in milliseconds is an object, and not a sparse array. */
const CJSON = String.raw`
local encode, set_sparse = cjson.encode, cjson.encode_sparse_array
local function has_wide_key(value, seen)
  if type(value) ~= 'table' or seen[value] then return false end
  seen[value] = true
  for key, item in next, value do
    if type(key) == 'number' and key >= 2^31 or has_wide_key(item, seen) then return true end
  end
end

function cjson.encode(...)
  local ok, text = pcall(encode, ...)
  if not ok and text:find('sparse') and has_wide_key((...), {}) then
    set_sparse(true)
    ok, text = pcall(encode, ...)
    set_sparse(false)
  end
  return ok and text or encode(...)
end
`;

/** The part of the prelude that gives Valkey's numbers. A C `long` has 64 bits there, and 32 in the engine. */
export const WIDE_INTEGERS = `do
${CASTS}${INT_ARGUMENTS.join('')}${INSERT}${FREXP}${TONUMBER}${FORMAT}${STRUCT}${RANDOM}${CMSGPACK}${CJSON}
end`;
