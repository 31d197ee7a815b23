import { once } from 'node:events';
import { connect } from 'node:net';
import { Client, credentials, status, type ClientUnaryCall } from '@grpc/grpc-js';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { GrpcListener } from '../../../src/server/grpc/grpc-listener.js';
import { realEnv } from '../../support/rpc/grpc-fixtures.js';

const PATH = '/test.Test/Wait';
const same = (bytes: Buffer): Buffer => bytes;

/** The client port, the peer port and a router all use this listener. */
let listener: GrpcListener;
let port: number;
let replies: (() => void)[];

beforeEach(async () => {
  replies = [];
  listener = new GrpcListener('client', realEnv());
  const wait = (_: unknown, reply: (error: null, bytes: Buffer) => void): void =>
    void replies.push(() => reply(null, Buffer.of()));
  listener.server.register(PATH, wait, same, same, 'unary');
  port = await listener.listen({ host: '127.0.0.1', port: 0 });
});

afterEach(() => listener.close());

it.each([0, 500])(
  'a call succeeds although all others on its connection are given up, and %i take their place',
  async (waiting) => {
    const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure());
    onTestFinished(() => client.close());
    const call = (ended: (code: status) => void = () => undefined): ClientUnaryCall =>
      client.makeUnaryRequest(PATH, same, same, Buffer.of(), (error) =>
        ended(error?.code ?? status.OK),
      );
    const first = new Promise(call);
    const others = Array.from({ length: LIMITS.connectionCalls - 1 }, () => call());
    await expect.poll(() => replies.length).toBe(LIMITS.connectionCalls);
    let refused = 0;
    for (let i = 0; i < waiting; i++) call(() => (refused += 1));
    // An expired deadline sends the same reset.
    for (const other of others) other.cancel();
    call(() => (refused += 1));
    await expect.poll(() => replies.length + refused).toBe(LIMITS.connectionCalls + waiting + 1);
    replies[0]!();
    expect(await first).toBe(status.OK);
  },
);

/** Frames in hex: the length, type, flags, stream and payload. */
const SETTINGS = '000000 04 00 00000000';
/** A POST without gRPC's content type, and one for a method that the server lacks. */
const NOT_GRPC = '000006 01 04 00000001 838684 010178';
const UNKNOWN = `000018 01 04 00000001 838684 010178 5f10 ${Buffer.from('application/grpc').toHex()}`;
const RESET = '000004 03 00 00000001 00000008';
/** A PING must have eight bytes. */
const INVALID = '000000 06 00 00000000';

/** Sends frames in one piece, and waits until the listener has closed the connection. */
async function sendUntilClosed(...frames: string[]): Promise<void> {
  const socket = connect(port, '127.0.0.1').resume();
  const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n').toHex();
  socket.write([preface, SETTINGS, ...frames].join('').replaceAll(' ', ''), 'hex');
  await once(socket, 'close').catch(() => undefined);
}

it('a flood of resets closes its connection', async () => {
  await sendUntilClosed(UNKNOWN, RESET.repeat(32 * LIMITS.connectionCalls));
  await expect.poll(() => listener.connections()).toEqual([]);
});

it.each([
  ['is not gRPC', NOT_GRPC],
  ['names an unknown method', UNKNOWN],
])('a request that %s, and has ended before it is read, throws nothing', async (_, request) => {
  await sendUntilClosed(request, INVALID);
  await sendUntilClosed(request, RESET, INVALID);
  await expect.poll(() => listener.connections()).toEqual([]);
});
