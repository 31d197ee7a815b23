import { once } from 'node:events';
import { connect } from 'node:http2';
import { describe, expect, it, onTestFinished } from 'vitest';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { eachTurn } from '../../../src/host/turn.js';
import { LEAVE_FRAME } from '../../../src/rpc/wire/server-frame.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { SimProcess } from '../../../src/sim/sim-process.js';
import { formatAddress } from '../../../src/stdx/address.js';
import { openRouterPort } from '../../support/rpc/router-port.js';

const MINUTE_MS = 60_000;
/** The flag and length before each gRPC message. */
const PREFIX_BYTES = 5;
const PAGE = { changes: [], cursor: 'next', isCaughtUp: false, clusterId: 'c1' };
const HEADERS = { ':method': 'POST', 'content-type': 'application/grpc', te: 'trailers' };

/** Connects to a router whose client port runs on virtual time. */
async function connected() {
  const scheduler = new Scheduler(eachTurn);
  const { endpoint } = await openRouterPort({
    portClock: new SimProcess('r1', scheduler),
    changes: async ({ cursor }) => (cursor === '' ? PAGE : await new Promise(() => undefined)),
  });
  const connection = connect(`http://${formatAddress(endpoint)}`);
  onTestFinished(() => connection.destroy());
  const signals: string[] = [];
  connection.on('goaway', () => signals.push('goaway'));
  await once(connection, 'remoteSettings');
  const openSession = async (): Promise<void> => {
    const session = connection.request({ ...HEADERS, ':path': KvService.session.path });
    session.on('data', (bytes: Buffer) => {
      if (bytes.subarray(PREFIX_BYTES).equals(LEAVE_FRAME)) signals.push('leave');
    });
    await once(session, 'response');
  };
  /** Advances the router's time, and returns what it has sent. A ping's reply follows all of that. */
  const signalsAfter = async (ms: number): Promise<readonly string[]> => {
    await scheduler.advance(ms);
    for (let i = 0; i < 2 && !connection.closed; i++)
      await new Promise((resolve) => connection.ping(resolve));
    return signals;
  };
  return { connection, openSession, signalsAfter };
}

describe('a router asks a connection to move after 9 to 11 minutes', () => {
  it('with a leave frame alone if it has a session', async () => {
    const { openSession, signalsAfter } = await connected();
    await openSession();
    expect(await signalsAfter(9 * MINUTE_MS - 1)).toEqual([]);
    expect(await signalsAfter(2 * MINUTE_MS + 1)).toEqual(['leave']);
  });

  it('only after its feed has ended, which GOAWAY would cut off', async () => {
    const { connection, signalsAfter } = await connected();
    const feed = connection.request({ ...HEADERS, ':path': KvService.changes.path });
    await once(feed.end(Buffer.alloc(PREFIX_BYTES)), 'data');
    expect(await signalsAfter(30 * MINUTE_MS)).toEqual([]);
    feed.close();
    await once(connection, 'goaway');
  });

  it('with GOAWAY otherwise', async () => {
    const { signalsAfter } = await connected();
    expect(await signalsAfter(9 * MINUTE_MS - 1)).toEqual([]);
    expect(await signalsAfter(2 * MINUTE_MS + 1)).toContain('goaway');
  });
});
