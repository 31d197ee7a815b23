import { once } from 'node:events';
import { connect, createServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { expect, it } from 'vitest';
import { WINDOW_BYTES } from '../../../src/rpc/channel-options.js';
import { Connection } from '../../../src/rpc/connection.js';
import { FrameSender } from '../../../src/rpc/frame-sender.js';
import { openPeer, realEnv } from '../../support/rpc/grpc-fixtures.js';

it('a node advertises a flow-control window larger than the default 64 KiB', async () => {
  const { address, transport } = await openPeer('n1');
  const session = connect(`http://${address.host}:${address.port}`);
  const [settings] = (await once(session, 'remoteSettings')) as [{ initialWindowSize: number }];
  expect(settings.initialWindowSize).toBe(WINDOW_BYTES);
  // The connection's window update follows the settings frame, and a ping reply follows both.
  await new Promise((resolve) => session.ping(resolve));
  expect(session.state.remoteWindowSize).toBe(WINDOW_BYTES);
  session.destroy();
  await transport.close();
});

it('bytes written to a stream count as queued until the receiver reads them', async () => {
  const server = createServer();
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  // A TCP server always has an AddressInfo.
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
  // Some data has arrived, but the server does not read it.
  await once(stream, 'readable');
  expect(sender.queuedBytes()).toBeGreaterThanOrEqual(frames * 200_000);
  call.cancel();
  connection.discard();
  server.close();
});
