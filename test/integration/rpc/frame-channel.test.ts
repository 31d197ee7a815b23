import { once } from 'node:events';
import { connect, type ClientHttp2Session, type ClientHttp2Stream } from 'node:http2';
import { gzipSync } from 'node:zlib';
import { Metadata } from '@grpc/grpc-js';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { WINDOW_BYTES } from '../../../src/rpc/channel-options.js';
import { nextTurn } from '../../../src/host/turn.js';
import { Connection } from '../../../src/rpc/connection.js';
import { FrameChannel } from '../../../src/rpc/frame-channel.js';
import { FrameSender } from '../../../src/rpc/frame-sender.js';
import { http2StreamOf } from '../../../src/rpc/grpc-internals/http2-objects.js';
import { GrpcListener } from '../../../src/server/grpc/grpc-listener.js';
import { rawMethod } from '../../../src/server/grpc/raw-method.js';
import type { FrameServerCall } from '../../../src/server/grpc/serving-stream.js';
import { SessionWindow } from '../../../src/server/grpc/session-window.js';
import { defined } from '../../support/defined.js';
import { realEnv } from '../../support/rpc/grpc-fixtures.js';

let listener: GrpcListener;
let port: number;
let served: PromiseWithResolvers<FrameServerCall>;

/** Starts a server that echoes every message. */
beforeEach(async () => {
  listener = new GrpcListener('client', realEnv());
  served = Promise.withResolvers();
  const session = (call: FrameServerCall): void => {
    const channel: FrameChannel = new FrameChannel(call, (frame) => channel.write(frame));
    call.sendMetadata(new Metadata());
    call.on('end', () => call.end());
    channel.bypass();
    channel.start();
    served.resolve(call);
  };
  listener.server.addService({ session: rawMethod(KvService.session) }, { session });
  port = await listener.listen({ host: '127.0.0.1', port: 0 });
});

afterEach(() => {
  listener.close();
});

function openRaw(): { session: ClientHttp2Session; stream: ClientHttp2Stream } {
  const session = connect(`http://127.0.0.1:${port}`);
  const stream = session.request({
    ':method': 'POST',
    ':path': KvService.session.path,
    'content-type': 'application/grpc',
    'grpc-encoding': 'gzip',
  });
  return { session, stream };
}

function message(text: string, isCompressed = false): Buffer {
  const body = isCompressed ? gzipSync(text) : Buffer.from(text);
  return Buffer.concat([Buffer.of(Number(isCompressed), 0, 0, 0, body.length), body]);
}

async function echoOf(bytes: Buffer, chunkBytes: number): Promise<Buffer> {
  const { session, stream } = openRaw();
  for (let at = 0; at < bytes.length; at += chunkBytes)
    await new Promise((written) => stream.write(bytes.subarray(at, at + chunkBytes), written));
  const echo = Buffer.concat(await stream.end().toArray());
  session.destroy();
  return echo;
}

it('both ends of a call use the HTTP/2 stream, and gRPC still reports the status', async () => {
  const connection = new Connection({ host: '127.0.0.1', port }, realEnv().clock);
  const call = connection.stream(KvService.session.path);
  const received: string[] = [];
  const channel = new FrameChannel(call, (frame) => received.push(frame.toString()));
  channel.start();
  await once(call, 'metadata');
  channel.bypass();
  const throughGrpc: unknown[] = [];
  for (const end of [call, await served.promise]) end.on('data', (one) => throughGrpc.push(one));
  const sent = [0, 1, 2048, 2049, 300_000, 3].map((length, i) => String(i).repeat(length));
  for (const text of sent) channel.write(Buffer.from(text));
  call.end();

  expect(await once(call, 'status')).toMatchObject([{ code: 0 }]);
  expect(received).toEqual(sent);
  expect(throughGrpc.length).toBe(0);
  connection.discard();
});

it.each([1, 3, 7, 100])('messages that arrive %i bytes at a time stay whole', async (bytes) => {
  const messages = Buffer.concat(['one', '', 'a longer one', ''].map((text) => message(text)));
  expect(await echoOf(messages, bytes)).toEqual(messages);
});

it.each([2, 100])('a compressed message keeps its place in chunks of %i bytes', async (bytes) => {
  const texts = ['before', 'compressed', 'after'];
  const sent = Buffer.concat(texts.map((text) => message(text, text === 'compressed')));
  expect(await echoOf(sent, bytes)).toEqual(Buffer.concat(texts.map((text) => message(text))));
});

it('a client gets the wide window only after it has sent quickly', async () => {
  const { session } = openRaw();
  let nowMs = 0;
  const window = new SessionWindow(await served.promise, { monotonicMs: () => nowMs });
  const windowAfter = async (tookMs: number): Promise<unknown> => {
    nowMs += tookMs;
    window.received(WINDOW_BYTES);
    // The reply to the first ping may overtake a window update.
    for (let i = 0; i < 2; i++) await new Promise((resolve) => session.ping(resolve));
    return [session.remoteSettings.initialWindowSize, session.state.remoteWindowSize];
  };

  expect(await windowAfter(5_000)).toEqual([65_535, 65_535]);
  expect(await windowAfter(500)).toEqual([WINDOW_BYTES, WINDOW_BYTES]);
  session.destroy();
});

it('small frames that wait for a stalled stream keep no other memory alive', async () => {
  const { session } = openRaw();
  const call = await served.promise;
  const stream = defined(http2StreamOf(call));
  const channel = new FrameChannel(call, () => undefined);
  stream.removeAllListeners('data').on('data', () => undefined);
  channel.bypass();
  const held = new Set<ArrayBufferLike>();
  const sender = new FrameSender<number>({
    chunkField: 5,
    messageBytes: () => 1024,
    bytesOf: () => 8,
    write: (writer, item) => writer.uint(1, item),
  });
  sender.open({
    write(frame, written) {
      held.add(frame.buffer);
      return channel.write(frame, written);
    },
  });
  stream.cork();
  for (let item = 1; item <= 200; item++) {
    sender.push(item);
    await nextTurn();
    Buffer.allocUnsafe(Buffer.poolSize / 4);
  }
  const { writableBuffer } = stream as unknown as { writableBuffer: { chunk: Buffer }[] };
  for (const { chunk } of writableBuffer) held.add(chunk.buffer);
  expect(writableBuffer).toHaveLength(200);
  const heldBytes = held.values().reduce((sum, { byteLength }) => sum + byteLength, 0);
  expect(heldBytes).toBeLessThan(3 * Buffer.poolSize);
  session.destroy();
});
