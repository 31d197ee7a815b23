import { expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import type { TransactionScope } from '../../../src/client/transaction.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { responseAsStore, ScriptedNodes, acknowledged } from './scripted-nodes.js';

const LATER = 4e12;

/** Returns the last write that a call sends, and the call's result. */
async function sentBy(call: (client: KvClient) => Promise<unknown>) {
  const read = responseAsStore(new Map());
  const nodes = new ScriptedNodes((sent) =>
    sent.request.kind === 'get' ? { ...read(sent), context: Uint8Array.of(1) } : acknowledged(sent),
  );
  const result = await nodes.end(call(nodes.client));
  const request = nodes.requests.at(-1)?.request;
  return { write: request?.kind === 'transact' ? request.writes[0] : request, result };
}

const inTransaction = (body: (t: TransactionScope) => unknown) =>
  sentBy((kv) => kv.transaction('k', body));

it.each([LATER, 'never'] as const)('every put takes expiresAtMs: %s', async (expiresAtMs) => {
  const writes = [{ kind: 'put', key: 'k', value: 'v', expiresAtMs }] as const;
  const calls: ((kv: KvClient) => Promise<unknown>)[] = [
    (kv) => kv.putMany([['k', 'v']], { expiresAtMs }),
    (kv) => kv.update('k', () => 'v', { expiresAtMs }),
    (kv) => kv.transact({ writes }),
    (kv) => kv.transact({ writes }, { ttlMs: 5 }),
    (kv) => kv.transaction('k', (t) => t.put('k', 'v', { expiresAtMs })),
    (kv) => kv.transaction('k', (t) => t.put('k', 'v', { expiresAtMs }), { ttlMs: 5 }),
  ];
  for (const call of calls)
    expect((await sentBy(call)).write).toMatchObject({ expiresAtMs, ttlMs: undefined });
});

it('a write of a transaction that has both kinds of expiry is refused', async () => {
  const both = { ttlMs: 5, expiresAtMs: LATER };
  const writes = [{ kind: 'put', key: 'k', value: 'v', ...both }] as const;
  expect(await sentBy((kv) => kv.transact({ writes }))).toMatchObject({
    write: undefined,
    result: { code: 'KV_USAGE' },
  });
  const { result } = await inTransaction((t) => t.put('k', 'v', both));
  expect(result).toMatchObject({ code: 'KV_USAGE' });
});

it.each([
  [{}, { ttlMs: undefined, expiresAtMs: LATER }],
  [{ ttlMs: 5 }, { ttlMs: 5, expiresAtMs: undefined }],
])("t.add with %j after t.put keeps the put's expiry unless it has its own", async (own, sent) => {
  const { write } = await inTransaction((t) => {
    t.put('k', '1', { expiresAtMs: LATER });
    t.add('k', 1, own);
  });
  expect(write).toMatchObject({ value: utf8Encode('2'), ...sent });
});

it('a transaction does not see its own put whose expiry has passed', async () => {
  const { write, result } = await inTransaction(async (t) => {
    t.put('k', '7', { expiresAtMs: 0 });
    const { found } = await t.get('k');
    t.add('k', 1);
    return found;
  });
  expect(result).toBe(false);
  expect(write).toMatchObject({ value: utf8Encode('1'), expiresAtMs: undefined });
});
