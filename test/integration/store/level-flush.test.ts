import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { flushLog } from '../../../src/store/io/level/flush-log.js';

let path: string;
let switches: number;

beforeEach(async () => {
  path = await mkdtemp(join(tmpdir(), 'kv-flush-'));
  switches = 0;
  await writeFile(join(path, '000005.log'), 'all that was written');
});
afterEach(async () => {
  await rm(path, { recursive: true });
});

function flushWith(onSwitch: () => Promise<void>): Promise<void> {
  const switchLog = async (): Promise<void> => {
    switches += 1;
    await onSwitch();
  };
  return flushLog(path, {
    switchLog,
    recover: () => Promise.resolve(false),
    betweenWrites: (step) => step(),
  });
}

const begin = (name: string): Promise<void> => writeFile(join(path, name), '');

it('a flush fails after a few attempts if the old log remains', async () => {
  await expect(flushWith(async () => undefined)).rejects.toMatchObject({
    code: 'KV_STORE_FAILED',
    message: expect.stringContaining('000005.log is still in use') as string,
  });
  expect(switches).toBeGreaterThan(1);
  expect(switches).toBeLessThan(10);
});

it('a flush waits for an old log that is deleted late', async () => {
  let late = Promise.resolve();
  await flushWith(async () => {
    await begin(`00000${6 + switches}.log`);
    // Delete the log after the switch has finished, while the flush is checking for it.
    if (switches === 1) late = readdir(path).then(() => rm(join(path, '000005.log')));
  });
  await late;
  expect(await readdir(path)).not.toContain('000005.log');
});

it('a flush fails if another process has removed the log', async () => {
  await rm(join(path, '000005.log'));
  await expect(flushWith(() => begin('000007.log'))).rejects.toThrow('its log is missing');
  expect(switches).toBe(0);
});
