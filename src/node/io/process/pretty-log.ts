import type { DestinationStream } from 'pino';
import { prettyFactory } from 'pino-pretty';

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
      lines.write(format(line));
    },
  };
}
