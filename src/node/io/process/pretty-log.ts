import type { DestinationStream } from 'pino';
import { prettyFactory } from 'pino-pretty';
import { inertLine } from '../../../stdx/inert-text.js';
import { logLines } from './log-lines.js';

/** Returns standard output as a stream for log lines. */
export function logStream(format: 'auto' | 'json' | 'pretty'): DestinationStream {
  const lines = logLines(1);
  const usePretty = format === 'pretty' || (format === 'auto' && process.stdout.isTTY);
  return usePretty ? pretty(lines, process.stdout.isTTY) : lines;
}

/**
 * Formats log lines for humans: time, level, node and message. Uses colour on a terminal unless
 * NO_COLOR is set.
 */
export function pretty(lines: DestinationStream, terminal: boolean): DestinationStream {
  const format = prettyFactory({
    colorize: terminal && !process.env['NO_COLOR'],
    ignore: 'pid,hostname,node,component,sequence,event',
    messageFormat: '{node} {msg}',
    singleLine: true,
    translateTime: 'SYS:HH:MM:ss.l',
  });
  return {
    write: (line) => {
      lines.write(format(JSON.parse(line, inertField)));
    },
  };
}

/** Keeps text from clients and peers from forging a line or controlling the terminal. */
function inertField(name: string, value: unknown): unknown {
  if (typeof value !== 'string') return value;
  // The formatter indents the lines of a stack.
  return name === 'stack' ? value.split('\n').map(inertLine).join('\n') : inertLine(value);
}
