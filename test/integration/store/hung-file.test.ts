import { execFileSync } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { InlineReads } from '../../../src/store/io/files/inline-reads.js';
import { LevelDisk } from '../../../src/store/io/level/level-disk.js';

it('one hung read holds up the probe, and keeps reads off the main thread meanwhile', async () => {
  const path = mkdtempSync(join(tmpdir(), 'kv-hung-'));
  onTestFinished(() => rmSync(path, { recursive: true }));
  const disk = new LevelDisk(path);
  await disk.lock();
  const log = await disk.openLog('log');
  // Opening a named pipe hangs until it has a writer.
  execFileSync('mkfifo', [join(path, 'log/a')]);
  const read = Promise.allSettled([Promise.resolve(log.read('a', 0, 1))]);
  const probe = disk.probe();
  try {
    const late = vi.waitUntil(() => !new InlineReads().begin(), 10_000);
    expect(await Promise.race([probe, late])).toBe(true);
  } finally {
    closeSync(openSync(join(path, 'log/a'), 'r+'));
  }
  await Promise.all([read, probe]);
  expect(new InlineReads().begin()).toBe(true);
  await log.close();
  await disk.unlock();
});
