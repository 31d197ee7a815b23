import { Errors } from '@oclif/core';
import { KvError } from '../../core/errors.js';
import { errorMessage } from '../../stdx/as-error.js';

/** Exit codes that have no error code. The error table defines the rest. */
export const EXIT = {
  done: 0,
  /** The watched plan was cancelled, either during or before the watch. */
  cancelled: 1,
  /** `sim run`: a rule was violated. `bench`: a read was wrong. */
  ruleBroken: 1,
  /** `get` and `exists`: a key was not found. */
  notFound: 3,
  /** `get`: a key has several siblings. */
  siblings: 4,
  /** `status --fail-on`, `cluster upgrade --check`, `node safe-to-stop`, `bench --p99`: not as wanted. */
  belowHealth: 5,
  /** `storage verify`: data is inconsistent with the records, or unreadable. `mirror --verify`: the copy differs. */
  damaged: 5,
  /** `import` and `--batch`: some rows were rejected, and the others were processed. */
  rejected: 65,
  /** `storage verify`: some of the requested data was not checked. `bench`: operations failed. */
  unverified: 75,
  /** `status --until`, `node safe-to-stop --wait`, `cluster restart`: a wait timed out. */
  deadline: 124,
  /** SIGINT, as a shell reports it. */
  interrupted: 130,
  /** SIGPIPE, as a shell reports it: the reader closed the pipe before the outcome was known. */
  unread: 141,
} as const;

/** Thrown when the user presses Ctrl-C. Only the outcome, if known, is printed. */
export class Interrupted extends Error {
  /** For example, `nothing was done`. */
  readonly outcome: string | undefined;

  constructor(outcome?: string) {
    super('interrupted');
    this.name = 'Interrupted';
    this.outcome = outcome;
  }
}

/** Overrides the exit code of a coded error. */
export class ExitWith extends Error {
  readonly exit: number;
  override readonly cause: KvError;

  constructor(exit: number, cause: KvError) {
    super(cause.message);
    this.name = 'ExitWith';
    this.exit = exit;
    this.cause = cause;
  }
}

/** The error to show the user, and the exit code. */
export interface Failure {
  readonly error: KvError;
  readonly exit: number;
}

/**
 * Converts any thrown value to a coded error and an exit code. Unexpected errors become
 * KV_INTERNAL.
 */
export function failureOf(thrown: unknown): Failure {
  if (thrown instanceof ExitWith) return { error: thrown.cause, exit: thrown.exit };
  if (thrown instanceof KvError) return { error: thrown, exit: thrown.row.exit };
  const message = errorMessage(thrown);
  // Errors from oclif are usage errors.
  const code = thrown instanceof Errors.CLIError ? 'KV_USAGE' : 'KV_INTERNAL';
  const error = new KvError(code, message, { cause: thrown });
  return { error, exit: error.row.exit };
}
