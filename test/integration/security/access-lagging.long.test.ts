import type { Client, ClientDuplexStream, StatusObject } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { AdminCall } from '../../../src/core/messages.js';
import type { MetadataChange } from '../../../src/core/metadata/cluster-metadata.js';
import type { Requester } from '../../../src/core/security/requester.js';
import { AdminService, ForwardRequest } from '../../../src/generated/kv/v1/admin.js';
import { after } from '../../support/metadata/states.js';
import { openSecuredPort, rawCall, type SecuredPort } from '../../support/security/secured-port.js';
import { cheapHash, putUser } from '../../support/security/users.js';

const password = await cheapHash('correct horse');
const grants = [{ role: 'admin' }] as const;
const REACHED = new KvError('KV_NOT_READY', 'the call reached its handler');
const NO_BYTES = Buffer.alloc(0);

let port: SecuredPort;
let forwarded: AdminCall[];
let requesters: (Requester | undefined)[];

beforeEach(async () => {
  [forwarded, requesters] = [[], []];
  port = await openSecuredPort({
    forward: (_, sent) => {
      forwarded.push(sent);
      return Promise.reject(REACHED);
    },
    admin: {
      drain: () => Promise.reject(REACHED),
      changeNamespace: (_change, _ms, by?: Requester) => {
        requesters.push(by);
        return Promise.reject(REACHED);
      },
    },
  });
  port.apply(putUser('ana', { grants, password }), { kind: 'set-stage', stage: 'optional' });
});

afterEach(() => port.close());

type Login = 'anonymous' | 'certificate' | 'password';

async function call(login: Login, path: string, request: Uint8Array): Promise<void> {
  const client = port.dial(login === 'certificate' ? await port.authority.user('ana') : {});
  const basic = login === 'password' ? { basic: 'ana:correct horse' } : {};
  const end = await rawCall(client, { path, request: Buffer.from(request), ...basic });
  expect(end).toContain(REACHED.message);
}

const LOSSES: readonly (readonly [Login, MetadataChange, string])[] = [
  ['anonymous', { kind: 'set-stage', stage: 'required' }, 'requires a login'],
  [
    'certificate',
    { kind: 'revoke-certs', holder: 'user', name: 'ana', certsSince: 2 ** 50 },
    'is revoked',
  ],
  ['password', putUser('ana', { grants }), 'has changed'],
];

describe('a call that a node admitted before an epoch', () => {
  it.each(LOSSES)('is refused by the target of a forward: %s', async (login, change, why) => {
    const request = ForwardRequest.encode({
      node: 'n2',
      method: 'Drain',
      request: NO_BYTES,
      order: true,
    });
    await call(login, AdminService.forward.path, request.finish());
    await expect(port.server.handleAdmin(forwarded[0]!, 5_000)).rejects.toThrow(REACHED.message);
    port.apply(change);
    await expect(port.server.handleAdmin(forwarded[0]!, 5_000)).rejects.toThrow(why);
  });

  it.each(LOSSES)('carries its right to the metadata log: %s', async (login, change, why) => {
    const { path, requestSerialize, requestDeserialize } = AdminService.changeNamespace;
    const drop = { ...requestDeserialize(NO_BYTES), action: 'drop', name: 'orders' };
    await call(login, path, requestSerialize(drop));
    const state = port.metadata.current();
    expect(requesters[0]?.refusalAt(state)).toBeUndefined();
    expect(requesters[0]?.refusalAt(after(state, change))?.message).toContain(why);
  });
});

describe.each([
  '/grpc.health.v1.Health/Watch',
  '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo',
  '/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo',
])('the streams of %s', (path) => {
  const asIs = (bytes: Buffer): Buffer => bytes;
  const streams: ClientDuplexStream<Buffer, Buffer>[] = [];

  /** Resolves to `open` at the first message, or else to the status text. */
  function open(client: Client): Promise<string> {
    const stream = client.makeBidiStreamRequest(path, asIs, asIs);
    streams.push(stream);
    if (path.endsWith('Watch')) stream.end(NO_BYTES);
    else stream.write(NO_BYTES);
    return new Promise((resolve) => {
      stream.on('error', ({ details }: StatusObject) => resolve(details));
      stream.on('data', () => resolve('open'));
    });
  }

  async function fill(client: Client): Promise<void> {
    const ends = await Promise.all(
      Array.from({ length: LIMITS.standardStreams }, () => open(client)),
    );
    expect(new Set(ends)).toEqual(new Set(['open']));
  }

  afterEach(() => {
    for (const stream of streams.splice(0)) stream.cancel();
  });

  it('are limited per connection, and free their place when they end', async () => {
    const client = port.dial('plain');
    await fill(client);
    expect(await open(client)).toContain('the connection has too many open streams');
    expect(await open(port.dial('plain'))).toBe('open');
    streams[0]!.cancel();
    await expect.poll(() => open(client), { timeout: 30_000 }).toBe('open');
  });

  it('are limited per node', async () => {
    for (let count = 0; count < LIMITS.clientsMin; count += LIMITS.standardStreams)
      await fill(port.dial('plain'));
    expect(await open(port.dial('plain'))).toContain('the node has too many open streams');
  });
});
