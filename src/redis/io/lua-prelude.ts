import { SCRIPT_LIMITS } from '../scripts/script-limits.js';
import { WIDE_INTEGERS } from './lua-integers.js';

/** Replaces the parts of the engine's `redis` table that differ from Valkey's. */
const REDIS = String.raw`
local host_call, host_log, host_setresp = redis.pcall, redis.log, redis.setresp
local resp = 2

local function fail(message) error({ err = 'ERR ' .. message }) end

-- The engine turns a null into false in RESP3 too. No command returns a boolean.
local function with_nils(reply)
  if type(reply) == 'table' then
    for i = 1, #reply do reply[i] = with_nils(reply[i]) end
  end
  return reply or nil
end

-- The engine would round numbers to 14 digits, so they cross as doubles. The last argument says which.
local function call(...)
  local count, args, kinds = select('#', ...), { ... }, {}
  if count == 0 then return { err = 'ERR Please specify at least one argument for this call' } end
  for i = 1, count do
    local kind = type(args[i])
    if kind == 'number' then args[i] = pack('>d', args[i])
    elseif kind ~= 'string' then return { err = 'ERR Command arguments must be strings or integers' } end
    kinds[i] = kind == 'number' and 'n' or 's'
  end
  args[count + 1] = concat(kinds)
  local reply = host_call(unpack(args, 1, count + 1))
  if resp == 3 then return with_nils(reply) end
  return reply
end

redis.pcall = call
function redis.call(...)
  local reply = call(...)
  if type(reply) == 'table' and reply.err then error(reply) end
  return reply
end

function redis.setresp(...)
  if select('#', ...) ~= 1 then fail('server.setresp() requires one argument.') end
  local version = tonumber((...))
  if version ~= 2 and version ~= 3 then fail('RESP version must be 2 or 3.') end
  host_setresp(version)
  resp = version
end

function redis.log(level, ...)
  if select('#', ...) == 0 then fail('server.log() requires two arguments or more.') end
  level = tonumber(level) or fail('First argument must be a number (log level).')
  if not (level >= 0 and level < 4) then fail('Invalid log level.') end
  local words = {}
  for i = 1, select('#', ...) do
    local word = select(i, ...)
    if type(word) == 'string' or type(word) == 'number' then words[#words + 1] = word end
  end
  host_log(math.floor(level), concat(words, ' '))
end

local function reply_maker(make)
  return function(...)
    if select('#', ...) == 1 and type((...)) == 'string' then return make((...)) end
    return { err = 'ERR wrong number or type of arguments' }
  end
end
redis.status_reply = reply_maker(function(text) return { ok = text } end)
redis.error_reply = reply_maker(function(text)
  text = text:gsub('^%-', ''):gsub('\r?\n$', '')
  return { err = text:find(' ', 1, true) and text or 'ERR ' .. text }
end)

local host_sha1hex = redis.sha1hex
function redis.sha1hex(...)
  if select('#', ...) ~= 1 then fail('wrong number of arguments') end
  local kind = type((...))
  return host_sha1hex((kind == 'string' or kind == 'number') and (...) or '')
end

-- Every write is replicated, whatever a script asks for.
function redis.replicate_commands() return true end
function redis.set_repl() end
function redis.breakpoint() return false end
function redis.debug() end
redis.REPL_NONE, redis.REPL_AOF, redis.REPL_SLAVE, redis.REPL_REPLICA, redis.REPL_ALL = 0, 1, 2, 2, 3
redis.REDIS_VERSION, redis.REDIS_VERSION_NUM = '7.2.4', 0x070204

getmetatable(_G).__index = function(_, name)
  error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
end

local function script_line()
  for level = 3, 20 do
    local line = select(2, pcall(error, '', level)):match('^user_script:(%d+)')
    if line then return line end
  end
end

-- An error inside the prelude belongs to the script.
local function located(text, line) return (text:gsub('^kv:%d+:', 'user_script:' .. (line or 1) .. ':')) end

-- As in Redis, pcall gives the text of an error reply, and xpcall the table.
local function with_text(ok, ...)
  if not ok and type((...)) == 'string' then return false, located((...), script_line()) end
  if ok or type((...)) ~= 'table' or type(rawget((...), 'err')) ~= 'string' then return ok, ... end
  return false, (...).err
end
function _G.pcall(...) return with_text(pcall(...)) end
`;

