import { expect, it } from 'vitest';
import { ballotAt } from '../../../src/core/serial/paxos-rules.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { assert } from '../../../src/stdx/assert.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { ADD, GET } from '../../support/serial/scenarios.js';
import { A, B, C, SerialCluster, via, X, Y } from '../../support/serial/serial-cluster.js';

const WHERE = { namespace: NAMESPACE };

async function threeNodes(): Promise<BootedCluster> {
  const cluster = await BootedCluster.of(3, 5, withLittleUpkeep);
  await createNamespace(cluster);
  return cluster;
}

it('exactly one call for an id is unmarked, while others write through other nodes', async () => {
  const cluster = await threeNodes();
  const clients = ['n1', 'n2', 'n3'].map(
    (name) =>
      cluster.client(`c-${name}`, { endpoints: [clientAddressOf(name)], routing: 'any' }).client,
  );
  const unmarked: number[] = [];
  for (let order = 0; order < 40; order++) {
    const [key, id] = [`paid-${order}`, `order-${order}`];
    let count = 0;
    for (let turn = 0; turn < 2; turn++) {
      const calls = clients.flatMap((kv) => [
        kv.add(key, 1, WHERE),
        kv.add(key, 1, WHERE),
        kv.add(key, 25, { id, ...WHERE }),
      ]);
      const results = await cluster.run(Promise.all(calls));
      count += results.filter(
        ({ repeated, idExpiresAtMs }) => repeated !== true && idExpiresAtMs !== undefined,
      ).length;
    }
    unmarked.push(count);
  }
  expect(new Set(unmarked)).toEqual(new Set([1]));
});

it('a retry of the call that applied an id is unmarked on any node, and a repeat is marked', async () => {
  const stage = await SerialCluster.open();
  const request = stage.requestOf({ id: 'order', changes: [{ cell: 'a', add: 25 }] });
  assert(request.kind === 'transact', 'a change is a transaction');
  const nowMs = stage.machine(A).clock.wallMs();
  const marks: unknown[] = [];
  for (const [node, callMs] of [
    [A, nowMs],
    [B, nowMs],
    [A, nowMs + 1],
  ] as const)
    marks.push(await stage.run(stage.send(node, { ...request, version: ballotAt(callMs) })));
  expect(marks).toMatchObject([false, false, true].map((repeated) => ({ repeated, sums: [25n] })));
});

it('an addition that a rival finished is unmarked, and has the version of its record', async () => {
  const stage = await SerialCluster.open();
  await stage.call(Y, ADD);
  stage.steer(X, { ...via(A, B), holds: [B, C] });
  stage.steer(Y, via(A, B));
  const adding = stage.send(X, stage.requestOf(ADD), 50_000);
  await stage.scheduler.advance(100);
  const read = await stage.run(stage.send(Y, stage.requestOf(GET)));
  assert('version' in read, 'the read succeeds');
  await stage.call(Y, ADD);
  stage.release(X);
  expect(await stage.run(adding)).toMatchObject({
    repeated: false,
    sums: [2n],
    version: read.version,
  });
});

it.each(['order', undefined])(
  'a call whose first response was lost is unmarked (id %s)',
  async (id) => {
    const cluster = await threeNodes();
    const { client } = cluster.client('shop');
    await cluster.run(client.add('paid', 1, WHERE));
    for (const name of ['n1', 'n2', 'n3']) cluster.network.cut(name, 'shop');
    const adding = client.add('paid', 25, { id, ...WHERE });
    await cluster.scheduler.advance(500);
    for (const name of ['n1', 'n2', 'n3']) cluster.network.reset(name, 'shop');
    cluster.network.healAll();
    expect(await cluster.run(adding)).toMatchObject({ value: 26n, repeated: false });
  },
);
