import { expect, it } from 'vitest';
import { RackRead } from '../../../../src/client/direct/rack-read.js';
import type { Attempt } from '../../../../src/client/operations/stall-detector.js';

const LARGE_BYTES = 1024 * 1024;

/** Returns a function that starts reads of one replica, which are late after 4 ms. */
function replica(): (sentMs: number) => RackRead {
  const shared = { connection: {}, replyTime: { slowMs: 4 } };
  return (sentMs) => new RackRead({ sentMs, ...shared } as Attempt);
}

it('gives a read more time only for the values that were ahead of it', () => {
  const readAt = replica();
  const ahead = readAt(0);
  const read = readAt(0);
  expect(read.graceMs(4)).toBe(0);
  ahead.recordReply(LARGE_BYTES, 3);
  expect(read.graceMs(4)).toBe(4);
  readAt(3).recordReply(LARGE_BYTES, 4);
  expect(read.graceMs(4)).toBe(0);
});

it('calls a replica slow at its second delay in a row, however many reads the first held up', () => {
  const readAt = replica();
  const together = [readAt(0), readAt(1), readAt(2)];
  expect(together.map((read) => read.recordReply(0, 20))).toEqual([false, false, false]);
  expect(readAt(20).recordReply(0, 40)).toBe(true);
  expect(readAt(40).recordReply(0, 41)).toBe(false);
  expect(readAt(41).recordReply(0, 60)).toBe(false);
});

it('does not take the transfer of a large value for a delay', () => {
  const readAt = replica();
  readAt(0).recordReply(LARGE_BYTES, 20);
  expect(readAt(20).recordReply(LARGE_BYTES, 40)).toBe(false);
});
