import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Timer } from '../../../src/env/clock.js';
import type { PeerHandler } from '../../../src/env/transport.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { GrpcTransport } from '../../../src/node/io/grpc/grpc-transport.js';
import { firstHello, realEnv } from '../../support/rpc/grpc-fixtures.js';

const IDLE_MS = 600_000;
const LEFT_MS = 60_000;
const REQUEST = { epoch: 1, namespace: 1, body: { kind: 'fetch', dataKeys: [] } } as const;
const REPLY = { kind: 'fetched', records: [] } as const;

/** The real clock, except that a test can advance it, and ends the idle periods itself. */
class SteppedClock extends SystemClock {
  aheadMs = 0;
  readonly #idle = new Set<() => void>();

  override monotonicMs(): number {
    return super.monotonicMs() + this.aheadMs;
  }

  override after(delayMs: number, run: () => void): Timer {
    if (delayMs !== IDLE_MS) return super.after(delayMs, run);
    this.#idle.add(run);
    return { cancel: () => void this.#idle.delete(run) };
  }

  endIdlePeriod(): void {
    const due = [...this.#idle];
    this.#idle.clear();
    for (const run of due) run();
  }
}

async function openNode(name: string) {
  const clock = new SteppedClock();
  const transport = new GrpcTransport({ ...realEnv(), clock });
  onTestFinished(() => transport.close());
  const handler = {
    admit: vi.fn<PeerHandler['admit']>(),
    refused: vi.fn(),
    data: (_from, _call, done) => done({ kind: 'failed', code: 'timeout', message: '' }),
    control: vi.fn(),
    meta: vi.fn(),
    repair: vi.fn<PeerHandler['repair']>(async () => REPLY),
  } satisfies PeerHandler;
  transport.start(handler, () => firstHello(name));
  const address = { host: '127.0.0.1', port: 0 };
  address.port = await transport.listen(address);
  return { clock, transport, handler, address };
}

async function openPair() {
  const [driver, peer] = [await openNode('a'), await openNode('b')];
  const link = driver.transport.link(peer.address);
  return { driver, peer, repair: () => link.repair(REQUEST, LEFT_MS), link };
}

describe('the stream for repair requests', () => {
  it('ends after a whole idle period, and the next request opens another', async () => {
    const { driver, peer, repair } = await openPair();
    await repair();
    peer.handler.admit.mockClear();

    driver.clock.endIdlePeriod();
    await repair();
    expect(peer.handler.admit).toHaveBeenCalledTimes(0);

    driver.clock.endIdlePeriod();
    driver.clock.endIdlePeriod();
    expect(await repair()).toMatchObject(REPLY);
    expect(peer.handler.admit).toHaveBeenCalledTimes(1);
  });

  it('does not carry a reply for which its caller no longer waits', async () => {
    const { peer, repair, link } = await openPair();
    const reached = new Promise<void>((resolve) => {
      peer.handler.repair.mockImplementationOnce(async () => {
        peer.clock.aheadMs += 2 * LEFT_MS;
        resolve();
        return REPLY;
      });
    });
    const late = repair().catch((error: unknown) => error);
    await reached;

    // Replies arrive in order, so the first one would be here by now.
    expect(await repair()).toMatchObject(REPLY);
    link.close();
    expect(await late).toMatchObject({ code: 'KV_UNREACHABLE' });
  });
});
