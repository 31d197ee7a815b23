import { beforeAll, describe, expect, it } from 'vitest';
import type { KvError } from '../../../src/core/errors.js';
import type { ClientRequest, ClientResult } from '../../../src/core/operations.js';
import { tokenOf } from '../../../src/core/ring/token.js';
import { unchangedSince, type PartitionSnapshot } from '../../../src/core/snapshot.js';
import type { Condition, TransactionWrite } from '../../../src/core/transaction.js';
import type { Lifetime } from '../../../src/core/version/time-to-live.js';
import { decodeClientFrame, writeClientOp } from '../../../src/rpc/wire/client-frame.js';
import { ProtoWriter } from '../../../src/rpc/wire/proto-writer.js';
import { decodeServerFrame, writeOpResult } from '../../../src/rpc/wire/server-frame.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { SerialCluster, X } from '../../support/serial/serial-cluster.js';

const DEFAULT_TTL_MS = 600_000;
const COMMON = { namespace: NAMESPACE, level: '', trace: false };
const EMPTY = new Uint8Array(0);

let cluster: BootedCluster;

beforeAll(async () => {
  cluster = await BootedCluster.of(3);
  await createNamespace(cluster, { defaultTtlMs: DEFAULT_TTL_MS });
});

/** Runs a request on n1. It and its result pass through the codecs of a session. */
async function send(request: ClientRequest): Promise<ClientResult | KvError> {
  const [out, back] = [new ProtoWriter(256), new ProtoWriter(256)];
  writeClientOp(out, { id: 1, remainingMs: 1, request });
  const received = decodeClientFrame(out.finish()).ops[0]!.request;
  const result = await cluster.run(
    new Promise<ClientResult | KvError>((done) => {
      cluster.at('n1').node.execute(received, 2_000, done);
    }),
  );
  writeOpResult(back, { id: 1, result });
  return decodeServerFrame(back.finish()).results[0]!.result;
}

function snapshotRequest(names: readonly string[], keysOnly = false): ClientRequest {
  const keys = names.map(utf8Encode);
  return { kind: 'snapshot', key: keys[0] ?? EMPTY, keys, keysOnly, ...COMMON };
}

async function snapshot(names: readonly string[], keysOnly = false): Promise<PartitionSnapshot> {
  const result = await send(snapshotRequest(names, keysOnly));
  assert('snapshot' in result && result.snapshot !== undefined, 'the snapshot succeeds');
  return result.snapshot;
}

function put(key: string, value: string, lifetime?: Partial<Lifetime>) {
  return {
    kind: 'put',
    key: utf8Encode(key),
    value: utf8Encode(value),
    ttlMs: undefined,
    ...lifetime,
  } as const;
}

function transact(write: TransactionWrite, conditions: readonly Condition[] = [], id?: string) {
  return send({
    kind: 'transact',
    key: write.key,
    conditions,
    writes: [write],
    id,
    version: undefined,
    ...COMMON,
  });
}

const remove = (key: string) => transact({ kind: 'delete', key: utf8Encode(key) });
const nowMs = (): number => cluster.machine('n1').clock.wallMs();

describe('a snapshot', () => {
  it('has values, versions, expiries and the time', async () => {
    const expiresAtMs = nowMs() + 5_000;
    const written = await transact(put('{a}live', 'v', { expiresAtMs }));
    const deleted = await remove('{a}deleted');
    assert('version' in written && 'version' in deleted, 'the writes succeed');
    const keys = ['{a}live', '{a}deleted', '{a}never'];
    const whole = await snapshot(keys);
    expect(whole.entries).toEqual([
      { found: true, value: utf8Encode('v'), version: written.version, expiresAtMs },
      { found: false, version: deleted.version },
      { found: false },
    ]);
    expect(whole.defaultTtlMs).toBe(DEFAULT_TTL_MS);
    expect(nowMs() - whole.nowMs).toBeLessThan(50);
    expect((await snapshot(keys, true)).entries[0]).toEqual({
      ...whole.entries[0],
      value: undefined,
    });
  });

  it.each([
    ['no key', snapshotRequest([]), 'KV_USAGE'],
    ['10,001 keys', snapshotRequest(Array<string>(10_001).fill('k')), 'KV_USAGE'],
    ['an lww namespace', { ...snapshotRequest(['k']), namespace: 'default' }, 'KV_WRONG_MODE'],
  ])('of %s is refused', async (_, request, code) => {
    expect(await send(request)).toMatchObject({ code });
  });

  it('is refused above its size limit, which a repeated key cannot evade', async () => {
    await transact(put('large', 'x'.repeat(70_000)));
    const request = snapshotRequest(Array<string>(128).fill('large'));
    expect(await send(request)).toMatchObject({ code: 'KV_VALUE_TOO_LARGE' });
  });

  it.each<[string, (key: string) => Promise<unknown>, (key: string) => Promise<unknown>]>([
    ['a value is replaced', (key) => transact(put(key, 'v')), (key) => transact(put(key, 'v'))],
    [
      'a value expires',
      (key) => transact(put(key, 'v', { ttlMs: 500 })),
      () => cluster.scheduler.advance(600),
    ],
    [
      'a new key comes and goes',
      () => Promise.resolve(),
      (key) => transact(put(key, 'v')).then(() => remove(key)),
    ],
    [
      'a deleted key comes and goes',
      remove,
      (key) => transact(put(key, 'v')).then(() => remove(key)),
    ],
  ])('holds until %s', async (name, prepare, change) => {
    const key = `{${name}}`;
    await prepare(key);
    const condition = unchangedSince(utf8Encode(key), (await snapshot([key])).entries[0]!);
    const commit = () => transact(put(`${key}other`, 'v'), [condition]);
    expect(await commit()).toMatchObject({ kind: 'written' });
    await change(key);
    expect(await commit()).toMatchObject({ code: 'KV_CONDITION_FAILED' });
  });
});

