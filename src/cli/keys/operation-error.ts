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

/** Prefixes an operation's error with the key and what failed. */
export function operationError(error: KvError, operation: Operation): KvError {
  // A usage error is not specific to the key.
  if (error.row.exit === 2) return error;
  const verb = error.outcome === 'unknown' ? 'may have been' : 'was not';
  const subject = operation.kind === 'txn' ? 'the transaction' : showKey(operation.key);
  // The replicas and the outcome are printed separately.
  const brief = (error.replicas.length > 0 ? error.brief : undefined) ?? error.message;
  // The subject already names the key.
  const reason = operation.kind === 'txn' ? brief : withoutKey(brief, operation.key);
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
