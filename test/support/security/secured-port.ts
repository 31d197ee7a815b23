import { Client, credentials, Metadata, type StatusObject } from '@grpc/grpc-js';
import type { ClientConnection } from '../../../src/client/transport.js';
import type { MetadataChange } from '../../../src/core/metadata/cluster-metadata.js';
import type { ObservedCall } from '../../../src/server/grpc/call-observer.js';
import { openClientPort, type ClientPortOptions } from '../rpc/grpc-fixtures.js';
import { testAuthority, type TlsFiles } from './certificates.js';
import { TestMetadata } from './users.js';

export type SecuredPort = Awaited<ReturnType<typeof openSecuredPort>>;

/** Opens a stub node's client port with TLS, and with metadata that the test changes. */
export async function openSecuredPort(options: ClientPortOptions = {}) {
  const authority = await testAuthority('test');
  const files = await authority.node('n1');
  const metadata = new TestMetadata();
  const observed: ObservedCall[] = [];
  const observer = {
    call: (call: ObservedCall) => void observed.push(call),
    watchesData: () => false,
    operation: () => undefined,
  };
  const access = { tls: { current: () => files }, metadata: metadata.current, observer };
  const port = await openClientPort({ ...options, access: { ...access, ...options.access } });
  const clients: Client[] = [];
  return {
    ...port,
    ...{ authority, metadata, observed },
    apply: (...changes: readonly MetadataChange[]): void => {
      metadata.apply(...changes);
      port.server.reviewCallers();
    },
    /** Dials a connection of its own with a generic gRPC client. */
    dial: (login: Partial<TlsFiles> | 'plain'): Client => {
      const bytes = (pem?: string): Buffer | null => (pem === undefined ? null : Buffer.from(pem));
      const secured =
        login === 'plain'
          ? credentials.createInsecure()
          : credentials.createSsl(bytes(authority.ca), bytes(login.key), bytes(login.cert));
      const client = new Client(`127.0.0.1:${port.port}`, secured, {
        'grpc.use_local_subchannel_pool': 1,
        'grpc.enable_http_proxy': 0,
        'grpc.ssl_target_name_override': 'localhost',
      });
      clients.push(client);
      return client;
    },
    close: (): void => {
      for (const client of clients) client.close();
      port.close();
    },
  };
}

/** Reads a key in a connection's session, and resolves to the result or the error. */
export function readThrough(connection: ClientConnection): Promise<unknown> {
  const read = { namespace: 'default', key: Uint8Array.of(1), level: 'quorum', trace: false };
  return new Promise((resolve) => connection.operate({ kind: 'get', ...read }, 60_000, resolve));
}

export interface RawCall {
  readonly path: string;
  readonly request?: Buffer;
  /** `user:password` */
  readonly basic?: string;
}

/** Calls a method of any kind. Resolves to `OK` at its first message, or else to its status text. */
export function rawCall(client: Client, { path, request, basic }: RawCall): Promise<string> {
  const headers = new Metadata();
  if (basic !== undefined)
    headers.set('authorization', `Basic ${Buffer.from(basic).toString('base64')}`);
  const asIs = (bytes: Buffer): Buffer => bytes;
  const call = client.makeBidiStreamRequest(path, asIs, asIs, headers, {
    deadline: Date.now() + 60_000,
  });
  call.end(request ?? Buffer.alloc(0));
  return new Promise((resolve) => {
    const ended = ({ details }: StatusObject): void => resolve(details);
    call.on('error', ended).on('status', ended);
    call.on('data', () => resolve('OK'));
  });
}
