import type { CallerAccess } from '../../env/caller-access.js';
import { utf8Decode } from '../../stdx/bytes.js';
import type { Client } from '../client.js';
import { arityError, type Args, type CommandSpec } from '../data/command.js';
import { integerOf } from '../data/commands/arguments.js';
import type { Staleness } from '../input-age.js';
import type { Reply } from '../reply.js';
import type { Listener } from './listener.js';

/** One use of a command that the listener answers itself. */
export interface CommandContext {
  readonly args: Args;
  readonly client: Client;
  readonly listener: Listener;
  readonly staleness: Staleness;
}

/** A command that names no key: one about the connection, the server or a whole database. */
export interface ListenerCommand extends Pick<CommandSpec, 'name' | 'arity' | 'flags'> {
  readonly group: 'connection' | 'server' | 'generic' | 'cluster' | 'scripting' | 'pubsub';
  /** It starts after all earlier replies, and ends before any later command starts. */
  readonly isBarrier?: boolean;
  /** What happens inside MULTI. By default, the command is queued. */
  readonly inMulti?: 'runs' | 'refused';
  /** Their names have the form `client|id`. `run` is used only if no subcommand is given. */
  readonly subcommands?: readonly ListenerCommand[];
  /** A KvError that it throws becomes the reply. Only `no_auth` commands run without a login. */
  readonly run: (context: CommandContext) => Reply | Promise<Reply>;
}

export type Command = CommandSpec | ListenerCommand;

/** A caller's access, and the namespace of a database. */
export interface Database {
  readonly access: CallerAccess;
  readonly namespace: string;
}

/** The most of a client's text that an error message repeats. */
export const SHOWN_BYTES = 128;

/** Returns the start of an argument, for an error message. */
export function shown(arg: Uint8Array | undefined, maxBytes = SHOWN_BYTES): string {
  return arg === undefined ? '' : utf8Decode(arg.subarray(0, maxBytes));
}

/** Parses a 64-bit integer. Beyond 2^53 the result is rounded. */
export function numberOf(arg: Uint8Array): number | undefined {
  const integer = integerOf(arg);
  return integer === undefined ? undefined : Number(integer);
}

/** Builds a command that needs one of these subcommands, and adds HELP to them. */
export function container(
  command: Pick<ListenerCommand, 'name' | 'group'> & Partial<ListenerCommand>,
  subcommands: readonly Omit<ListenerCommand, 'group' | 'flags'>[],
): ListenerCommand {
  const { name, group } = command;
  const lines = [
    `${name.toUpperCase()} <subcommand> [<arg> ...]. Subcommands are:`,
    ...[...subcommands, { name: 'help' }].map((one) => one.name.toUpperCase()),
  ];
  const help = lines.map((text): Reply => ({ kind: 'status', text }));
  return {
    arity: -2,
    flags: [],
    run: () => arityError(name),
    subcommands: [...subcommands, { name: 'help', arity: 2, run: () => help }].map((one) => ({
      ...one,
      group,
      flags: ['noscript'],
      name: `${name}|${one.name}`,
    })),
    ...command,
  };
}
