import { beforeAll, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { NamespaceSpec } from '../../../src/core/metadata/cluster-metadata.js';
import { DEFAULT_NAMESPACE } from '../../../src/core/metadata/namespaces.js';
import type { ClientResult } from '../../../src/core/operations.js';
import type { NamespaceChange } from '../../../src/core/views/namespace-views.js';
import { changeFromMessage, changeToMessage } from '../../../src/rpc/wire/namespace-message.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

const METRIC = 'kv_limited_operations_total';
const perSecond = (count: number) => ({ count, periodMs: 1000 });
const HOURLY = { count: 1, periodMs: 3_600_000 };
const ALTER = { action: 'alter', defaultTtlMs: undefined, defaultLevel: undefined } as const;

let cluster: BootedCluster;
beforeAll(async () => {
  cluster = await BootedCluster.of(3, 39);
});

function change(what: NamespaceChange, target = cluster) {
  const received = changeFromMessage(changeToMessage(what));
  return target.at('n1').node.admin.namespaces.change(received, 5_000);
}

async function create(name: string, spec: Partial<NamespaceSpec>): Promise<void> {
  const { id: _id, ...defaults } = DEFAULT_NAMESPACE;
  await cluster.run(change({ action: 'create', namespace: { ...defaults, name, ...spec } }));
}

it.each([
  { scope: 'namespace', spec: { limit: perSecond(200) }, keys: 90, clients: 1, refusalsMax: 0.5 },
  { scope: 'key', spec: { keyLimit: perSecond(200) }, keys: 1, clients: 6, refusalsMax: 3 },
])('writers slow down to the limit of a $scope, with few refusals', async (one) => {
  const namespace = `by-${one.scope}`;
  await create(namespace, one.spec);
  // Limits count per node, and a key uses one node or three, depending on whether it is merged.
  const options =
    one.keys > 1 ? {} : ({ endpoints: [clientAddressOf('n1')], routing: 'any' } as const);
  const allowed = one.keys > 1 ? 900 : 300;
  const clients = Array.from(
    { length: one.clients },
    (_, i) => cluster.client(`${namespace}-${i}`, options).client,
  );
  const endMs = cluster.scheduler.nowMs() + 1_500;
  let written = 0;
  const writers = Array.from({ length: 90 }, async (_, i) => {
    while (cluster.scheduler.nowMs() < endMs) {
      await clients[i % clients.length]!.put(`k${i % one.keys}`, 'v', { namespace });
      if (cluster.scheduler.nowMs() < endMs) written += 1;
    }
  });
  await cluster.run(Promise.all(writers));
  expect(Math.abs(written - allowed)).toBeLessThanOrEqual(allowed / 10);
  const refusals = clients.reduce((sum, client) => sum + client.stats().rateLimited, 0);
  expect(refusals).toBeLessThan(written * one.refusalsMax);
  const counted = ['n1', 'n2', 'n3'].map(
    (name) => cluster.at(name).metrics.series(METRIC)[`${namespace} ${one.scope}`] ?? 0,
  );
  expect(counted.reduce((a, b) => a + b)).toBe(refusals);
});

it('many clients share a low limit with few refusals, and none starves', async () => {
  const namespace = 'shared';
  await create(namespace, { limit: perSecond(100) });
  const clients = Array.from({ length: 8 }, (_, i) => cluster.client(`sharing-${i}`).client);
  const endMs = cluster.scheduler.nowMs() + 10_000;
  let written = 0;
  const writers = Array.from({ length: 256 }, async (_, i) => {
    for (let n = 0; cluster.scheduler.nowMs() < endMs; n++) {
      await clients[i % clients.length]!.put(`k${i}-${n}`, 'v', { namespace });
      if (cluster.scheduler.nowMs() < endMs) written += 1;
    }
  });
  await cluster.run(Promise.all(writers));
  expect(Math.abs(written - 3_000)).toBeLessThanOrEqual(300);
  const refusals = clients.reduce((sum, client) => sum + client.stats().rateLimited, 0);
  expect(refusals).toBeLessThan(written / 2);
});

it('each page of a scan counts once, and waits for its turn', async () => {
  await create('pages', {});
  const { client } = cluster.client('scanner');
  const options = { namespace: 'pages' };
  await cluster.run(
    client.putMany(
      [1, 2, 3, 4].map((i) => [`{t}${i}`, 'v']),
      options,
    ),
  );
  await cluster.run(change({ ...ALTER, name: 'pages', limit: perSecond(1) }));
  const startMs = cluster.scheduler.nowMs();
  expect(await cluster.run(client.scan({ pageSize: 1, ...options }).count())).toBe(4);
  expect(cluster.scheduler.nowMs() - startMs).toBeGreaterThan(2_500);
});

it('a limit stays through other changes, until it is turned off', async () => {
  await create('carts', { keyLimit: HOURLY });
  await cluster.run(change({ ...ALTER, name: 'carts', defaultTtlMs: 60_000 }));
  const put = { kind: 'put', key: 'k', namespace: 'carts' } as const;
  await cluster.execute('n1', put);
  expect(await cluster.failure(cluster.execute('n1', put))).toMatchObject({
    code: 'KV_RATE_LIMITED',
    outcome: 'not_applied',
  });
  await cluster.execute('n1', { ...put, kind: 'get' });
  await cluster.run(change({ ...ALTER, name: 'carts', keyLimit: 'off' }));
  await cluster.execute('n1', put);
});

it('a router passes a refusal to its caller at once', async () => {
  await create('routed', { limit: perSecond(1), replication: { dc1: 1 } });
  const { router } = await cluster.routers.start('r1');
  const request = { namespace: 'routed', key: utf8Encode('k'), level: '', trace: false };
  const get = (): Promise<ClientResult | KvError> =>
    new Promise((resolve) => {
      router.execute({ kind: 'get', ...request }, 5_000, resolve);
    });
  await cluster.run(get());
  const end = await cluster.run(get());
  expect(end).toMatchObject({ code: 'KV_RATE_LIMITED', limitScope: 'namespace' });
  expect(end instanceof KvError && end.retryAfterMs).toBeGreaterThan(800);
});

it('a limit of zero is refused', async () => {
  const zero = change({ ...ALTER, name: 'default', limit: perSecond(0) });
  expect((await cluster.failure(zero)).code).toBe('KV_USAGE');
});

it('a hot hash tag holds an eighth of the queue, and other keys pass', async () => {
  const value = new Uint8Array(1024 * 1024);
  const put = (key: string): Promise<string> =>
    new Promise((resolve) => {
      const request = { namespace: 'default', level: 'one', trace: false, version: undefined };
      const done = (end: ClientResult | KvError): void => {
        resolve(end instanceof KvError ? end.code : 'ok');
      };
      cluster
        .at('n1')
        .node.execute(
          { kind: 'put', key: utf8Encode(key), value, ttlMs: undefined, ...request },
          2_000,
          done,
        );
    });
  const keys = [...Array.from({ length: 8 }, (_, i) => `{hot}${i}`), 'cold'];
  const fits = LIMITS.clientQueueBytes / 8 / value.length - 1;
  expect(await cluster.run(Promise.all(keys.map(put)))).toEqual(
    keys.map((key, i) => (i < fits || key === 'cold' ? 'ok' : 'KV_OVERLOADED')),
  );
  expect(await cluster.run(put('{hot}again'))).toBe('ok');
});

it.each(['limit', 'keyLimit'] as const)(
  'waiting calls go on when the %s is raised',
  async (which) => {
    const name = which.toLowerCase();
    await create(name, { [which]: { count: 1, periodMs: 60_000 } });
    const { client } = cluster.client(name, { endpoints: [clientAddressOf('n1')], routing: 'any' });
    const options = { namespace: name, timeoutMs: 120_000 };
    await cluster.run(client.put('{t}', 'v', options));
    const waiting = Promise.all([
      client.put('{t}', 'w', options),
      client.scan({ tag: 't', ...options }).count(),
    ]);
    await cluster.scheduler.advance(2_500);
    await cluster.run(change({ ...ALTER, name, [which]: perSecond(100) }));
    const raisedMs = cluster.scheduler.nowMs();
    await cluster.run(waiting);
    expect(cluster.scheduler.nowMs() - raisedMs).toBeLessThan(1_500);
  },
);
