import { KvError } from '../../core/errors.js';
import { quoteBytes } from '../../core/quote-bytes.js';
import { keyCommand, showKey } from '../output/show-key.js';
import { readFlags } from './given-flags.js';

export interface Operation {
  readonly kind: 'get' | 'exists' | 'put' | 'delete' | 'add' | 'txn';
  /** The id of a serial write, and whether it came from --id. */
  readonly id?: { readonly text: string; readonly isGiven: boolean } | undefined;
  readonly key: Uint8Array;
  /** The level given, or undefined for the default, quorum. */
  readonly level: string | undefined;
  /** Flags to repeat in a suggested command, such as `-n orders`. */
  readonly given: readonly string[];
  /**
   * Arguments after the key that repeat the operation; undefined if they cannot be typed, as with a
   * value from standard input.
   */
  readonly operands: readonly string[] | undefined;
}

/** The past participle of each operation. */
export const DONE = {
  get: 'read',
  exists: 'read',
  put: 'written',
  delete: 'deleted',
  add: 'changed',
  txn: 'applied',
} as const;

/**
 * The title and outcome that coordinators put around the reason. The CLI prints them, and the
 * replicas, separately.
 */
const TITLE = /^[a-z ]{1,20}: /;
const TAILS = [
  '; it may still apply; a retry is safe',
  '; it may still apply',
  '; it was not applied',
];

/** Prefixes an operation's error with the key and what failed. */
export function operationError(error: KvError, operation: Operation): KvError {
  // A usage error is not specific to the key.
  if (error.row.exit === 2) return error;
  // A write with an id must not be repeated blindly, so stress that it may have applied.
  const maybe = operation.id === undefined ? 'may not be' : 'may have been';
  const verb = error.outcome === 'unknown' ? maybe : 'was not';
  const subject = operation.kind === 'txn' ? 'the transaction' : showKey(operation.key);
  // The subject already names the key.
  const reason =
    operation.kind === 'txn' ? shortReason(error) : withoutKey(shortReason(error), operation.key);
  const { id } = operation;
  const retryFlag =
    error.outcome === 'unknown' && id?.isGiven === false ? `--id ${id.text}` : undefined;
  const headline = `${subject} ${verb} ${DONE[operation.kind]}: ${reason}`;
  return new KvError(error.code, headline, {
    outcome: error.outcome,
    replicas: error.replicas,
    hints: retryFlag === undefined ? hintsFor(error, operation) : [...error.hints, retryFlag],
    condition: error.condition,
    trace: error.trace,
    retryAfterMs: error.retryAfterMs,
    unsafeRetry: retryFlag && `Repeat the command only with ${retryFlag}.`,
    cause: error,
  });
}

function withoutKey(reason: string, key: Uint8Array): string {
  const name = `${quoteBytes(key)} `;
  return reason.startsWith(name) ? `it ${reason.slice(name.length)}` : reason;
}

/** Extracts the reason, such as `all needs 3 of 3 replicas, 2 are alive`. */
function shortReason({ message, replicas }: KvError): string {
  const [first] = replicas;
  if (first === undefined) return message;
  let reason = message.replace(TITLE, '');
  for (const tail of TAILS) if (reason.endsWith(tail)) reason = reason.slice(0, -tail.length);
  const list = reason.indexOf(` (${first.node} `);
  // A replica's own message can contain parentheses, so the list ends after the last of them.
  let after = list;
  for (const { detail = '' } of replicas) {
    const at = reason.indexOf(detail, after);
    if (at !== -1) after = at + detail.length;
  }
  const end = list === -1 ? -1 : reason.indexOf(')', after);
  return end === -1 ? reason : reason.slice(0, list) + reason.slice(end + 1);
}

function hintsFor(error: KvError, operation: Operation): readonly string[] {
  const { kind, key, level, given, operands } = operation;
  if (error.code === 'KV_TOO_MANY_SIBLINGS')
    return [
      keyCommand('kv siblings show', key, { flags: readFlags(given) }),
      'kv help siblings resolve',
    ];
  // The coordinator names a level only if the replicas that it can reach would meet it.
  const other = error.hints.find((hint) => hint.startsWith('-c '));
  const rest = error.hints.filter((hint) => hint !== other);
  // A suggested command would lose the conditions of a serial write.
  if (other === undefined || operation.id !== undefined || kind === 'txn') return rest;
  // Users paste suggested commands, so never suggest a delete.
  if (operands === undefined || kind === 'delete') return level === undefined ? error.hints : rest;
  return [keyCommand(`kv ${kind}`, key, { operands, flags: [...given, other] }), ...rest];
}
