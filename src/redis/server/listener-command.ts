import type { Login } from '../../env/login.js';
import { byteText } from '../../stdx/byte-text.js';
import { utf8Decode } from '../../stdx/bytes.js';
import type { Client } from '../client.js';
import type { Args, CommandSpec } from '../data/command.js';
import { errorReply, type ErrorReply, type Reply } from '../reply.js';
import type { Listener } from './listener.js';

/** One use of a command that the listener answers itself. */
export interface Call {
  readonly args: Args;
  readonly client: Client;
  readonly listener: Listener;
}

/** A command that names no key: one about the connection, the server or a whole database. */
export interface ListenerCommand extends Pick<CommandSpec, 'name' | 'arity' | 'flags'> {
  readonly group: 'connection' | 'server' | 'generic' | 'cluster' | 'scripting';
  /** It starts after all earlier replies, and ends before any later command starts. */
  readonly isBarrier?: boolean;
  /** What happens inside MULTI. By default, the command is queued. */
  readonly inMulti?: 'runs' | 'refused';
  /** Their names have the form `client|id`. `run` is used only if no subcommand is given. */
  readonly subcommands?: readonly ListenerCommand[];
  /** A KvError that it throws becomes the reply. Only `no_auth` commands run without a login. */
  readonly run: (call: Call) => Reply | Promise<Reply>;
}

export type Command = CommandSpec | ListenerCommand;

/** A login, and the namespace of a database. */
export interface Database {
  readonly login: Login;
  readonly namespace: string;
}

export const SYNTAX_ERROR = errorReply('ERR syntax error');
export const NOT_AN_INTEGER = errorReply('ERR value is not an integer or out of range');

const WORD_BYTES = 128;

export function acceptsCount({ arity }: Pick<Command, 'arity'>, count: number): boolean {
  return arity < 0 ? count >= -arity : count === arity;
}

export function wrongArity(name: string): ErrorReply {
  return errorReply(`ERR wrong number of arguments for '${name}' command`);
}

/** Returns a name or an option in lower case. A long argument matches none. */
export function wordOf(arg: Uint8Array | undefined): string {
  return arg === undefined || arg.length > WORD_BYTES ? '' : byteText(arg).toLowerCase();
}

/** Returns the start of an argument, for an error message. */
export function shown(arg: Uint8Array | undefined, maxBytes = WORD_BYTES): string {
  return arg === undefined ? '' : utf8Decode(arg.subarray(0, maxBytes));
}

/** Parses a 64-bit integer as Redis does. Beyond 2^53 the result is rounded. */
export function integerOf(arg: Uint8Array | undefined): number | undefined {
  const text = wordOf(arg);
  if (!/^(0|-?[1-9]\d*)$/.test(text)) return undefined;
  return BigInt.asIntN(64, BigInt(text)) === BigInt(text) ? Number(text) : undefined;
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
    run: () => wrongArity(name),
    subcommands: [...subcommands, { name: 'help', arity: 2, run: () => help }].map((one) => ({
      ...one,
      group,
      flags: ['noscript'],
      name: `${name}|${one.name}`,
    })),
    ...command,
  };
}
