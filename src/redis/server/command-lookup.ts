import { byteText } from '../../stdx/byte-text.js';
import { DATA_COMMANDS } from '../data/command-table.js';
import { hasValidArity, arityError, type Args } from '../data/command.js';
import { wordOf } from '../data/commands/arguments.js';
import { missingCommandAdvice } from '../missing-commands.js';
import { errorReply, type ErrorReply } from '../reply.js';
import { CLUSTER_COMMANDS } from './cluster-commands.js';
import { commandInfo } from './command-info.js';
import { CONNECTION_COMMANDS } from './connection-commands.js';
import { DATABASE_COMMANDS } from './database-commands.js';
import { shown, SHOWN_BYTES, type Command, type ListenerCommand } from './listener-command.js';
import { lockSubscription } from './pubsub-commands.js';
import { SERVER_COMMANDS } from './server-commands.js';

const NAME_BYTES = 32;

/** All commands that a listener knows, by name. */
export class CommandLookup {
  /** Holds each name in both cases, which spares most commands a conversion. */
  readonly #bySpelling = new Map<string, Command>();

  constructor(more: readonly ListenerCommand[]) {
    const table = new Map<string, Command>(DATA_COMMANDS);
    const own = [CONNECTION_COMMANDS, SERVER_COMMANDS, CLUSTER_COMMANDS, DATABASE_COMMANDS, more];
    for (const command of [...own.flat(), commandInfo(table)]) table.set(command.name, command);
    for (const [name, command] of table)
      this.#bySpelling.set(name, command).set(name.toUpperCase(), command);
  }

  named(name: Uint8Array | undefined): Command | undefined {
    if (name === undefined || name.length > NAME_BYTES) return undefined;
    const text = byteText(name);
    return this.#bySpelling.get(text) ?? this.#bySpelling.get(text.toLowerCase());
  }
}

/** Returns the command or subcommand to run, or the error for a wrong name or arity. */
export function resolve(named: Command | undefined, args: Args): Command | ErrorReply {
  if (named === undefined) return lockSubscription(args) ?? unknownCommand(args);
  // The session checks the arity of its commands, because a wrong one can end a transaction.
  if (!('run' in named)) return named;
  let command: Command | undefined = named;
  if (named.subcommands !== undefined && args.length > 1) {
    const name = `${named.name}|${wordOf(args[1]!)}`;
    command = named.subcommands.find((one) => one.name === name);
  }
  if (command === undefined)
    return errorReply(
      `ERR unknown subcommand '${shown(args[1])}'. Try ${named.name.toUpperCase()} HELP.`,
    );
  return hasValidArity(command, args) ? command : arityError(command.name);
}

function unknownCommand(args: Args): ErrorReply {
  let start = '';
  for (let at = 1; at < args.length && start.length < SHOWN_BYTES; at++)
    start += `'${shown(args[at], SHOWN_BYTES - start.length)}' `;
  const advice = missingCommandAdvice(shown(args[0]).toLowerCase());
  return errorReply(
    `ERR unknown command '${shown(args[0])}', with args beginning with: ${start}${advice}`,
  );
}
