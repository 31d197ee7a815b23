import type { DestinationStream } from 'pino';
import { prettyFactory } from 'pino-pretty';
import type { Metrics } from '../../env/metrics.js';
import { boundOutputs, droppedLines } from '../../host/bounded-output.js';
import { isOutputCaptured } from '../../host/supervised.js';
import { inertLine } from '../../stdx/inert-text.js';
import { countOf } from '../../stdx/wording.js';
import type { LogLevel } from '../settings/setting-values.js';
import { PinoLogger } from './pino-logger.js';

interface LogSettings {
  readonly logFormat: 'auto' | 'json' | 'pretty';
  readonly logLevel: LogLevel;
}

/** Returns a log on standard output. From then on, no output can stop the process. */
export function processLog({ logFormat, logLevel }: LogSettings, name: string): PinoLogger {
  // Ask first, because `boundOutputs` replaces `write` too.
  const isCaptured = isOutputCaptured();
  const output = boundOutputs();
  const lines = isCaptured ? process.stdout : output;
  const { isTTY } = process.stdout;
  const usePretty = logFormat === 'pretty' || (logFormat === 'auto' && isTTY);
  const log = PinoLogger.create(usePretty ? pretty(lines, isTTY) : lines, logLevel, name);
  output.onGap = (dropped) =>
    log.error(`dropped ${countOf(dropped, 'log line')}: the output was blocked, full or closed`, {
      dropped,
    });
  return log;
}

/** Adds the metric of the lines that this process has dropped. */
export function reportDroppedLines(metrics: Metrics): void {
  metrics.counterFrom(
    {
      name: 'kv_output_dropped_lines_total',
      help: 'Log lines dropped because the output was blocked, full or closed.',
    },
    droppedLines,
  );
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