/** Encodes a result for `decodeScriptReply`. The engine's own encoder has no bound on depth. */
const ENCODE = String.raw`
local out, pieces, items, bytes = {}, 0, 0, 0

local function put(piece)
  pieces, bytes = pieces + 1, bytes + #piece
  out[pieces] = piece
end

local function put_text(head, text)
  put(head .. pack('>I4', #text))
  put(text)
end

local function field(value, name, kind)
  local found = rawget(value, name)
  if type(found) == kind then return found end
end

local encode
local function encode_items(head, value, depth)
  put(head)
  local at, count = pieces, 0
  if head == '*' then
    while rawget(value, count + 1) ~= nil do
      count = count + 1
      encode(rawget(value, count), depth + 1)
    end
  else
    for key, item in next, value do
      encode(key, depth + 1)
      if head == '%' then encode(item, depth + 1) end
      count = count + (head == '%' and 2 or 1)
    end
  end
  out[at] = head .. pack('>I4', count)
end

local function encode_table(value, depth)
  local verbatim = field(value, 'verbatim_string', 'table')
  if field(value, 'err', 'string') then put_text('-', value.err)
  elseif field(value, 'ok', 'string') then put_text('+', value.ok)
  elseif field(value, 'double', 'number') then put(',' .. pack('>d', value.double))
  elseif field(value, 'big_number', 'string') then put_text('(', value.big_number)
  elseif verbatim and field(verbatim, 'format', 'string') and field(verbatim, 'string', 'string') then
    put_text('=', (verbatim.format:gsub('[^ -~]', ' ') .. '   '):sub(1, 3))
    put_text('', verbatim.string)
  elseif field(value, 'map', 'table') then encode_items('%', value.map, depth)
  elseif field(value, 'set', 'table') then encode_items('~', value.set, depth)
  else encode_items('*', value, depth) end
end

function encode(value, depth)
  local kind = type(value)
  items = items + 1
  if items > ${SCRIPT_LIMITS.replyItems} or depth > ${SCRIPT_LIMITS.replyDepth} then error() end
  if kind == 'string' then put_text('$', value)
  elseif kind == 'number' then put(':' .. pack('>d', value))
  elseif kind == 'table' then encode_table(value, depth)
  elseif kind == 'boolean' and resp == 3 then put(value and '#\1' or '#\0')
  elseif value == true then put(':' .. pack('>d', 1))
  else put('_') end
  if bytes > ${SCRIPT_LIMITS.replyBytes} then error() end
end
`;

/** The end of ARGV holds the source and the random seed, which is empty if only compiling. */
const RUN = String.raw`
local function describe(problem)
  local line = script_line()
  local text = type(problem) == 'table' and (field(problem, 'err', 'string') or 'ERR unknown error')
    or 'ERR ' .. located(tostring(problem), line)
  return (line or 0) .. ' ' .. text:sub(1, 65536)
end

getmetatable(_G).run = function()
  local seed = tonumber(table.remove(ARGV))
  local script, problem = loadstring(table.remove(ARGV), '@user_script')
  if not script then return 'I' .. problem end
  if not seed then return 'R_' end
  math.randomseed(seed)
  local ok, value = xpcall(script, describe)
  if not ok then return 'E' .. tostring(value) end
  put('R')
  return pcall(encode, value, 0) and concat(out) or 'L'
end
`;

/** The tables that the prelude changes. The engine makes them read-only. */
export const PRELUDE_TABLES = [
  '_G',
  'getmetatable(_G)',
  'redis',
  'string',
  'table',
  'math',
  'struct',
  'cjson',
  'cmsgpack',
];

/** Runs once, before the engine's memory is saved. */
export const PRELUDE = `
local pcall, pack, concat = pcall, struct.pack, table.concat
local select, tonumber, unpack = select, tonumber, unpack
${REDIS}${WIDE_INTEGERS}${ENCODE}${RUN}`;

/**
 * Runs a script. The result is `R` and a reply, `E` and the line and text of an error, `I` and a
 * compiler message, or `L` for a reply above the limits.
 */
export const RUN_SCRIPT = 'return getmetatable(_G).run()';
