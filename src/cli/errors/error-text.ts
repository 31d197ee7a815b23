import type { KvError, ReplicaReport } from '../../core/errors.js';
import { formatVersion } from '../../core/version/version.js';
import { textWidth, wrapText } from '../../host/text-width.js';
import { utf8DecodeStrict } from '../../stdx/bytes.js';
import { isPrintable } from '../../stdx/inert-text.js';
import type { Paint, Role } from '../output/colour.js';
import { cleanText } from '../output/show-key.js';
import { advised, type Advise } from './advice.js';
import { nextCommands, nextStep } from './next-commands.js';

const INDENT = '  ';
const LABEL = 9;

interface ErrorRenderOptions {
  readonly width: number;
  readonly paint: Paint;
  /** True for writes, whose errors include an outcome line. */
  readonly writes: boolean;
  readonly debug: boolean;
  /** Completes suggested commands. By default they are unchanged. */
  readonly advise?: Advise;
}

/**
 * Formats an error: message, replica states, outcome, code and next steps. All lines but the first
 * are indented. The stack trace appears only with `debug`.
 */
export function errorText(error: KvError, options: ErrorRenderOptions): string {
  const { paint } = options;
  const [first, ...rest] = cleanText(error.message).split('\n');
  const lines = [
    `${paint('bad', 'Error:')} ${first ?? ''}`,
    ...rest.map((line) => `${INDENT}${line}`),
    ...replicaLines(error.replicas, options),
    ...conditionLines(error),
    ...outcomeLine(error, options.writes),
    label('code', paint('bold', error.code)),
    ...nextLines(error, options),
  ];
  if (options.debug) lines.push(...stackLines(error));
  return `${lines.join('\n')}\n`;
}

function replicaLines(
  replicas: readonly ReplicaReport[],
  { width, paint }: ErrorRenderOptions,
): readonly string[] {
  const lines: string[] = [];
  let line = '';
  for (const { node, state, detail } of replicas) {
    const words = [node, state, ...(detail === undefined ? [] : [detail])].map(cleanText);
    const part = [words[0], paint(roleOf(state), words[1] ?? ''), ...words.slice(2)].join(' ');
    const longer = line === '' ? `${INDENT}${part}` : `${line}   ${part}`;
    if (line !== '' && textWidth(longer) > width) {
      lines.push(line);
      line = `${INDENT}${part}`;
    } else {
      line = longer;
    }
  }
  return line === '' ? lines : [...lines, line];
}

/** Shows the current state of the key of a failed condition. */
function conditionLines({ condition }: KvError): readonly string[] {
  if (condition?.version === undefined) return [];
  return [
    label('value', valueText(condition.value)),
    label('version', formatVersion(condition.version)),
  ];
}

function valueText(value: Uint8Array | undefined): string {
  if (value === undefined) return '(not shown; read the key to see it)';
  const text = utf8DecodeStrict(value);
  if (text === undefined) return `0x${value.toHex()}`;
  return isPrintable(text) && text === text.trim() ? text : cleanText(JSON.stringify(text));
}

function roleOf(state: string): Role {
  if (state === 'ok' || state === 'up') return 'ok';
  return state === 'suspect' || state === 'not asked' ? 'warn' : 'bad';
}

/** Returns the outcome line. Usage errors have none. */
function outcomeLine(error: KvError, writes: boolean): readonly string[] {
  if (error.unsafeRetry !== undefined)
    return [label('outcome', 'unknown: it may still apply; retry only with the id below')];
  if (error.outcome === 'unknown') {
    const isWrite = error.code === 'KV_WRITE_TIMEOUT';
    const meaning = isWrite
      ? ' at this level: it may be visible; a retry is safe'
      : ': it may be partly or fully applied';
    return [label('outcome', `unknown${meaning}`)];
  }
  if (!writes || error.row.exit === 2) return [];
  return [label('outcome', `not applied${error.row.retryable ? '; a retry is safe' : ''}`)];
}

/** Lists commands to try, one per line for pasting, then flags to add to the failed command. */
function nextLines(
  error: KvError,
  { width, advise = (command) => command }: ErrorRenderOptions,
): readonly string[] {
  const { code, hints, row } = error;
  const isFlag = (hint: string): boolean => hint.startsWith('-');
  const flags = hints.filter(isFlag);
  const own = hints.length > 0 ? hints : nextCommands(code);
  // A usage error needs no explanation beyond its message.
  const explain = row.exit === 2 ? [] : [`kv explain ${code}`];
  const commands = advised([...own.filter((hint) => !isFlag(hint)), ...explain], advise);
  const prose = hints.length > 0 ? [] : wrapText(nextStep(error), width - LABEL - INDENT.length);
  return [...labelled('next', prose), ...labelled('try', commands), ...labelled('add', flags)];
}

function labelled(name: string, lines: readonly string[]): readonly string[] {
  return lines.map((line, i) => label(i === 0 ? name : '', cleanText(line)));
}

function label(name: string, text: string): string {
  return `${INDENT}${name.padEnd(LABEL)}${text}`;
}

function stackLines(error: Error): readonly string[] {
  const lines = cleanText(error.stack ?? '')
    .split('\n')
    .map((line) => `${INDENT}${line}`);
  if (!(error.cause instanceof Error)) return lines;
  return [...lines, `${INDENT}caused by`, ...stackLines(error.cause)];
}
