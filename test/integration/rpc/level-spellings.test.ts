import { expect, it, onTestFinished } from 'vitest';
import { grpcCallerOf } from '../../../src/client/grpc/grpc-client-transport.js';
import { transactRequest } from '../../../src/client/input/requests.js';
import { CONSISTENCY_LEVELS, knownLevel } from '../../../src/core/consistency-level.js';
import { KvService } from '../../../src/generated/kv/v1/kv.js';
import { openClientPort } from '../../support/rpc/grpc-fixtures.js';

const key = Buffer.from('k');
const level = 'LOCAL_QUORUM';

it("a flag takes Cassandra's spelling of every level, and quotes a wrong one as typed", () => {
  for (const one of CONSISTENCY_LEVELS)
    expect(knownLevel(one.toUpperCase().replace('-', '_'))).toBe(one);
  expect(() => knownLevel('LOCAL_QUORM')).toThrow(/"LOCAL_QUORM" \(did you mean local-quorum/);
});

it('the library sends the canonical spelling', () => {
  const writes = [{ kind: 'delete', key }] as const;
  expect(transactRequest({ conditions: [], writes }, {}, { level: 'SERIAL' }).level).toBe('serial');
});

it('a node takes it in a session and in a unary call', async () => {
  const port = await openClientPort();
  onTestFinished(() => port.close());
  await port.operate({ kind: 'get', namespace: 'default', key, level, trace: false });
  const empty = KvService.get.requestDeserialize(Buffer.alloc(0));
  await grpcCallerOf(port.connection, undefined).unary(
    KvService.get,
    { ...empty, key, level },
    60_000,
  );
  expect(port.requests.map(({ request }) => request.level)).toEqual([
    'local-quorum',
    'local-quorum',
  ]);
});
