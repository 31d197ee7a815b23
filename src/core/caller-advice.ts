import type { ErrorCode, KvError } from './errors.js';

/**
 * Advice about the caller's own settings, as a command takes them and as a program does. A server
 * cannot tell the two apart, so every release words it for commands. Never change that wording: the
 * library recognises it.
 */
export const CALLER_ADVICE = {
  useTls: {
    code: 'KV_FORBIDDEN',
    command: 'Pass --ca and --cert, or choose a context: kv context use NAME.',
    program: 'Pass tls: { ca, cert, key }, or tls: { ca } with user and password.',
  },
  omitTls: {
    code: 'KV_UNREACHABLE',
    command: 'choose a context without TLS',
    program: 'leave out the options tls and loadTls',
  },
  checkAuthority: {
    code: 'KV_UNREACHABLE',
    command: 'Check the context (kv context list) or pass --ca FILE.',
    program: "Pass the contents of the cluster's ca.crt as tls.ca.",
  },
  logIn: {
    code: 'KV_FORBIDDEN',
    command: 'pass --cert, or --user with a password',
    program: 'pass tls.cert and tls.key, or user and password',
  },
  checkCertificate: { code: 'KV_FORBIDDEN', command: 'Check --cert', program: 'Check tls.cert' },
  useNode: { code: 'KV_USAGE', command: 'use a node, such as -e', program: 'use a node, such as' },
  takeSnapshot: {
    code: 'KV_CHANGES_GAP',
    command: 'start again with --snapshot and without the cursor',
    program: 'start again with snapshot: true and without the cursor',
  },
} as const satisfies Record<string, { code: ErrorCode; command: string; program: string }>;

/** These commands show the CLI's login, which says nothing about a program's. */
const LOGIN_HINTS = ['kv context list', 'kv whoami'];

/** Matches the output of `quoteBytes`. */
const QUOTED = String.raw`(?:"(?:[^"\\]|\\.)*"|0x[\da-f.]*)`;

/** The refusals of `transaction.ts` that quote a stored value, which must not reach a program's log. */
const WITHOUT_VALUES = (
  [
    [`is ${QUOTED}, not ${QUOTED}`, 'has another value'],
    [String.raw`is -?\d+, but must be`, 'is not'],
    [`holds ${QUOTED}, which`, 'holds a value that'],
    [String.raw`is -?\d+: adding`, 'is too far from zero: adding'],
  ] as const
).map(([words, instead]) => [new RegExp(`^(${QUOTED}) ${words}`), `$1 ${instead}`] as const);

/**
 * Rewords an error for a program: it advises the program's options, and quotes no value. It changes
 * the error itself, which keeps its class.
 */
export function adviseProgram(error: KvError): KvError {
  let { message } = error;
  for (const { code, command, program } of Object.values(CALLER_ADVICE))
    if (code === error.code) message = message.replace(command, program);
  for (const [pattern, instead] of WITHOUT_VALUES) message = message.replace(pattern, instead);
  if (message !== error.message) {
    // Node.js prints an error's stack, which has its own copy of the message.
    if (error.stack !== undefined) error.stack = error.stack.replace(error.message, () => message);
    error.message = message;
  }
  return Object.assign(error, { hints: error.hints.filter((hint) => !LOGIN_HINTS.includes(hint)) });
}
