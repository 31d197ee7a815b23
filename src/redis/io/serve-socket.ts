import type { Socket } from 'node:net';
import type { LogIn } from '../../env/caller-access.js';
import { formatAddress } from '../../stdx/address.js';
import type { Connection, RedisSocket } from '../connection.js';
import type { RedisServer } from '../redis-server.js';

/** How long a client may take to close its end. Closing with unread input could discard its replies. */
const LINGER_MS = 1_000;

/** Serves a TCP or TLS socket, which must allow a half-close. */
export function serveSocket(
  server: RedisServer,
  socket: Socket,
  { logIn, backlog }: Pick<RedisSocket, 'backlog'> & { readonly logIn: LogIn },
): Connection {
  let linger: NodeJS.Timeout | undefined;
  const adapter: RedisSocket = {
    address: formatAddress({ host: socket.remoteAddress ?? '?', port: socket.remotePort ?? 0 }),
    localAddress: formatAddress({ host: socket.localAddress ?? '?', port: socket.localPort ?? 0 }),
    backlog,
    write: (bytes, sent) => void socket.write(bytes, sent),
    setReading: (isReading) => {
      if (isReading) socket.resume();
      else socket.pause();
    },
    end: () => {
      socket.resume().end();
      linger = setTimeout(() => socket.destroy(), LINGER_MS);
    },
    destroy: () => void socket.destroy(),
  };
  const connection = server.accept(adapter, logIn);
  // Views of a plain array are cheaper than those of a Buffer, and `slice` copies them.
  socket.on('data', (chunk: Buffer) => {
    connection.receive(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length));
  });
  socket.once('end', () => connection.endInput());
  socket.once('close', () => {
    clearTimeout(linger);
    connection.destroy();
  });
  socket.resume();
  return connection;
}
