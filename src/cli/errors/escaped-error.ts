import { Errors } from '@oclif/core';
import { KvError } from '../../core/errors.js';
import { isSwitchedOn } from '../../stdx/variables.js';
import { earlyFlags } from '../early-flags.js';
import { colourPaint, plainPaint, wantsColour } from '../output/colour.js';
import { terminalText } from '../output/terminal-text.js';
import { errorText } from './error-text.js';
import { failureOf, type Failure } from './exit-codes.js';
import { usageError } from './usage-error.js';

/**
 * Prints an uncaught error, such as a plugin's, in the standard format and returns the exit code.
 */
export function reportEscaped(thrown: unknown, argv: readonly string[]): number {
  if (thrown instanceof Errors.ExitError) return thrown.oclif.exit ?? 0;
  const known = usageError(thrown, { command: '', argv: [], flags: {} }) ?? cacheError(thrown);
  const failure: Failure = failureOf(known ?? thrown);
  const { stderr, env } = process;
  const paint = wantsColour(earlyFlags(argv).colour, stderr, env) ? colourPaint : plainPaint;
  const options = { width: 80, paint, writes: false, debug: isSwitchedOn(env, 'KV_DEBUG') };
  stderr.write(terminalText(errorText(failure.error, options), stderr));
  return failure.exit;
}

/**
 * Attributes a file system error to the cache directory, where plugins write. Returns undefined for
 * other errors.
 */
function cacheError(thrown: unknown): KvError | undefined {
  if (!(thrown instanceof Error && 'syscall' in thrown && 'path' in thrown)) return undefined;
  const message = `cannot use the cache directory: ${thrown.message}; set XDG_CACHE_HOME to use another`;
  return new KvError('KV_IO_FAILED', message, { cause: thrown });
}
