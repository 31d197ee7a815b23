import { expect, it, onTestFinished } from 'vitest';
import type { Timer } from '../../../src/env/clock.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { firstHello, openPeer, READ } from '../../support/rpc/grpc-fixtures.js';

/** Runs only the timers without a delay, so no backoff ever ends by itself. */
class HeldClock extends SystemClock {
  lastDelayMs = 0;

  override after(delayMs: number, run: () => void): Timer {
    this.lastDelayMs = delayMs;
    return delayMs === 0 ? super.after(0, run) : { cancel: () => undefined };
  }
}

it('a stopped peer is dialled rarely, and at once when it says hello again', async () => {
  const clock = new HeldClock();
  const [a, stopped] = await Promise.all([openPeer('a', clock), openPeer('b')]);
  onTestFinished(() => a.transport.close());
  await stopped.transport.close();
  const link = a.transport.link({ nodeId: firstHello('b').nodeId, ...stopped.address });
  await new Promise((done) => {
    link.data(READ, 60_000, done);
  });
  expect(link.failure()?.error.reason).toBe('refused');
  expect(clock.lastDelayMs).toBeGreaterThanOrEqual(500);

  const b = await openPeer('b', new SystemClock(), stopped.address);
  onTestFinished(() => b.transport.close());
  await b.transport.link(a.address).control({ kind: 'probe' }, 60_000);

  await expect.poll(() => link.state()).toBe('ready');
});
