import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo, Server as TcpServer, Socket } from 'node:net';
import { KvError } from '../../core/errors.js';
import { bindHost } from '../../host/host-port.js';
import { formatAddress } from '../../stdx/address.js';
import { TlsAcceptor, type TlsSource } from '../tls/tls-acceptor.js';
import { remoteOf, type Inbound } from '../tls/tls-inbound.js';

/** The read-only data that the HTTP listener serves. */
export interface HttpFacade {
  /** Returns the metrics in Prometheus text format. */
  metrics(): Promise<{ readonly contentType: string; readonly body: string }>;
  /** Returns a one-line reason why the node is not ready, or undefined if it is. */
  notReady(): string | undefined;
  /** A further reason, for `/readyz?data`. */
  awaitedData?(): string | undefined;
  /** A further reason, for `/readyz?peers`. */
  missingPeers?(): string | undefined;
  /** Returns why a connection may not read the metrics, or undefined if it may. */
  refuseMetrics(inbound: Inbound): string | undefined;
}

/** The certificates for HTTPS, which shares the port with plain HTTP. */
export interface HttpTls {
  readonly tls: TlsSource;
  readonly handshakeFailed: (host: string, why: string) => void;
}

export interface HttpListener {
  readonly port: number;
  connections(): readonly Inbound[];
  close(): Promise<void>;
}

const HEADERS_MS = 5_000;
const REQUEST_MS = 10_000;
const MAX_CONNECTIONS = 256;

/**
 * Serves `/metrics`, `/livez` and `/readyz`.
 * @throws KvError KV_ADDRESS_IN_USE, KV_CONFIG_INVALID when the address cannot be bound
 */
export async function listenHttp(
  address: { readonly host: string; readonly port: number },
  facade: HttpFacade,
  https?: HttpTls,
): Promise<HttpListener> {
  const server = createServer((request, response) => {
    respond({ facade, acceptor }, request, response).catch((error: unknown) => {
      reply(response, 500, `${String(error)}\n`);
    });
  });
  server.headersTimeout = HEADERS_MS;
  server.requestTimeout = REQUEST_MS;
  server.maxConnections = MAX_CONNECTIONS;
  const acceptor = acceptTls(server, https);
  const port = await bind(server, address);
  return {
    port,
    connections: () => acceptor.connections(),
    close: () =>
      new Promise((resolve) => {
        server.close(() => {
          resolve();
        });
        acceptor.close();
      }),
  };
}

/**
 * Puts an acceptor between the server's socket and its parser. The server itself has to listen,
 * because it enforces its timeouts only then.
 */
function acceptTls(server: Server, https: HttpTls | undefined): TlsAcceptor {
  const parsers = server.listeners('connection');
  const acceptor = new TlsAcceptor({
    tls: https?.tls,
    protocol: 'http/1.1',
    failed: (host, why) => https?.handshakeFailed(host, why),
    serve: (socket) => {
      for (const parse of parsers) Reflect.apply(parse, server, [socket]);
    },
  });
  server.removeAllListeners('connection');
  server.on('connection', (socket: Socket) => acceptor.accept(socket));
  return acceptor;
}

/** Returns the bound port. @throws KvError KV_ADDRESS_IN_USE, KV_CONFIG_INVALID */
export function bind(server: TcpServer, address: { host: string; port: number }): Promise<number> {
  return new Promise((resolve, reject) => {
    server.once('error', (error: NodeJS.ErrnoException) => {
      reject(bindError(error, address));
    });
    server.listen(address.port, bindHost(address.host), () => {
      // A listening TCP server has an AddressInfo, never a pipe name.
      resolve((server.address() as AddressInfo).port);
    });
  });
}

/** Converts a bind failure to a coded error. */
function bindError(
  error: NodeJS.ErrnoException,
  address: { readonly host: string; readonly port: number },
): KvError {
  const where = formatAddress(address);
  if (error.code === 'EADDRINUSE')
    return new KvError('KV_ADDRESS_IN_USE', `cannot listen on ${where}: the port is in use`, {
      cause: error,
      subject: where,
    });
  return new KvError('KV_CONFIG_INVALID', `cannot listen on ${where}: ${error.message}`, {
    cause: error,
  });
}

async function respond(
  { facade, acceptor }: { readonly facade: HttpFacade; readonly acceptor: TlsAcceptor },
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  if (request.method !== 'GET' && request.method !== 'HEAD') {
    reply(response, 405, 'method not allowed: use GET or HEAD\n');
    return;
  }
  switch (pathOf(request)) {
    case '/livez':
      reply(response, 200, 'alive\n');
      return;
    case '/readyz': {
      const checks = new URLSearchParams(request.url?.split('?')[1]);
      const reason =
        facade.notReady() ??
        (checks.has('data') ? facade.awaitedData?.() : undefined) ??
        (checks.has('peers') ? facade.missingPeers?.() : undefined);
      reply(response, reason === undefined ? 200 : 503, `${reason ?? 'ready'}\n`);
      return;
    }
    case '/metrics': {
      const inbound = acceptor.find(remoteOf(request.socket));
      const refusal =
        inbound === undefined ? 'the connection has closed' : facade.refuseMetrics(inbound);
      if (refusal !== undefined) {
        reply(response, 403, `forbidden: ${refusal}\n`);
        return;
      }
      const { contentType, body } = await facade.metrics();
      response.setHeader('content-type', contentType);
      reply(response, 200, body);
      return;
    }
    default:
      reply(response, 404, 'not found: use /metrics, /livez or /readyz\n');
  }
}

function reply(response: ServerResponse, status: number, body: string): void {
  if (!response.hasHeader('content-type'))
    response.setHeader('content-type', 'text/plain; charset=utf-8');
  response.statusCode = status;
  response.end(body);
}

/**
 * Strips the query string. The result is only compared with known paths, so the URL need not be
 * valid.
 */
function pathOf({ url = '/' }: IncomingMessage): string {
  const query = url.indexOf('?');
  return query < 0 ? url : url.slice(0, query);
}
