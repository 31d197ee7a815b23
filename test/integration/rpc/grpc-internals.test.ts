import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import {
  ChannelCredentials,
  Client,
  Metadata,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
} from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { CHANNEL_OPTIONS } from '../../../src/rpc/channel-options.js';
import { rawMethod } from '../../../src/server/grpc/raw-method.js';

const CLIENT_LAYER = 'clientCall.call.call.child.underlyingCalls.0.call.child';
const POOL = 'channel.internalChannel.subchannelPool';

/** Every private field that src/rpc/grpc-internals/ uses, as a path from an object of gRPC. */
const FIELDS = [
  `${CLIENT_LAYER}.http2Stream.session.ping`,
  `${CLIENT_LAYER}.transport.keepaliveTimeMs`,
  'serverCall.call.stream.session',
  'server.http2Servers.keys',
  'server.commonServerOptions',
  'server.keepaliveTimeMs',
  `${POOL}.getOrCreateSubchannel`,
  'subchannel.secureConnector.connect',
  'subchannel.connector.tcpConnect',
  'credentials._createSecureConnector',
  'credentials._isSecure',
  'credentials._equals',
];

/** Only gRPC's own code runs here, because ours may throw before a test can name the field. */
const objects: Record<string, unknown> = {};
const server = new Server();
const listening = createServer();
const served = Promise.withResolvers<ServerDuplexStream<Buffer, Buffer>>();
let client: Client;
let clientCall: ReturnType<typeof client.makeBidiStreamRequest<Buffer, Buffer>>;

/** Follows a path as far as it exists. */
function follow(path: string): { readonly value?: unknown; readonly missing?: string } {
  let value: unknown = objects;
  for (const name of path.split('.')) {
    value = Reflect.get(Object(value) as object, name);
    if (value === undefined || value === null) return { missing: name };
  }
  return { value };
}

beforeAll(async () => {
  const method = rawMethod(KvService.session);
  const session = (call: ServerDuplexStream<Buffer, Buffer>): void => {
    call.sendMetadata(new Metadata());
    served.resolve(call);
  };
  server.addService({ session: method }, { session });
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
  listening.on('connection', (socket) => injector.injectConnection(socket));
  await once(listening.listen(0, '127.0.0.1'), 'listening');
  const { port } = listening.address() as AddressInfo;
  const credentials = ChannelCredentials.createInsecure();
  client = new Client(`ipv4:127.0.0.1:${port}`, credentials, CHANNEL_OPTIONS);
  const { path, requestSerialize, responseDeserialize } = method;
  clientCall = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
  // The call ends with an error when the server shuts down.
  clientCall.on('error', () => undefined);
  await once(clientCall, 'metadata');
  const serverCall = await served.promise;
  Object.assign(objects, {
    server,
    serverCall,
    credentials,
    clientCall,
    channel: client.getChannel(),
  });
  const pool = Object(follow(`${POOL}.pool`).value) as Record<string, { subchannel: unknown }[]>;
  objects['subchannel'] = Object.values(pool)[0]?.[0]?.subchannel;
});

afterAll(() => {
  client.close();
  server.forceShutdown();
  listening.close();
});

it('the installed gRPC has every private field that we use', () => {
  const missing = FIELDS.flatMap((path) => {
    const name = follow(path).missing;
    return name === undefined ? [] : [`${name} in ${path}`];
  });
  expect(missing, 'see src/rpc/grpc-internals/README.md').toEqual([]);
});

it('checks every private field that the README lists', () => {
  const [table = ''] = readFileSync('src/rpc/grpc-internals/README.md', 'utf8')
    .split('\n\n')
    .filter((part) => part.startsWith('|'));
  const listed = table
    .split('\n')
    .flatMap((row) => row.split('|')[2]?.match(/(?<=`)\w+(?=`)/g) ?? []);
  const checked = FIELDS.flatMap((path) => path.split('.'));
  // `data` is an event.
  expect(listed.filter((name) => !checked.includes(name))).toEqual(['data']);
});

it('a server copies a message while it is written, so that its buffer can be reused', async () => {
  const message = Buffer.from('first');
  (await served.promise).write(message);
  message.write('later');
  expect(String(await once(clientCall, 'data'))).toBe('first');
});
