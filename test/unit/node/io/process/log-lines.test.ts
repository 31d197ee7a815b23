import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { logLines } from '../../../../../src/node/io/process/log-lines.js';
import { PinoLogger } from '../../../../../src/node/io/process/pino-logger.js';
import { pretty } from '../../../../../src/node/io/process/pretty-log.js';

let dir: string;
let fd: number;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'kv-log-'));
  // Every write to it fails with ENOSPC.
  fd = openSync('/dev/full', 'w');
});

afterEach(() => {
  closeSync(fd);
  rmSync(dir, { recursive: true, force: true });
});

/** Replaces the full device with a file. Returns a function that reads the file. */
function makeRoom(): () => string {
  const file = join(dir, 'log');
  closeSync(fd);
  // open() returns the lowest free descriptor, which is the one just closed.
  expect(openSync(file, 'w')).toBe(fd);
  return () => readFileSync(file, 'utf8');
}

describe.each(['json', 'pretty'] as const)('the %s log on a full disk', (format) => {
  const logger = (): PinoLogger => {
    const lines = logLines(fd);
    return PinoLogger.create(format === 'json' ? lines : pretty(lines, false), 'info', 'n1');
  };

  it('does not crash the process, and is written once space is free', () => {
    const log = logger();
    for (const message of ['first', 'second', 'third']) log.info(message);
    const written = makeRoom();
    log.info('fourth');
    expect(written()).toMatch(/^.*first.*\n.*second.*\n.*third.*\n.*fourth.*\n$/);
  });

  it('buffers 1 MiB of lines, and continues after dropping the rest', () => {
    const log = logger();
    const long = 'x'.repeat(1000);
    for (let i = 0; i < 2000; i++) log.info(`${i} ${long}`);
    const written = makeRoom();
    log.info(long);
    log.info('there is room');
    expect(written()).toContain('there is room');
    expect(written()).toContain(`0 ${long}`);
    expect(written()).not.toContain(`1999 ${long}`);
    expect(written().length).toBeLessThan(1.1 * 1024 * 1024);
  });
});
