import { destination, type DestinationStream } from 'pino';

/** Maximum log output to buffer while the disk is full. */
const KEPT_BYTES = 1024 * 1024;

/**
 * Writes log lines to an open file synchronously, so that the last lines before a crash are not
 * lost. Write errors such as a full disk are not fatal: lines are buffered until writes succeed
 * again, and dropped once the buffer is full.
 */
export function logLines(fd: number): DestinationStream {
  // Without `minLength`, `flush` does nothing and a full buffer would never be written.
  const lines = destination({ dest: fd, sync: true, minLength: 1, maxLength: KEPT_BYTES });
  lines.on('error', () => {
    // There is nowhere to log this error. The next line retries.
  });
  lines.on('drop', () => {
    lines.flush();
  });
  return lines;
}
