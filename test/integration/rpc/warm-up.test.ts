import { expect, it, onTestFinished, vi } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { openClientPort } from '../../support/rpc/grpc-fixtures.js';

it('a client learns how much of its warm-up a node has behind it', async () => {
  const now = vi.spyOn(SystemClock.prototype, 'monotonicMs').mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const { server, connection, get, close } = await openClientPort();
  onTestFinished(close);
  server.entered();
  now.mockReturnValue(LIMITS.warmUpMs / 4);
  await get('k');
  expect(connection.warmth?.()).toBe(0.25);
  now.mockReturnValue(LIMITS.warmUpMs);
  expect(connection.warmth?.()).toBe(1);
});

it('the warm-up starts again when a long join ends', async () => {
  const now = vi.spyOn(SystemClock.prototype, 'monotonicMs').mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const { server, connection, get, close } = await openClientPort();
  onTestFinished(close);
  server.entered();
  now.mockReturnValue(2 * LIMITS.warmUpMs);
  server.joined();
  await get('k');
  expect(connection.warmth?.()).toBe(0);
});
