import { describe, expect, it } from 'vitest';
import { fingerprintOf } from '../../../src/core/direct.js';
import { KvError } from '../../../src/core/errors.js';
import { isWrite } from '../../../src/core/operations.js';
import { createNamespace, keyOf, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { BootedCluster, text, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { acceptedByTwo, put } from '../../support/serial/scenarios.js';
import { A, B, C, D, SerialCluster, via, X, Y } from '../../support/serial/serial-cluster.js';
import { warmClient, type DirectClient } from '../../support/sim/direct-client.js';

const SERIAL = { namespace: NAMESPACE };

const shapeOf = (sent: DirectClient['sent']): string[] =>
  sent.map(({ request }) => `${request.kind} ${request.direct?.role ?? request.fallback?.reason}`);

describe('a client that stays connected', () => {
  async function setUp() {
    const cluster = await BootedCluster.of(3, 7, withLittleUpkeep);
    await createNamespace(cluster);
    return { cluster, ...(await warmClient(cluster)) };
  }

  it('reads a serial key from two replicas, also just after a write', async () => {
    const { cluster, client, sent } = await setUp();
    expect(await cluster.run(client.get('k', SERIAL))).toMatchObject({ found: false });
    const written = await cluster.run(client.put('k', 'tea', SERIAL));
    await cluster.scheduler.advance(5);
    const read = await cluster.run(client.get('k', { level: 'serial', ...SERIAL }));
    expect([text(read), read.version]).toEqual(['tea', written.version]);
    await cluster.run(client.delete('k', SERIAL));
    await cluster.scheduler.advance(50);
    expect(await cluster.run(client.exists('k', SERIAL))).toMatchObject({ found: false });
    expect(shapeOf(sent.filter(({ request }) => !isWrite(request)))).toEqual([
      ...['get counted', 'exists plain', 'get counted', 'exists plain'],
      ...['exists counted', 'exists plain'],
    ]);
    expect(sent.filter(({ request }) => isWrite(request) && request.direct)).toEqual([]);
  });

  it('lets a coordinator decide an expiry, and then reads its tombstone directly', async () => {
    const { cluster, client, sent } = await setUp();
    await cluster.run(client.put('k', 'tea', { ttlMs: 1_000, ...SERIAL }));
    await cluster.scheduler.advance(500);
    expect(text(await cluster.run(client.get('k', SERIAL)))).toBe('tea');
    for (const afterMs of [30_000, 50]) {
      await cluster.scheduler.advance(afterMs);
      expect(await cluster.run(client.get('k', SERIAL))).toMatchObject({ found: false });
    }
    expect(shapeOf(sent).filter((one) => one.startsWith('get'))).toEqual([
      ...['get counted', 'get counted', 'get expiry', 'get counted'],
    ]);
  });

  it('is refused a level that is not linearizable', async () => {
    const { cluster, client } = await setUp();
    const read = client.get('k', { level: 'quorum', ...SERIAL });
    await expect(cluster.run(read)).rejects.toMatchObject({ code: 'KV_LEVEL_NOT_HERE' });
  });

  it('asks a coordinator if the replicas hold one record but different votes', async () => {
    const stage = await SerialCluster.open();
    await stage.call(X, put('old'));
    const { client } = await warmClient(stage);
    const key = keyOf(stage.partition, 'note');
    for (const owner of [A, B, C]) stage.steer(owner, { inspect: [A, B, C] });
    stage.steer(X, via(A, B));
    await stage.call(X, { changes: [{ cell: 'a', add: 1 }] });
    for (let i = 0; i < 6; i++) expect(text(await stage.run(client.get(key, SERIAL)))).toBe('old');
    expect(client.stats().indirect?.differ).toBeGreaterThan(0);
  });
});

describe('a replica of a serial key', () => {
  /** Returns the value that a replica gives to a direct read and its vote, or why it declines. */
  async function partFrom(stage: SerialCluster, name: string) {
    const replicas = fingerprintOf([A, B, C].map((one) => stage.at(one).node));
    const { epoch } = stage.view(D).metadata;
    const plan = { epoch, replicas, needed: 2, nowMs: 0, waitedMs: undefined, missed: undefined };
    const direct = { role: 'plain', ...plan } as const;
    const request = { ...stage.requestOf({ get: 'note' }), trace: false, direct };
    const result = await stage.run(stage.send(name, request));
    if (result instanceof KvError || result.kind !== 'read') throw new Error('no part was read');
    return result.direct?.declined ?? { value: text(result), vote: result.direct?.vote };
  }

  it('answers from a proposal that it has accepted and not committed', async () => {
    const stage = await SerialCluster.open();
    await stage.call(X, put('old'));
    await acceptedByTwo(stage, put('new'));
    const fromA = await partFrom(stage, A);
    expect(fromA).toMatchObject({ value: 'new' });
    expect(await partFrom(stage, B)).toEqual(fromA);
    expect(await partFrom(stage, C)).toMatchObject({ value: 'old' });
  });

  it('declines while it holds a proposal under a later ballot than its first', async () => {
    const stage = await SerialCluster.open();
    stage.silenceOwners();
    stage.steer(X, { prepare: [A, B], accept: [A] });
    await stage.call(X, put('new'));
    await stage.scheduler.advance(3_000);
    stage.steer(X, {});
    stage.steer(Y, { prepare: [A, B], accept: [B] });
    await stage.call(Y, put('rival'));
    expect(await partFrom(stage, B)).toBe('differ');
  });

  it('declines a record that is ahead of its vote', async () => {
    const stage = await SerialCluster.open();
    await stage.call(X, put('old'));
    stage.steer(X, { ...via(A, B), commit: [A, B], write: [C] });
    await stage.call(X, put('new'));
    await stage.scheduler.advance(20_000);
    expect(await partFrom(stage, A)).toMatchObject({ value: 'new' });
    expect(await partFrom(stage, C)).toBe('differ');
  });

  it('declines after it has lost its disk', async () => {
    const stage = await SerialCluster.open();
    await stage.call(X, put('old'));
    await stage.loseDisk(A);
    expect(await partFrom(stage, A)).toBe('down');
  });
});
