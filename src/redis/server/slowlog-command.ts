import { rolesScopeOf, visibleTo, type SlowRequest } from '../../core/views/slow-views.js';
import { concatBytes, utf8Encode } from '../../stdx/bytes.js';
import { arityError, type Args } from '../data/command.js';
import { errorReply, OK, type Reply } from '../reply.js';
import { container, numberOf, type CommandContext, type Command } from './listener-command.js';

const DEFAULT_COUNT = 10;

export const SLOWLOG_COMMAND = container({ name: 'slowlog', group: 'server' }, [
  { name: 'get', arity: -2, isBarrier: true, run: getEntries },
  {
    name: 'len',
    arity: 2,
    isBarrier: true,
    run: ({ listener, client }) => listener.slow?.latest(client.user).length ?? 0,
  },
  { name: 'reset', arity: 2, isBarrier: true, run: reset },
]);

/** Returns the only argument that the record keeps. Any other may be a value or a password. */
export function firstKeyOf(command: Command, args: Args): Uint8Array | undefined {
  if ('run' in command) return undefined;
  if (command.group === 'scripting')
    return ((args[2] && numberOf(args[2])) ?? 0) > 0 ? args[3] : undefined;
  return command.keys[0] > 0 ? args[command.keys[0]] : undefined;
}

function reset({ listener, client }: CommandContext): Reply {
  listener.slow?.reset(client.user);
  return OK;
}

async function getEntries({ args, listener, client }: CommandContext): Promise<Reply> {
  if (args.length > 3) return arityError('slowlog|get');
  const count = args[2] === undefined ? DEFAULT_COUNT : numberOf(args[2]);
  if (count === undefined || count < -1)
    return errorReply('ERR count should be greater than or equal to -1');
  const { user, access } = client;
  const entries = (await listener.slow?.shownTo(user)) ?? [];
  return entries.slice(0, count === -1 ? undefined : count).map(({ id, request }) => {
    const mayRead = access.mayRead(rolesScopeOf(request));
    const shown = visibleTo({ user, mayRead, mayOperate: false }, request);
    return [
      id,
      Math.floor(request.atMs / 1000),
      Math.round(request.tookMs * 1000),
      wordsOf(shown),
      // Libraries such as Jedis parse this as HOST:PORT.
      utf8Encode(/:\d+$/.test(shown.client) ? shown.client : `${shown.client}:0`),
      utf8Encode(shown.clientName ?? ''),
    ];
  });
}

function wordsOf({ operation, key, keyBytes }: SlowRequest): Uint8Array[] {
  const words = [utf8Encode(operation.toUpperCase())];
  if (key === undefined) return keyBytes > 0 ? [...words, utf8Encode('(hidden)')] : words;
  const rest = keyBytes > key.length ? `... (${keyBytes - key.length} more bytes)` : '';
  return [...words, concatBytes(key, utf8Encode(rest))];
}
