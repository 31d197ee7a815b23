import { utf8Encode } from '../../stdx/bytes.js';
import { wordOf } from '../data/commands/arguments.js';
import { errorReply, OK, type Reply } from '../reply.js';
import {
  container,
  type CommandContext,
  type ListenerCommand,
} from '../server/listener-command.js';
import type { Scripts } from './scripts.js';

/** Builds `SCRIPT`, which manages the cache of one listener. */
export function scriptCommand(scripts: Scripts): ListenerCommand {
  const load = async (context: CommandContext): Promise<Reply> => {
    const { args, client } = context;
    // A new script can push others out of the cache, so this needs the same role as EVAL.
    requireRole(context, 'read');
    const sha = await scripts.load(args[2]!, client.parts.session);
    return typeof sha === 'string' ? utf8Encode(sha) : sha;
  };
  const flush = (context: CommandContext): Reply => {
    const { args } = context;
    if (args.length > 3 || (args.length === 3 && !['sync', 'async'].includes(wordOf(args[2]!))))
      return errorReply('ERR SCRIPT FLUSH only support SYNC|ASYNC option');
    // All users share the cache, so a reader must not empty it.
    requireRole(context, 'write');
    scripts.flush();
    return OK;
  };
  return container({ name: 'script', group: 'scripting' }, [
    { name: 'load', arity: 3, isBarrier: true, run: load },
    {
      name: 'exists',
      arity: -3,
      run: ({ args }) => args.slice(2).map((sha) => Number(scripts.has(sha))),
    },
    { name: 'flush', arity: -2, run: flush },
    // A script stops by itself, and never makes the server busy.
    { name: 'kill', arity: 2, run: () => errorReply('NOTBUSY No scripts in execution right now.') },
  ]);
}

/** @throws KvError if the caller lacks the role in the selected database */
function requireRole({ client, listener }: CommandContext, action: 'read' | 'write'): void {
  const refusal = client.access.refusal(action, listener.namespaces[client.database]!);
  if (refusal !== undefined) throw refusal;
}
