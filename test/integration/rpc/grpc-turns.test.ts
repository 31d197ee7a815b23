import { expect, it, onTestFinished } from 'vitest';
import { grpcCallerOf } from '../../../src/client/grpc/grpc-client-transport.js';
import { KvError } from '../../../src/core/errors.js';
import type { ClientResult } from '../../../src/core/operations.js';
import { keptAgeOf } from '../../../src/core/serial/turn-age.js';
import { KvService, Write } from '../../../src/generated/kv/v1/kv.js';
import { openClientPort } from '../../support/rpc/grpc-fixtures.js';

const key = Buffer.from('fees');
const ABSENT = { found: false, value: undefined, version: undefined, expiresAtMs: undefined };
const CONFLICT = new KvError('KV_CONDITION_FAILED', 'changed', {
  condition: { index: 0, key, ...ABSENT },
});
const READ: ClientResult = {
  kind: 'read',
  ...{ ...ABSENT, coordinator: 'n1', tookMs: 1, trace: undefined },
  snapshot: { nowMs: 1, defaultTtlMs: undefined, purgedUntilMs: 0, entries: [ABSENT] },
};

it('a run through gRPC keeps the age of the first turn that it has lost', async () => {
  const port = await openClientPort({
    execute: ({ kind }, done) => done(kind === 'transact' ? CONFLICT : READ),
  });
  onTestFinished(() => port.close());
  const caller = grpcCallerOf(port.connection, undefined);
  const writes = [{ ...Write.decode(Buffer.alloc(0)), kind: 'delete', key }];
  const run = { namespace: 'bank', token: new Uint8Array(0) as Uint8Array };
  for (let runs = 0; runs < 4; runs++) {
    run.token = (await caller.unary(KvService.readKeys, { ...run, keys: [key] }, 60_000)).token;
    run.token = (await caller.unary(KvService.commit, { ...run, writes }, 60_000)).token;
  }
  const names = port.requests.map(({ request }) =>
    request.kind === 'snapshot' ? request.turn?.age : request.kind === 'transact' && request.turn,
  );
  const [first, kept] = [names[2], names[4]];
  expect(names).toEqual([undefined, undefined, first, first, kept, kept, kept, kept]);
  expect([first, kept].map((name) => name && keptAgeOf(name) !== undefined)).toEqual([false, true]);
});
