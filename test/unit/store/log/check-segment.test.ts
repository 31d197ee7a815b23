import { beforeEach, expect, it } from 'vitest';
import { MemoryDisk } from '../../../../src/sim/memory-disk.js';
import { utf8Decode } from '../../../../src/stdx/bytes.js';
import { LOG_LIMITS } from '../../../../src/store/log/log-limits.js';
import type { LogStorage } from '../../../../src/store/log/log-storage.js';
import { LogPass } from '../../../../src/store/scrub/log-pass.js';
import { changeInLog, LARGE, openLog, put } from '../../../support/store/log-harness.js';

const KEYS = 600;

let disk: MemoryDisk;
let storage: LogStorage;
let reads: number;

async function fill(keyFileShare: number): Promise<void> {
  const segmentBytes = { min: 512 * 1024, max: 512 * 1024 };
  storage = await openLog(disk, { limits: { ...LOG_LIMITS, segmentBytes, keyFileShare } });
  for (let i = 0; i < KEYS; i++) await put(storage, `d${i}`, 1);
  reads = 0;
}

async function suspectsOf(pass = new LogPass(storage)): Promise<readonly string[]> {
  const found: string[] = [];
  while (!pass.isDone) found.push(...(await pass.read()).suspects.map((key) => utf8Decode(key)));
  return found;
}

beforeEach(() => {
  disk = new MemoryDisk({ hold: (step) => void (reads += Number(step === 'read')) });
});

it.each([0, 0.05])(
  'a pass finds corrupt values in few reads, with key files of %f',
  async (share) => {
    await fill(share);
    for (const name of ['d0', 'd300', `d${KEYS - 1}`]) changeInLog(disk, name);
    expect(await suspectsOf()).toEqual(['d0', 'd300', `d${KEYS - 1}`]);
    expect(reads).toBeLessThan((KEYS * LARGE) / 100_000);
  },
);

it('a pass suspects the values of a frame that is damaged', async () => {
  await fill(0);
  changeInLog(disk, 'd7', -10);
  const suspects = await suspectsOf();
  expect(suspects).toContain('d7');
  expect(suspects).not.toContain('d6');
  expect(suspects).not.toContain('d300');
});

it('a pass resumes at its segment, and skips one that is collected meanwhile', async () => {
  await fill(0.05);
  changeInLog(disk, 'd0');
  changeInLog(disk, `d${KEYS - 1}`);
  const first = new LogPass(storage);
  while (first.place.next === 1) await first.read();
  const second = new LogPass(storage, first.place);
  await second.read();
  for (let i = 200; i < 420; i++) await put(storage, `d${i}`, 2);
  await storage.reclaim(new AbortController().signal);
  expect(storage.segments().map(({ number }) => number)).not.toContain(2);
  expect(await suspectsOf(second)).toEqual([`d${KEYS - 1}`]);
});
