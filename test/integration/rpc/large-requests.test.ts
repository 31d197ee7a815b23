import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import { Client, credentials, status, type ServiceError } from '@grpc/grpc-js';
import { expect, it, onTestFinished, vi } from 'vitest';
import { badUsage } from '../../../src/core/errors.js';
import { Caller } from '../../../src/core/security/caller.js';
import { TRANSACTION_KEYS_MAX } from '../../../src/core/transaction.js';
import { AdminService, ForwardRequest } from '../../../src/generated/kv/v1/admin.js';
import { Condition, KvService, Write } from '../../../src/generated/kv/v1/kv.js';
import { LoginsService } from '../../../src/generated/kv/v1/logins.js';
import { RestoreService } from '../../../src/generated/kv/v1/restore.js';
import { UsersService } from '../../../src/generated/kv/v1/users.js';
import { BadFrame } from '../../../src/rpc/wire/bad-frame.js';
import { decodeClientFrame } from '../../../src/rpc/wire/client-frame.js';
import { EncodedRequest } from '../../../src/server/grpc/large-requests.js';
import { openClientPort } from '../../support/rpc/grpc-fixtures.js';

const asIs = (bytes: Buffer): Buffer => bytes;

function field(number: number, content: Uint8Array = new Uint8Array(0)): Buffer {
  return Buffer.from(
    new BinaryWriter().tag(number, WireType.LengthDelimited).bytes(content).finish(),
  );
}

function repeated(bytes: Buffer, count = 200_000): Buffer {
  return Buffer.alloc(bytes.length * count, bytes);
}

async function send(path: string, request: Buffer): Promise<ServiceError | null> {
  const restore = { load: async () => undefined, mark: vi.fn(), listIds: vi.fn(), change: vi.fn() };
  const { port, close } = await openClientPort({ admin: { restore } });
  const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure());
  onTestFinished(() => client.close());
  onTestFinished(close);
  return await new Promise((end) => client.makeUnaryRequest(path, asIs, asIs, request, end));
}

const FORWARDED = {
  ...ForwardRequest.decode(Buffer.alloc(0)),
  node: 'n2',
  method: 'Settings',
  request: repeated(field(1)),
};

it.each([
  ['the entries of a map', AdminService.settings, repeated(field(1))],
  ['a nested list', KvService.transact, field(2, repeated(field(1)))],
  ['unknown fields', KvService.get, repeated(field(99))],
  ['a list of roles', UsersService.changeUser, repeated(field(3))],
  ['a list of logins', LoginsService.recheckLogins, repeated(field(2))],
  ['the records of a restore', RestoreService.loadRecords, repeated(field(4))],
  ['a forwarded call', AdminService.forward, ForwardRequest.encode(FORWARDED).finish()],
])('a request is refused before %s are all decoded', async (_, { path }, request) => {
  expect((await send(path, Buffer.from(request)))?.details).toMatch(
    /^KV_USAGE: .* has more than \d+ fields/,
  );
});

it('the health service, which needs no login, has the same bound', async () => {
  const error = await send('/grpc.health.v1.Health/Check', repeated(field(1)));
  expect(error?.code).toBe(status.INTERNAL);
});

it('the largest batch of a restore is within the bound', async () => {
  const record = { key: Buffer.from('k'), value: Buffer.alloc(9), expiresAtMs: 1, sibling: 1 };
  const records = Array.from({ length: 1_024 }, () => record);
  const { path, requestSerialize } = RestoreService.loadRecords;
  const batch = { clusterId: 'c1', namespaceId: 1, version: Buffer.alloc(16, 1), records };
  const ids = records.map(({ value }) => value);
  expect(await send(path, requestSerialize({ ids, ...batch }))).toBeNull();
});

it('the largest transaction is within the bound, but only for a caller who has logged in', () => {
  const key = Buffer.from('k');
  const condition = { key, kind: 'version', version: Buffer.alloc(16, 1), originUntilMs: 1 };
  const write = { key, kind: 'add', amount: '1', ttlMs: 1, strict: true, originMs: 1 };
  const { requestSerialize, requestDeserialize } = KvService.transact;
  const empty = requestDeserialize(field(2));
  const conditions = Array.from({ length: TRANSACTION_KEYS_MAX }, () => ({
    ...Condition.decode(Buffer.alloc(0)),
    ...condition,
  }));
  const writes = conditions.map(() => ({ ...Write.decode(Buffer.alloc(0)), ...write }));
  const bytes = requestSerialize({ ...empty, transaction: { conditions, writes } });
  const request = new EncodedRequest(bytes, requestDeserialize);
  const callerWho = (isAccepted: boolean): Caller => {
    const caller = new Caller({ kind: 'failed', error: badUsage('no') }, 'a:1', vi.fn());
    vi.spyOn(caller, 'isAccepted').mockReturnValue(isAccepted);
    return caller;
  };
  expect(request.decodeFor(callerWho(true), 'write', 'Transact')).toHaveProperty(
    'transaction.writes.length',
    TRANSACTION_KEYS_MAX,
  );
  expect(() => request.decodeFor(callerWho(false), 'write', 'Transact')).toThrow('4096 fields');
});

it('a large request is not decoded for a caller who lacks the role', () => {
  const stranger = new Caller({ kind: 'failed', error: badUsage('no') }, 'a:1', vi.fn());
  const request = new EncodedRequest(repeated(field(4)), () => expect.unreachable());
  expect(request.decodeFor(stranger, 'administer', 'LoadRecords')).toBeUndefined();
});

it('the transactions of a chunked frame share one bound', () => {
  const write = field(2, Buffer.concat([field(1, Buffer.from('k')), field(2, Buffer.from('put'))]));
  const operation = field(1, Buffer.concat([Buffer.of(16, 5), field(13, repeated(write, 128))]));
  expect(decodeClientFrame(repeated(operation, 500)).ops).toHaveLength(500);
  expect(() => decodeClientFrame(repeated(operation, 1_000))).toThrow(BadFrame);
});
