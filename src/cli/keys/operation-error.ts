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

/** Levels that may need more replicas than quorum. */
const STRICT: ReadonlySet<string> = new Set(['all', 'three', 'two', 'each-quorum']);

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
  const list = reason.lastIndexOf(` (${first.node} `);
  const end = list === -1 ? -1 : reason.indexOf(')', list);
  return end === -1 ? reason : reason.slice(0, list) + reason.slice(end + 1);
}

function hintsFor(error: KvError, operation: Operation): readonly string[] {
  const { kind, key, level, given, operands } = operation;
  if (error.code === 'KV_TOO_MANY_SIBLINGS')
    return [
      keyCommand('kv siblings show', key, { flags: readFlags(given) }),
      'kv help siblings resolve',
    ];
  // A serial write has no lower level, and the suggestion would lose its conditions.
  if (operation.id !== undefined || kind === 'txn') return error.hints;
  // A cluster that waits for its initial nodes names no replicas, and refuses every level.
  const tooFew =
    (error.code === 'KV_UNAVAILABLE' && error.replicas.length > 0) ||
    error.code.endsWith('_TIMEOUT') ||
    fewDisksFull(error);
  if (!tooFew || level === undefined || !STRICT.has(level)) return error.hints;
  // Users paste suggested commands, so never suggest a delete.
  if (operands === undefined || kind === 'delete') return error.hints;
  return [
    keyCommand(`kv ${kind}`, key, { operands, flags: [...given, '-c quorum'] }),
    ...error.hints,
  ];
}

/** Whether a majority of replicas has disk space, so that quorum can succeed. */
function fewDisksFull({ code, replicas }: KvError): boolean {
  const full = replicas.filter(({ state }) => state === 'disk full').length;
  return code === 'KV_DISK_FULL' && 2 * full < replicas.length;
}
