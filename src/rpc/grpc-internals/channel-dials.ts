import type { Socket, TcpNetConnectOpts } from 'node:net';
import type { Client } from '@grpc/grpc-js';
import type { DialConnector } from './dial-credentials.js';

/** The private parts of one gRPC channel. No other channel shares them. */
interface ChannelParts {
  readonly subchannelPool: { getOrCreateSubchannel(...about: unknown[]): Subchannel };
}

interface Subchannel {
  readonly secureConnector: DialConnector;
  readonly connector: { tcpConnect(address: TcpNetConnectOpts): Promise<Socket> };
}

/**
 * Lets the credentials of a new client dial its sockets. gRPC hides a socket until it has connected,
 * so a dial whose packets are dropped would outlive its channel by two minutes.
 */
export function endDialsWith(client: Client): void {
  const pool = partsOf(client).subchannelPool;
  const create = pool.getOrCreateSubchannel.bind(pool);
  pool.getOrCreateSubchannel = (...about) => {
    const subchannel = create(...about);
    subchannel.connector.tcpConnect = subchannel.secureConnector.dial;
    return subchannel;
  };
}

function partsOf(client: Client): ChannelParts {
  return Reflect.get(client.getChannel(), 'internalChannel') as ChannelParts;
}
