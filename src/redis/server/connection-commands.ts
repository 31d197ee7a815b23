import { expected } from '../../core/errors.js';
import { byteText } from '../../stdx/byte-text.js';
import { utf8Decode, utf8Encode } from '../../stdx/bytes.js';
import { eachIndex, type Steps } from '../../stdx/steps.js';
import { loginFailure, type Client } from '../client.js';
import { arityError, type Args } from '../data/command.js';
import { NOT_AN_INTEGER, SYNTAX_ERROR, wordOf } from '../data/commands/arguments.js';
import { TimeSlice } from '../data/time-slice.js';
import { LISTENER_LIMITS } from '../listener-limits.js';
import { errorReply, isErrorReply, mapReply, OK, type ErrorReply, type Reply } from '../reply.js';
import {
  container,
  numberOf,
  shown,
  type CommandContext,
  type ListenerCommand,
} from './listener-command.js';
import { REDIS_VERSION } from './listener.js';

const PONG: Reply = { kind: 'status', text: 'PONG' };
const DEFAULT_USER = 'default';
const WRONG_PASSWORD = 'WRONGPASS invalid username-password pair or user is disabled.';
const NO_PASSWORD = errorReply(
  'ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?',
);
const HELLO_NEEDS_LOGIN =
  'NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time';
const LABEL_BYTES = 1_024;
const CLIENT_TYPES = ['normal', 'master', 'replica', 'slave', 'pubsub'];

const group = 'connection';
const flags = ['noscript', 'fast'];
const beforeLogin = { group, flags: [...flags, 'no_auth'], isBarrier: true } as const;

export const CONNECTION_COMMANDS: readonly ListenerCommand[] = [
  { name: 'hello', arity: -1, inMulti: 'refused', run: hello, ...beforeLogin },
  { name: 'auth', arity: -2, inMulti: 'refused', run: auth, ...beforeLogin },
  { name: 'quit', arity: -1, inMulti: 'runs', run: quit, ...beforeLogin },
  { name: 'reset', arity: 1, inMulti: 'runs', run: reset, ...beforeLogin },
  { name: 'select', arity: 2, group, flags, isBarrier: true, inMulti: 'refused', run: select },
  { name: 'wait', arity: 3, group: 'generic', flags: ['noscript'], isBarrier: true, run: wait },
  { name: 'ping', arity: -1, group, flags: ['fast'], run: ping },
  { name: 'echo', arity: 2, group, flags: ['fast'], run: ({ args }) => args[1]! },
  container({ name: 'client', group }, [
    { name: 'id', arity: 2, run: ({ client }) => client.parts.id },
    { name: 'setname', arity: 3, run: setName },
    { name: 'getname', arity: 2, run: ({ client: { name } }) => (name ? utf8Encode(name) : null) },
    { name: 'setinfo', arity: 4, run: setInfo },
    { name: 'info', arity: 2, run: (context) => describe([context.client], context) },
    { name: 'list', arity: -2, run: listClients },
  ]),
];

function ping({ args }: CommandContext): Reply {
  return args.length > 2 ? arityError('ping') : (args[1] ?? PONG);
}

async function hello({ args, client }: CommandContext): Promise<Reply> {
  const protocol = args.length > 1 ? numberOf(args[1]!) : client.protocol;
  if (protocol === undefined)
    return errorReply('ERR Protocol version is not an integer or out of range');
  if (protocol !== 2 && protocol !== 3) return errorReply('NOPROTO unsupported protocol version');
  let credentials: Args | undefined;
  let name: string | ErrorReply = client.name;
  for (let at = 2; at < args.length; at++) {
    const option = wordOf(args[at]!);
    if (option === 'auth' && at + 2 < args.length) credentials = [args[++at]!, args[++at]!];
    else if (option === 'setname' && at + 1 < args.length) name = labelOf(args[++at]!);
    else return errorReply(`ERR Syntax error in HELLO option '${shown(args[at])}'`);
    if (isErrorReply(name)) return name;
  }
  const loggedIn = await (credentials === undefined
    ? ensureLogin(client)
    : logIn(client, credentials));
  if (isErrorReply(loggedIn)) return loggedIn;
  client.name = name;
  client.protocol = protocol;
  return mapReply({
    server: 'redis',
    version: REDIS_VERSION,
    proto: protocol,
    id: client.parts.id,
    mode: 'standalone',
    role: 'master',
    modules: [],
  });
}

async function ensureLogin(client: Client): Promise<Reply> {
  try {
    if (!client.isLoggedIn) await client.logIn();
    return OK;
  } catch (error) {
    return loginFailure(expected(error), HELLO_NEEDS_LOGIN);
  }
}

function auth({ args, client }: CommandContext): Reply | Promise<Reply> {
  return args.length > 3 ? SYNTAX_ERROR : logIn(client, args.slice(1));
}

/** Takes a password, or a user and a password. */
async function logIn(client: Client, [first, second]: Args): Promise<Reply> {
  const namesUser = second !== undefined;
  const user = namesUser ? shown(first) : DEFAULT_USER;
  const password = utf8Decode(second ?? first ?? new Uint8Array(0));
  try {
    // An anonymous login means that the cluster ignores passwords. Answer as a Redis without one.
    const isAccepted = await client.logIn(
      { user, password },
      (access) => access.user !== undefined || (namesUser && user === DEFAULT_USER),
    );
    if (isAccepted) return OK;
    return namesUser ? errorReply(WRONG_PASSWORD) : NO_PASSWORD;
  } catch (error) {
    return loginFailure(expected(error), WRONG_PASSWORD);
  }
}

