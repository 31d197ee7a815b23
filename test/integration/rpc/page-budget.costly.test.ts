import { once } from 'node:events';
import { connect, constants, type ClientHttp2Stream } from 'node:http2';
import { expect, it, onTestFinished, vi } from 'vitest';
import { SCAN_LIMITS } from '../../../src/core/scan/scan-limits.js';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimProcess } from '../../../src/sim/sim-process.js';
import { openClientPort } from '../../support/rpc/grpc-fixtures.js';

const { pageBytes, streams, patienceMs } = SCAN_LIMITS;
const WAIT = { timeout: 10_000, interval: 5 };
const HEADERS = { ':method': 'POST', 'content-type': 'application/grpc', te: 'trailers' };
const ENTRY = {
  key: Uint8Array.of(1),
  value: new Uint8Array(pageBytes),
  sizeBytes: pageBytes,
  deleted: false,
  version: { ms: 1, logical: 0, writerHi: 0, writerLo: 1 },
  expiresAtMs: undefined,
};
const LAST = { cursor: '', startCursor: '', progress: 1, isCaughtUp: true, clusterId: 'c1' };

/** A port on virtual time with memory for six pages. Each call has one page. */
async function openPort(method: 'scan' | 'changes') {
  const scheduler = new Scheduler(eachTurn);
  const { port, metrics, close } = await openClientPort({
    access: { clock: new SimProcess('n1', scheduler), pageBudgetBytes: 6 * pageBytes },
    scan: async () => ({ entries: [ENTRY], ...LAST }),
    changes: async () => ({ changes: [ENTRY], ...LAST }),
  });
  onTestFinished(close);
  /** Opens calls on a new connection, and reads none. */
  const open = async (count: number): Promise<readonly ClientHttp2Stream[]> => {
    const connection = connect(`http://127.0.0.1:${port}`).on('error', vi.fn());
    onTestFinished(() => connection.destroy());
    await once(connection, 'remoteSettings');
    const headers = { ...HEADERS, ':path': KvService[method].path };
    const calls = Array.from({ length: count }, () =>
      connection.request(headers).on('error', vi.fn()).end(Buffer.alloc(5)),
    );
    for (let i = 0; i < 3; i++) await new Promise((resolve) => connection.ping(resolve));
    return calls;
  };
  const heldPages = (): number => Math.round(metrics.value('kv_page_memory_bytes') / pageBytes);
  return { scheduler, metrics, open, heldPages };
}

async function pagesIn(calls: readonly ClientHttp2Stream[]): Promise<number> {
  let bytes = 0;
  await Promise.all(
    calls.map((call) =>
      once(
        call.on('data', (part: Buffer) => (bytes += part.length)),
        'end',
      ),
    ),
  );
  return Math.round(bytes / pageBytes);
}

const METHODS = ['scan', 'changes'] as const;

it.each(METHODS)('calls of %s wait for memory, and lose no page by that', async (method) => {
  const { open, heldPages } = await openPort(method);
  const calls = await open(6);
  await expect.poll(heldPages, WAIT).toBe(2);
  expect(await pagesIn(calls)).toBe(6);
  await expect.poll(heldPages, WAIT).toBe(0);
});

it.each(METHODS)(
  'unread calls of %s leave another connection a place and memory',
  async (method) => {
    const { open, heldPages } = await openPort(method);
    const calls = await open(streams);
    expect(await pagesIn(await open(1))).toBe(1);
    await expect.poll(() => calls[0]?.rstCode, WAIT).toBe(constants.NGHTTP2_ENHANCE_YOUR_CALM);
    calls.at(-1)?.session?.destroy();
    // Node.js can miss the end of a socket that is reset during a write. Keepalive then closes it within 15 s.
    await expect.poll(heldPages).toBe(0);
  },
);

it('an unread page is discarded only for a call that starves', async () => {
  const { scheduler, metrics, open, heldPages } = await openPort('scan');
  const calls = await open(3);
  await expect.poll(heldPages, WAIT).toBe(2);
  await scheduler.advance(patienceMs.max - 1_000);
  expect(metrics.value('kv_page_evictions_total')).toBe(0);
  await scheduler.advance(2_000);
  expect(await pagesIn(calls.slice(1))).toBe(2);
  expect(calls[0]?.rstCode).toBe(constants.NGHTTP2_ENHANCE_YOUR_CALM);
});
