import { Client, credentials } from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { ClientResult } from '../../../src/core/operations.js';
import { KvService, PutRequest } from '../../../src/generated/kv/v1/kv.js';
import { formatAddress } from '../../../src/stdx/address.js';
import { openRouterPort } from '../../support/rpc/router-port.js';

const KEY = Uint8Array.of(1);
const GET = { kind: 'get', namespace: 'default', key: KEY, level: '', trace: false } as const;
const LATER = { ms: Date.now() + 1_000, logical: 0, writerHi: 1, writerLo: 1 };

it('a router does not restamp a unary write that its caller has cancelled', async () => {
  const received = Promise.withResolvers<(result: ClientResult | KvError) => void>();
  const kinds: string[] = [];
  const { endpoint, router } = await openRouterPort({
    execute: ({ kind }, done) => {
      if (kinds.push(kind) === 1) received.resolve(done);
      else done(new KvError('KV_USAGE', 'scripted'));
    },
  });
  const client = new Client(formatAddress(endpoint), credentials.createInsecure());
  onTestFinished(() => client.close());
  const { path, requestSerialize, responseDeserialize } = KvService.put;
  const put = (message: PutRequest, end: () => void) =>
    client.makeUnaryRequest(path, requestSerialize, responseDeserialize, message, end);
  const message = PutRequest.decode(new Uint8Array(0));

  const call = put({ ...message, key: KEY }, () => undefined);
  const reply = await received.promise;
  call.cancel();
  // The router itself refuses these calls, after it has seen the cancellation on their connection.
  const malformed = { ...message, version: Uint8Array.of(1) };
  for (let i = 0; i < 2; i++) await new Promise<void>((end) => put(malformed, () => end()));
  reply(new KvError('KV_SUPERSEDED', 'scripted', { supersededBy: LATER }));
  // The first read returns after that reply, and the second follows any restamp.
  for (let i = 0; i < 2; i++) await new Promise((end) => router.execute(GET, 5_000, end));

  expect(kinds).toEqual(['put', 'get', 'get']);
});