function quit({ client }: CommandContext): Reply {
  client.isClosing = true;
  return OK;
}

function reset({ client }: CommandContext): Reply {
  client.parts.session.reset();
  client.logOut();
  client.protocol = 2;
  client.database = 0;
  client.name = '';
  return { kind: 'status', text: 'RESET' };
}

function select({ args, client }: CommandContext): Reply {
  const database = numberOf(args[1]!);
  if (database === undefined) return NOT_AN_INTEGER;
  if (database !== (database | 0))
    return errorReply('ERR value is out of range, value must between -2147483648 and 2147483647');
  if (database < 0 || database >= LISTENER_LIMITS.databases)
    return errorReply('ERR DB index is out of range');
  client.database = database;
  return OK;
}

/** As a barrier, WAIT starts once the earlier writes are durable. A standalone server has no replicas. */
function wait({ args }: CommandContext): Reply {
  if (numberOf(args[1]!) === undefined) return NOT_AN_INTEGER;
  const timeoutMs = numberOf(args[2]!);
  if (timeoutMs === undefined) return errorReply('ERR timeout is not an integer or out of range');
  return timeoutMs < 0 ? errorReply('ERR timeout is negative') : 0;
}

function setName({ args, client }: CommandContext): Reply {
  const name = labelOf(args[2]!);
  if (isErrorReply(name)) return name;
  client.name = name;
  return OK;
}

function setInfo({ args, client }: CommandContext): Reply {
  const attribute = wordOf(args[2]!);
  if (attribute !== 'lib-name' && attribute !== 'lib-ver')
    return errorReply(`ERR Unrecognized option '${shown(args[2])}'`);
  const value = labelOf(args[3]!, shown(args[2]));
  if (isErrorReply(value)) return value;
  client[attribute === 'lib-name' ? 'libraryName' : 'libraryVersion'] = value;
  return OK;
}

/** Checks a text that CLIENT LIST shows between spaces. */
function labelOf(arg: Uint8Array, subject = 'Client names'): string | ErrorReply {
  if (arg.length > LABEL_BYTES)
    return errorReply(`ERR ${subject} cannot be longer than ${LABEL_BYTES} bytes.`);
  const text = byteText(arg);
  if (/^[!-~]*$/.test(text)) return text;
  return errorReply(`ERR ${subject} cannot contain spaces, newlines or special characters.`);
}

function listClients(context: CommandContext): Reply | Promise<Reply> {
  const { args, client, listener } = context;
  const own = [...listener.clients].filter(
    (other) => other.isLoggedIn && other.access.user === client.access.user,
  );
  if (args.length === 2) return describe(own, context);
  const filter = wordOf(args[2]!);
  if (filter === 'type' && args.length === 4) {
    const type = wordOf(args[3]!);
    if (CLIENT_TYPES.includes(type)) return describe(type === 'normal' ? own : [], context);
    return errorReply(`ERR Unknown client type '${shown(args[3])}'`);
  }
  if (filter !== 'id' || args.length === 3) return SYNTAX_ERROR;
  return new TimeSlice(listener.clock).run(describeListed(own, context));
}

function* describeListed(own: readonly Client[], context: CommandContext): Steps<Reply> {
  const { args } = context;
  // A set of all the arguments could be large enough to hold the event loop while it grows.
  const unlisted = new Set(own.map(({ parts }) => parts.id));
  let invalid = 0;
  yield* eachIndex(args.length - 3, (at) => {
    const id = numberOf(args[3 + at]!);
    if (id === undefined) invalid += 1;
    else unlisted.delete(id);
  });
  if (invalid > 0) return errorReply('ERR Invalid client ID');
  return describe(
    own.filter(({ parts }) => !unlisted.has(parts.id)),
    context,
  );
}

/** Some libraries fail on a missing field, so those that kv has no use for are zero. */
function describe(clients: readonly Client[], { listener }: CommandContext): Reply {
  const nowMs = listener.clock.monotonicMs();
  const secondsSince = (ms: number): number => Math.floor((nowMs - ms) / 1000);
  const lines = clients.map((client) => {
    const { id, address, localAddress, openedMs, session } = client.parts;
    return [
      `id=${id} addr=${address} laddr=${localAddress} fd=0 name=${client.name}`,
      `age=${secondsSince(openedMs)} idle=${secondsSince(client.lastCommandMs)}`,
      `flags=${session.queued === undefined ? 'N' : 'x'} db=${client.database}`,
      `sub=0 psub=0 ssub=0 multi=${session.queued ?? -1}`,
      'qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=0 tot-mem=0 events=r',
      `cmd=${client.lastCommand} user=${client.user} redir=-1 resp=${client.protocol}`,
      `lib-name=${client.libraryName} lib-ver=${client.libraryVersion}\n`,
    ].join(' ');
  });
  return { kind: 'verbatim', text: lines.join('') };
}
