import { existsSync, readFileSync, statSync } from 'node:fs';
import { isErrorCode, KvError } from '../../core/errors.js';
import { shellQuote } from '../../stdx/shell-words.js';

/** Number of log lines to show for a process that exited without reporting an error. */
const LOG_LINES = 5;

/** Returns the log offset at which the output of the next start will appear. */
export function endOfLog(file: string): number {
  return existsSync(file) ? statSync(file).size : 0;
}

/**
 * Builds the error for a node that failed to start. Uses the code and advice that the node
 * reported, or else the last lines of its log. Output before `from` belongs to an earlier start.
 */
export function failedStart(start: {
  readonly name: string;
  readonly why: string;
  readonly logFile: string;
  readonly from: number;
}): KvError {
  const { name, why, logFile, from } = start;
  const text = readFileSync(logFile).subarray(from).toString('utf8').trimEnd();
  const lines = text === '' ? [] : text.split('\n').map(parsed);
  const errors = lines.map(({ entry }) => errorIn(entry)).findLast((error) => error !== undefined);
  if (errors !== undefined)
    return new KvError(errors.code, `${name} did not start: ${errors.message}`, {
      hints: errors.hints,
      cause: errors,
    });
  const last = lines.slice(-LOG_LINES).map(({ line, entry }) => textOf(entry, 'msg') ?? line);
  return new KvError(
    'KV_NOT_READY',
    [`${name} ${why}`, last.join(' | ')].filter(Boolean).join(': '),
    {
      hints: [`tail ${shellQuote(logFile)}`],
    },
  );
}

interface LogLine {
  readonly line: string;
  /** Undefined if the line is not JSON, as in the output of a crash. */
  readonly entry: unknown;
}

function parsed(line: string): LogLine {
  try {
    return { line, entry: JSON.parse(line) };
  } catch {
    return { line, entry: undefined };
  }
}

/**
 * Extracts the error from a command's error document. Returns undefined for an ordinary log entry.
 */
function errorIn(entry: unknown): KvError | undefined {
  if (typeof entry !== 'object' || entry === null || !('error' in entry)) return undefined;
  const { error } = entry;
  const code = textOf(error, 'code');
  const message = textOf(error, 'message');
  if (code === undefined || message === undefined || !isErrorCode(code)) return undefined;
  return new KvError(code, message, { hints: hintsIn(error), subject: textOf(error, 'subject') });
}

function hintsIn(error: unknown): readonly string[] {
  if (typeof error !== 'object' || error === null || !('hints' in error)) return [];
  const { hints } = error;
  return Array.isArray(hints) ? hints.filter((hint) => typeof hint === 'string') : [];
}

function textOf(value: unknown, name: string): string | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  const field: unknown = Object.entries(value).find(([key]) => key === name)?.[1];
  return typeof field === 'string' ? field : undefined;
}
