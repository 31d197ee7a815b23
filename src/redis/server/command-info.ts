import { utf8Encode } from '../../stdx/bytes.js';
import { hasValidArity, type Args } from '../data/command.js';
import { SYNTAX_ERROR, wordOf } from '../data/commands/arguments.js';
import { errorReply, type Reply } from '../reply.js';
import {
  container,
  numberOf,
  type CommandContext,
  type Command,
  type ListenerCommand,
} from './listener-command.js';

const NAMES_MAX = 1_024;
/** Each of these flags is also a category of Redis's access control. */
const CATEGORIES: Readonly<Record<string, string>> = { write: 'write', readonly: 'read' };
const GROUP_CATEGORIES: Readonly<Record<Command['group'], readonly string[]>> = {
  string: ['string'],
  generic: ['keyspace'],
  hash: ['hash'],
  transactions: ['transaction'],
  scripting: ['scripting'],
  connection: ['connection'],
  pubsub: ['pubsub'],
  server: [],
  cluster: [],
};

/** Builds COMMAND, which describes the commands of the table. */
export function commandInfo(table: ReadonlyMap<string, Command>): ListenerCommand {
  const withSubcommands = (): Command[] =>
    [...table.values()].flatMap((command) => [command, ...subcommandsOf(command)]);
  const all = (): Reply => [...table.values()].map(infoOf);
  const info = ({ args }: CommandContext): Reply => {
    if (args.length === 2) return all();
    if (args.length > 2 + NAMES_MAX)
      return errorReply(`ERR COMMAND INFO takes at most ${NAMES_MAX} names`);
    const byName = new Map(withSubcommands().map((command) => [command.name, command]));
    const named = args.slice(2).map((name) => byName.get(wordOf(name)));
    return named.map((command) => (command === undefined ? null : infoOf(command)));
  };
  const list = ({ args }: CommandContext): Reply =>
    args.length > 2 ? SYNTAX_ERROR : withSubcommands().map(({ name }) => utf8Encode(name));
  const getKeys = ({ args }: CommandContext): Reply =>
    keysOf(table.get(wordOf(args[2]!)), args.slice(2));
  // DOCS is left out: after its refusal, redis-cli uses its own hints, which are complete.
  return container({ name: 'command', group: 'server', arity: -1, run: all }, [
    { name: 'count', arity: 2, run: () => table.size },
    { name: 'info', arity: -2, run: info },
    { name: 'list', arity: -2, run: list },
    { name: 'getkeys', arity: -3, run: getKeys },
  ]);
}

function subcommandsOf(command: Command): readonly Command[] {
  return 'run' in command ? (command.subcommands ?? []) : [];
}

function infoOf(command: Command): Reply {
  const { name, arity, flags, group } = command;
  const status = (text: string): Reply => ({ kind: 'status', text });
  const categories = [
    ...flags.flatMap((flag) => CATEGORIES[flag] ?? []),
    ...GROUP_CATEGORIES[group],
    flags.includes('fast') ? 'fast' : 'slow',
  ];
  return [
    utf8Encode(name),
    arity,
    flags.map(status),
    ...('keys' in command ? command.keys : [0, 0, 0]),
    categories.map((category) => status(`@${category}`)),
    // Tips and key specifications matter only with several shards.
    [],
    [],
    subcommandsOf(command).map(infoOf),
  ];
}

function keysOf(command: Command | undefined, args: Args): Reply {
  if (command === undefined) return errorReply('ERR Invalid command specified');
  const isScript = command.name.startsWith('eval');
  const [first, last, step] = 'keys' in command ? command.keys : [0, 0, 0];
  if (first === 0 && !isScript) return errorReply('ERR The command has no key arguments');
  if (!hasValidArity(command, args))
    return errorReply('ERR Invalid number of arguments specified for command');
  if (isScript) {
    const count = numberOf(args[2]!) ?? 0;
    return count < 0 || 3 + count > args.length ? [] : args.slice(3, 3 + count);
  }
  const end = last < 0 ? args.length + last : last;
  return args.slice(first, end + 1).filter((_, i) => i % step === 0);
}
