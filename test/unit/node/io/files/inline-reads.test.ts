import { expect, it } from 'vitest';
import { InlineReads } from '../../../../../src/node/io/files/inline-reads.js';

/** Issues reads 1 ms apart for 100 s, and returns the start and duration of the inline ones. */
function inlineReads(
  durationAt: (nowMs: number, done: number) => number,
  isFromDisk = true,
): { atMs: number; tookMs: number }[] {
  let nowMs = 0;
  const inline = new InlineReads(
    () => nowMs,
    () => (isFromDisk ? nowMs : 0),
  );
  const reads: { atMs: number; tookMs: number }[] = [];
  for (; nowMs < 100_000; nowMs += 1) {
    if (!inline.begin()) continue;
    const tookMs = durationAt(nowMs, reads.length);
    reads.push({ atMs: nowMs, tookMs });
    nowMs += tookMs;
    inline.end();
  }
  return reads;
}

it('reads from the page cache all run inline', () => {
  expect(inlineReads(() => 0)).toHaveLength(100_000);
});

it('a disk that is always slow is tried ever more rarely', () => {
  expect(inlineReads(() => 10).length).toBeLessThan(12);
});

it('occasional slow reads block the event loop for at most 6 % of the time', () => {
  const reads = inlineReads((_, done) => (done % 40 === 0 ? 20 : 0));
  expect(reads.reduce((sum, { tookMs }) => sum + tookMs, 0)).toBeLessThan(6_000);
});

it('reads run inline again within a minute of a long stall', () => {
  expect(inlineReads((nowMs) => (nowMs === 0 ? 30_000 : 0))[1]?.atMs).toBe(90_000);
});

it('reads that only waited for a core stay inline', () => {
  const reads = inlineReads((_, done) => (done % 10 === 0 ? 4 : 0), false);
  expect(reads.length).toBeGreaterThan(70_000);
});