describe('an absolute expiry', () => {
  it.each([NAMESPACE, 'default'])('is stored as given, in %s', async (namespace) => {
    const where = { ...COMMON, namespace, version: undefined };
    const after = async (expiresAtMs: Lifetime['expiresAtMs']): Promise<unknown> => {
      await send({ ...put('at', 'v', { expiresAtMs }), ...where });
      return await send({ kind: 'get', key: utf8Encode('at'), ...where });
    };
    const expiresAtMs = nowMs() + 60_000;
    expect(await after(expiresAtMs)).toMatchObject({ found: true, expiresAtMs });
    expect(await after('never')).toMatchObject({ found: true, expiresAtMs: undefined });
    expect(await after(0)).toMatchObject({ found: false });
  });

  it.each<Partial<Lifetime>>([{ expiresAtMs: 2 ** 48 }, { expiresAtMs: 'never', ttlMs: 1 }])(
    'is refused with %o',
    async (lifetime) => {
      expect(await transact(put('bad', 'v', lifetime))).toMatchObject({ code: 'KV_USAGE' });
    },
  );

  it('is part of what an id identifies', async () => {
    const expiresAtMs = nowMs() + 60_000;
    await transact(put('id', 'v', { expiresAtMs }), [], 'once');
    expect(await transact(put('id', 'v', { expiresAtMs }), [], 'once')).toMatchObject({
      repeated: true,
    });
    expect(await transact(put('id', 'v', { expiresAtMs: 'never' }), [], 'once')).toMatchObject({
      code: 'KV_ID_REUSED',
    });
  });
});

it.each(['007', '+5', '-0'])('only a strict addition refuses %s', async (text) => {
  const add = { kind: 'add', key: utf8Encode('n'), amount: 1n, ttlMs: undefined } as const;
  await transact(put('n', text));
  expect(await transact({ isStrict: true, ...add })).toMatchObject({ code: 'KV_NOT_A_COUNTER' });
  await transact(add);
  expect(await transact({ isStrict: true, ...add })).toMatchObject({
    sums: [BigInt(Number(text) + 2)],
  });
});

it('a scan starts at a token, and its cursor continues it', async () => {
  const keys = Array.from({ length: 12 }, (_, at) => `scan-${at}`);
  for (const key of keys) await transact(put(key, 'v'));
  keys.sort((a, b) => tokenOf(utf8Encode(a)) - tokenOf(utf8Encode(b)));
  const filter = { prefix: utf8Encode('scan-'), tag: EMPTY, from: EMPTY, to: EMPTY };
  const request = {
    ...COMMON,
    ...filter,
    keysOnly: true,
    pageSize: 3,
    fromToken: tokenOf(utf8Encode(keys[5]!)),
  };
  const found: string[] = [];
  let cursor = '';
  do {
    const page = await cluster.run(cluster.at('n1').node.scan({ cursor, ...request }, 2_000));
    found.push(...page.entries.map(({ key }) => utf8Decode(key)));
    cursor = page.cursor;
  } while (cursor !== '');
  expect(found).toEqual(keys.slice(5));
});

it('a snapshot is forwarded to the home data centre', async () => {
  const stage = await SerialCluster.open({ home: 'dc1' });
  await stage.call(X, { changes: [{ cell: 'note', set: 'v' }] });
  expect(await stage.run(stage.send(X, snapshotRequest([stage.partition])))).toMatchObject({
    coordinator: expect.not.stringMatching(X) as string,
    snapshot: { entries: [{ found: true, value: utf8Encode('v') }] },
  });
});

it('a snapshot of several partitions is forwarded to the home data centre', async () => {
  const stage = await SerialCluster.open({ home: 'dc1' });
  expect(await stage.run(stage.send(X, snapshotRequest(['a', 'b'])))).toMatchObject({
    coordinator: expect.not.stringMatching(X) as string,
  });
});

it('a forwarded read counts only on the node that the client asked', async () => {
  const stage = await SerialCluster.open({ home: 'dc1' });
  await stage.call(X, { changes: [{ cell: 'note', set: 'v' }] });
  await stage.run(stage.send(X, snapshotRequest([stage.partition])));
  await stage.scheduler.advance(1_000);
  const { nodes } = await stage.run(stage.at(X).node.admin.status());
  const reading = nodes.filter(({ report }) => (report?.reads.perSecond ?? 0) > 0);
  expect(reading.map(({ name }) => name)).toEqual([X]);
});
