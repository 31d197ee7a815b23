import { expect, it } from 'vitest';
import { operationError } from '../../../src/cli/keys/operation-error.js';
import { KvError } from '../../../src/core/errors.js';
import { responseAsStore, ScriptedNodes } from './scripted-nodes.js';

const conflict = new KvError('KV_CONDITION_FAILED', '"k" already exists');

it('retries an addition under one request id, and calls a new call safe only with an id', async () => {
  const nodes = new ScriptedNodes(() => undefined);
  expect(await nodes.end(nodes.client.add('k', 1))).toMatchObject({
    outcome: 'unknown',
    row: { retryable: false },
  });
  const ids = nodes.requests.map(({ request }) => 'version' in request && request.version);
  expect(ids[0]).toHaveProperty('ms');
  // Three attempts and a hedge.
  expect(ids).toEqual(Array(4).fill(ids[0]));
  expect(await nodes.end(nodes.client.add('k', 1, { id: 'a' }))).toMatchObject({
    outcome: 'unknown',
    row: { retryable: true },
  });
});

it('offers the generated id of a command whose outcome is unknown', () => {
  const timeout = new KvError('KV_WRITE_TIMEOUT', 'timed out', { outcome: 'unknown' });
  const error = operationError(timeout, {
    kind: 'add',
    key: Uint8Array.of(107),
    level: undefined,
    given: [],
    operands: [],
    id: { text: 'abc', isGiven: false },
  });
  expect(error).toMatchObject({ hints: ['--id abc'], row: { retryable: false } });
});

it('never reruns a transaction whose commit may have applied', async () => {
  const nodes = new ScriptedNodes(() => undefined);
  let runs = 0;
  const ended = await nodes.end(
    nodes.client.transaction('k', (t) => {
      t.add('k', ++runs);
    }),
  );
  expect({ ended, runs }).toMatchObject({ ended: { outcome: 'unknown' }, runs: 1 });
});

it.each(['returns', 'throws'])(
  'reruns a transaction that %s after inconsistent reads',
  async (end) => {
    const read = responseAsStore(new Map());
    let runs = 0;
    const nodes = new ScriptedNodes((sent) => {
      if (sent.request.kind === 'get') return read(sent);
      if (sent.request.kind !== 'snapshot') return conflict;
      const absent = { found: false, value: undefined, version: undefined, expiresAtMs: undefined };
      const version = { ms: 1, logical: 0, writerHi: 1, writerLo: 1 };
      const written = { ...absent, found: true, value: Uint8Array.of(1), version };
      const snapshot = { nowMs: 0, defaultTtlMs: undefined, entries: [written, absent] };
      return { kind: 'read', snapshot, coordinator: 'n1', tookMs: 0, trace: undefined, ...absent };
    });
    const result = nodes.client.transaction('t', async (t) => {
      await Promise.all([t.get('{t}a'), t.get('{t}b')]);
      if (++runs === 1 && end === 'throws') throw new Error('the accounts do not add up');
      return runs;
    });
    expect(await nodes.end(result)).toBe(2);
  },
);

it('orders its next write after the versions in a snapshot', async () => {
  const absent = { found: false, value: undefined, version: undefined, expiresAtMs: undefined };
  const respond = responseAsStore(new Map());
  const nodes: ScriptedNodes = new ScriptedNodes((sent) => {
    if (sent.request.kind !== 'snapshot') return respond(sent);
    const entries = [{ ...absent, version: deletion }, absent];
    return { ...respond(sent), snapshot: { nowMs: 0, defaultTtlMs: undefined, entries } };
  });
  const deletion = { ms: nodes.process.wallMs() + 400, logical: 0, writerHi: 1, writerLo: 1 };
  await nodes.end(nodes.client.transaction((t) => Promise.all([t.get('a'), t.get('b')])));
  expect(await nodes.end(nodes.client.put('c', 'v'))).toMatchObject({
    version: { ms: deletion.ms },
  });
});

it.each([
  ['put', 'merged'],
  ['delete', null],
])("sends an update's %s with its options and the context that it read", async (kind, merged) => {
  const [respond, context] = [responseAsStore(new Map()), Uint8Array.of(1)];
  const nodes = new ScriptedNodes((sent) => ({ ...respond(sent), context }));
  const options = { namespace: 'carts', level: 'all' };
  await nodes.end(nodes.client.update('k', () => merged, options));
  expect(nodes.requests.map(({ request }) => request)).toMatchObject([
    { kind: 'get', ...options },
    { kind, context, ...options },
  ]);
});

it('stops retrying conflicts at the timeout', async () => {
  const nodes = new ScriptedNodes(() => conflict);
  const ended = await nodes.end(
    nodes.client.transaction('k', (t) => {
      t.delete('k');
    }),
  );
  expect(ended).toMatchObject({ code: 'KV_CONTENDED', outcome: 'not_applied' });
  expect(nodes.requests.length).toBeGreaterThan(10);
});

it('sends nothing if a condition would be lost or an amount rounded', async () => {
  const { client, requests } = new ScriptedNodes(() => conflict);
  const misspelt = { condition: [], writes: [{ kind: 'delete', key: 'k' }] } as const;
  const calls = [
    client.put('k', 'v', { ifVersion: undefined }),
    client.delete('k', { ifValue: undefined }),
    client.transact(misspelt),
    client.add('k', 2 ** 53),
  ].map((call) => call.catch((error: unknown) => error));
  expect(requests).toEqual([]);
  for (const call of calls) expect(await call).toBeInstanceOf(TypeError);
});
