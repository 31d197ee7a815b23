import { expect, it } from 'vitest';
import { Linger } from '../../../../src/client/grpc/linger.js';

function after(...phases: readonly (readonly [replies: number, transitMs: number])[]): Linger {
  const linger = new Linger();
  for (const [replies, transitMs] of phases)
    for (let i = 0; i < replies; i++) linger.recordReply(transitMs);
  for (let i = -200; i <= 0; i++) linger.started(i / 2, true);
  return linger;
}

it('a message to a distant but idle node does not wait', () => {
  expect(after([1, 80], [200, 80.3]).delayMs(0)).toBe(0);
});

it('a message to a busy node waits for 1 ms', () => {
  expect(after([1, 0.2], [200, 50]).delayMs(0)).toBe(1);
});

it('a message does not wait once operations no longer overlap', () => {
  expect(after([1, 0.2], [200, 50]).delayMs(1_000)).toBe(0);
});

it('one long pause causes no waiting', () => {
  expect(after([1, 0.2], [1, 2_000]).delayMs(0)).toBe(0);
});

it('a route that stays slower becomes the new minimum', () => {
  expect(after([1, 0.2], [20_000, 5]).delayMs(0)).toBe(0);
});

it('a message does not wait if no other operation is likely to join it', () => {
  const linger = after([1, 0.2], [200, 50]);
  for (let nowMs = 3; nowMs <= 300; nowMs += 3) linger.started(nowMs, true);
  expect(linger.delayMs(300)).toBe(0);
});
