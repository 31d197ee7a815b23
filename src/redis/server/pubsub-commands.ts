import { arityError, type Args } from '../data/command.js';
import { wordOf } from '../data/commands/arguments.js';
import { wakeUpOf } from '../lock-channels.js';
import { errorReply, type Reply } from '../reply.js';
import { container, type CommandContext, type ListenerCommand } from './listener-command.js';

const CHANNELS_MAX = 1_024;
const group = 'pubsub';
const flags = ['pubsub', 'fast'];

/** The replies of a server without subscribers: a published message reaches nobody. */
export const PUBSUB_COMMANDS: readonly ListenerCommand[] = [
  { name: 'publish', arity: 3, group, flags, run: () => 0 },
  { name: 'spublish', arity: 3, group, flags, run: () => 0 },
  container({ name: 'pubsub', group }, [
    { name: 'channels', arity: -2, run: (context) => channels(context, 'pubsub|channels') },
    {
      name: 'shardchannels',
      arity: -2,
      run: (context) => channels(context, 'pubsub|shardchannels'),
    },
    { name: 'numsub', arity: -2, run: subscribers },
    { name: 'shardnumsub', arity: -2, run: subscribers },
    { name: 'numpat', arity: 2, run: () => 0 },
  ]),
];

/** Returns the command for a subscription to one lock's channel. For any other, there is none. */
export function lockSubscription(args: Args): ListenerCommand | undefined {
  if (args.length !== 2) return undefined;
  const name = wordOf(args[0]!);
  if (!/^s?(?:un)?subscribe$/.test(name) || wakeUpOf(args[1]!) === undefined) return undefined;
  const run = ({ client }: CommandContext): Reply => client.parts.channels.run(name, args[1]!);
  return { name, arity: 2, group, flags, inMulti: 'refused', run };
}

function channels({ args }: CommandContext, name: string): Reply {
  return args.length > 3 ? arityError(name) : [];
}

function subscribers({ args }: CommandContext): Reply {
  if (args.length > 2 + CHANNELS_MAX)
    return errorReply(`ERR PUBSUB takes at most ${CHANNELS_MAX} channels`);
  return args.slice(2).flatMap((channel): Reply[] => [channel, 0]);
}
