import { once } from 'node:events';
import { connect, createServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { expect, it } from 'vitest';
import { WINDOW_BYTES } from '../../src/rpc/channel-options.js';
import { Connection } from '../../src/rpc/connection.js';
import { FrameSender } from '../../src/rpc/frame-sender.js';
import { openPeer, realEnv } from './grpc-fixtures.js';

it('a node lets a peer send more than the usual 64 KiB before it reads', async () => {
  const { address, transport } = await openPeer('n1');
  const session = connect(`http://${address.host}:${address.port}`);
  const [settings] = (await once(session, 'remoteSettings')) as [{ initialWindowSize: number }];
  expect(settings.initialWindowSize).toBe(WINDOW_BYTES);
  // The window of the connection comes in a frame after the settings: the answer to a ping comes after both.
  await new Promise((resolve) => session.ping(resolve));
  expect(session.state.remoteWindowSize).toBe(WINDOW_BYTES);
  session.destroy();
  await transport.close();
});

it('what a stream was given counts as queued until the other side takes it', async () => {
  const server = createServer();
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  // A server on a TCP port has an address of this form.
  const { port } = server.address() as AddressInfo;
  const connection = new Connection({ host: '127.0.0.1', port }, realEnv().clock);
  const call = connection.stream('/any');
  call.on('error', () => undefined);
  const sender = new FrameSender<Uint8Array>({
    chunkField: 2,
    messageBytes: () => 256 * 1024,
    bytesOf: (bytes) => bytes.length,
    write: (writer, bytes) => {
      writer.bytesAlways(1, bytes);
    },
  });
  sender.open(call);
  const frames = 3;
  for (let i = 0; i < frames; i++) sender.push(new Uint8Array(200_000));
  const [stream] = (await once(server, 'stream')) as [ServerHttp2Stream];
  // Some of it has come, and nobody reads it.
  await once(stream, 'readable');
  expect(sender.queuedBytes()).toBeGreaterThanOrEqual(frames * 200_000);
  call.cancel();
  connection.discard();
  server.close();
});
