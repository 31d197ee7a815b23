import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { ClientResult } from '../../../src/core/operations.js';
import { ballotAt } from '../../../src/core/serial/paxos-rules.js';
import { DATA_KEYS } from '../../../src/core/version/data-key.js';
import { NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { LOG_FOLDER, SHARD_FOLDER } from '../../../src/store/format.js';
import { acceptedByTwo, ADD, GET, put } from '../../support/serial/scenarios.js';
import { A, B, C, D, SerialCluster, via, X, Y } from '../../support/serial/serial-cluster.js';

function stepsOf(result: ClientResult | KvError): readonly string[] | undefined {
  if (result instanceof KvError) throw result;
  return result.trace?.steps.map(({ what }) => what);
}

function corrupt(stage: SerialCluster, name: string, keys: readonly Uint8Array[]): void {
  expect(keys).not.toEqual([]);
  for (const key of keys)
    stage.machine(name).disk.damage(SHARD_FOLDER, key, (value) => value.with(5, value[5]! ^ 1));
}

describe('a serial partition', () => {
  it('needs one round trip for a write, a read or a failed condition', async () => {
    const stage = await SerialCluster.open();
    const steps = stepsOf(await stage.run(stage.send(A, stage.requestOf(ADD))));
    expect(steps?.join(' ')).toBe('prepare offer offer decide');
    expect(stepsOf(await stage.run(stage.send(A, stage.requestOf(GET))))).toEqual([
      'inspect',
      'inspect',
    ]);
    stage.steer(X, { prepare: [A, B] });
    expect(await stage.call(X, { ...ADD, tests: [{ cell: 'a', atLeast: 2 }] })).toMatchObject({
      kind: 'saw',
      value: '1',
    });
  });

  it('puts waiting writes into one ballot, each with its own version', async () => {
    const stage = await SerialCluster.open();
    const outcomes = await stage.run(
      Promise.all(Array.from({ length: 50 }, () => stage.begin(A, ADD))),
    );
    expect(new Set(outcomes.map((one) => 'version' in one && one.version)).size).toBe(50);
    expect(stage.at(A).metrics.value('kv_serial_ballots_total')).toBe(2);
    expect(await stage.call(Y, GET)).toMatchObject({ value: '50' });
  });

  it('serves every rival coordinator within a second, even against a faster clock', async () => {
    const stage = await SerialCluster.open();
    stage.stepClock(A, 400);
    stage.network.options = { latencyMs: () => 2, loss: () => 0 };
    const endMs = stage.scheduler.nowMs() + 2_000;
    const counts = await stage.run(
      Promise.all(
        [A, B, C, D, X].map(async (name) => {
          let count = 0;
          for (; stage.scheduler.nowMs() < endMs; count++)
            expect(await stage.begin(name, { ...ADD, timeoutMs: 1_000 })).toMatchObject({
              kind: 'applied',
            });
          return count;
        }),
      ),
    );

    expect(Math.min(...counts)).toBeGreaterThan(Math.max(...counts) / 10);
    expect(await stage.call(Y, GET)).toMatchObject({ value: `${counts.reduce((a, b) => a + b)}` });
  });

  it('does not apply a delayed attempt after its retry was refused', async () => {
    const stage = await SerialCluster.open();
    const request = {
      ...stage.requestOf({ ...put('x'), tests: [{ cell: 'a', atLeast: 1 }] }),
      version: ballotAt(stage.machine(X).clock.wallMs()),
    };
    const retry = { ...request, isRetry: true };
    expect(await stage.run(stage.send(Y, retry))).toMatchObject({ code: 'KV_CONDITION_FAILED' });
    await stage.call(Y, ADD);
    expect(await stage.run(stage.send(X, request))).toMatchObject({ code: 'KV_CONDITION_FAILED' });
  });

  it('recognises a retry after a restart, before and after the first sweep', async () => {
    const stage = await SerialCluster.open({ graceMs: 15_000, replication: { dc1: 1 } });
    const request = { ...stage.requestOf(ADD), version: ballotAt(stage.machine(A).clock.wallMs()) };
    await stage.run(stage.send(A, request));
    await stage.call(A, ADD);
    stage.kill(A);
    await stage.start(A);
    for (const waitMs of [0, 16_000]) {
      await stage.scheduler.advance(waitMs);
      expect(await stage.run(stage.send(A, request))).toMatchObject({ sums: [1n], repeated: true });
    }
  });

  it('says whether a failed write may still apply, and its owners then finish it', async () => {
    const stage = await SerialCluster.open();
    stage.steer(X, { prepare: [A] });
    expect(await stage.call(X, ADD)).toEqual({ kind: 'not_applied', code: 'KV_UNAVAILABLE' });
    stage.steer(X, { prepare: [A, B], accept: [A] });
    expect(await stage.call(X, ADD)).toEqual({ kind: 'unknown', code: 'KV_WRITE_TIMEOUT' });
    await stage.scheduler.advance(7_000);
    expect(stage.stateKeys(A, 'open')).toEqual([]);
    stage.steer(Y, via(B, C));
    expect(await stage.call(Y, GET)).toMatchObject({ value: '1' });
  });

  it('refuses writes on full disks, but still finishes and reads', async () => {
    const stage = await SerialCluster.open();
    await acceptedByTwo(stage);
    for (const name of [A, B, C]) stage.machine(name).disk.setFreeBytes(1_000_000);
    await stage.scheduler.advance(2_500);
    stage.steer(Y, via(B, C));
    expect(await stage.call(Y, GET)).toMatchObject({ value: '1' });
    expect(await stage.call(D, ADD)).toEqual({ kind: 'not_applied', code: 'KV_DISK_FULL' });
  });

  it('refuses a disk that lacks only the last vote', async () => {
    const stage = await SerialCluster.open();
    const image = stage.machine(B).disk.copy();
    await stage.call(A, ADD);
    stage.kill(B);
    stage.addMachine(B, image);
    expect((await stage.startRefused(B)).code).toBe('KV_ROLLED_BACK');
  });

  it('keeps an open decision when the index is rebuilt from the log', async () => {
    const stage = await SerialCluster.open();
    await acceptedByTwo(stage, put('large0'));
    stage.kill(B);
    stage.buggify = (point) => point === 'store.rebuilt-index';
    await stage.start(B);
    await stage.scheduler.advance(1_500);
    stage.steer(Y, via(B, C));
    expect(await stage.call(Y, { get: 'note' })).toMatchObject({ value: 'large0' });
  });

  it.each(['open', 'head'] as const)(
    'does not vote with a corrupt %s entry until it is replaced',
    async (kind) => {
      const stage = await SerialCluster.open();
      await stage.call(X, ADD);
      await acceptedByTwo(stage);
      await stage.run(stage.drain(A));
      corrupt(stage, A, stage.stateKeys(A, kind));
      await stage.start(A);
      await stage.scheduler.advance(1_500);
      stage.steer(Y, via(A, C));
      expect(await stage.call(Y, GET)).toMatchObject({ kind: 'not_applied' });
      stage.steer(A);
      await stage.scheduler.advance(3_000);
      expect(await stage.call(Y, GET)).toMatchObject({ value: '2' });
    },
  );

  it('heals a corrupt record whose decision the other replicas have not committed', async () => {
    const stage = await SerialCluster.open();
    await stage.call(X, ADD);
    stage.steer(X, { ...via(A, B), commit: [A] });
    await stage.call(X, ADD);
    const { disk } = stage.machine(A);
    const keys = disk.keys(SHARD_FOLDER, DATA_KEYS);
    const intact = disk.valueOf(SHARD_FOLDER, keys[0]!);
    corrupt(stage, A, keys);
    await stage.run(stage.drain(A));
    await stage.start(A);
    await stage.scheduler.advance(1_500);
    stage.steer(Y, via(A));
    await stage.call(Y, GET);
    expect(disk.valueOf(SHARD_FOLDER, keys[0]!)).toEqual(intact);
  });

  it('heals a corrupt record on one of two voters, with the help of another data centre', async () => {
    const stage = await SerialCluster.open({ replication: { dc1: 2, dc2: 2 }, home: 'dc1' });
    await stage.call(A, ADD);
    await stage.run(stage.drain(A));
    const { disk } = stage.machine(A);
    corrupt(stage, A, disk.keys(SHARD_FOLDER, DATA_KEYS));
    await stage.start(A);
    await stage.scheduler.advance(1_500);
    await stage.call(A, GET);
    await stage.scheduler.advance(1_000);
    expect(await stage.call(A, GET)).toMatchObject({ value: '1' });
  });

  it('recovers a lost disk with two replicas, and decides nothing meanwhile', async () => {
    const stage = await SerialCluster.open({ replication: { dc1: 2 } });
    stage.steer(X, via(A, B, C));
    await stage.call(X, ADD);
    await stage.loseDisk(A);
    expect(await stage.call(Y, ADD)).toMatchObject({ kind: 'not_applied' });
    await stage.scheduler.advance(20_000);
    expect(await stage.call(Y, ADD)).toMatchObject({ sums: [2] });
  });

  it('removes purged heads, expired ids and the state of a dropped namespace', async () => {
    const stage = await SerialCluster.open({ graceMs: 15_000 });
    await stage.call(A, { ...ADD, id: 'kept' });
    const old = {
      ...stage.requestOf(ADD),
      version: ballotAt(stage.machine(A).clock.wallMs() - 599_000),
    };
    await stage.run(stage.send(A, old));
    await stage.scheduler.advance(70_000);
    expect([stage.stateKeys(A, 'head').length, stage.stateKeys(A, 'receipt').length]).toEqual([
      0, 1,
    ]);
    expect(await stage.run(stage.send(A, old))).toMatchObject({ code: 'KV_SUPERSEDED' });
    expect(await stage.call(A, { ...ADD, id: 'kept' })).toMatchObject({ sums: [1] });
    expect(await stage.call(A, ADD)).toMatchObject({ sums: [3] });
    const id = stage.namespaceId;
    await stage.run(
      stage.at(D).node.metadata.change(() => ({ kind: 'drop-namespace', id }), 5_000),
    );
    await stage.scheduler.advance(16_000);
    expect([...stage.stateKeys(A, 'head'), ...stage.stateKeys(A, 'receipt')]).toEqual([]);
  });
});

describe('a coordinator that lost a ballot', () => {
  async function afterLoss(): Promise<SerialCluster> {
    const stage = await SerialCluster.open();
    stage.network.options = { latencyMs: () => 2, loss: () => 0 };
    for (let i = 0; i < 20 && stage.at(B).metrics.value('kv_serial_contended_total') === 0; i++)
      await stage.run(Promise.all([B, A, C].map((name) => stage.begin(name, ADD))));
    expect(stage.at(B).metrics.value('kv_serial_contended_total')).toBeGreaterThan(0);
    return stage;
  }
  const add = (stage: SerialCluster, name: string): Promise<ClientResult | KvError> =>
    stage.run(stage.send(name, stage.requestOf(ADD)));

  it('forwards to the first owner for two seconds', async () => {
    const stage = await afterLoss();
    expect(await add(stage, B)).toMatchObject({ coordinator: A });
    await stage.scheduler.advance(2_000);
    expect(await add(stage, B)).toMatchObject({ coordinator: B });
  });

  it("passes on that owner's refusal, and keeps forwarding", async () => {
    const stage = await afterLoss();
    await stage.call(A, put('text'));
    const toText = stage.requestOf({ changes: [{ cell: 'note', add: 1 }], id: 'new' });
    const refusal = await stage.run(stage.send(B, toText));
    expect(refusal).toMatchObject({ code: 'KV_NOT_A_COUNTER' });
    expect((refusal as KvError).message).not.toContain('stored result');
    expect(await add(stage, B)).toMatchObject({ coordinator: A });
  });

  it('coordinates an operation too if that owner falls silent, and it applies once', async () => {
    const stage = await afterLoss();
    const before = await stage.call(A, GET);
    const count = Number('value' in before ? before.value : NaN);
    const startMs = stage.scheduler.nowMs();
    stage.at(A).process.pause();
    expect(await add(stage, B)).toMatchObject({ coordinator: B });
    expect(await add(stage, B)).toMatchObject({ coordinator: B });
    expect(stage.scheduler.nowMs() - startMs).toBeLessThan(200);
    stage.at(A).process.resume();
    await stage.scheduler.advance(500);
    expect(await stage.call(A, GET)).toMatchObject({ value: `${count + 2}` });
  });

  it('coordinates an operation after all if that owner fails it', async () => {
    const stage = await afterLoss();
    await stage.scheduler.advance(50);
    stage.steer(A, {});
    expect(await add(stage, B)).toMatchObject({ coordinator: B });
  });
});

describe('a home data centre', () => {
  const spec = { replication: { dc1: 3, dc2: 2 }, home: 'dc1' };

  it('decides alone, while the others forward and receive commits', async () => {
    const stage = await SerialCluster.open(spec);
    expect(await stage.run(stage.send(X, stage.requestOf(ADD)))).toMatchObject({ coordinator: A });
    await stage.scheduler.advance(50);
    expect(stage.machine(Y).disk.keys(SHARD_FOLDER, DATA_KEYS)).toHaveLength(1);
    for (const name of [C, X, Y]) stage.kill(name);
    expect(await stage.call(A, ADD)).toMatchObject({ sums: [2] });
  });

  /** Faults after which gossip still shows a node as up. */
  const REFUSING: Readonly<Record<string, (stage: SerialCluster) => void>> = {
    'has a failed store': (stage) => {
      for (const folder of [SHARD_FOLDER, LOG_FOLDER]) stage.machine(A).disk.failWrites(folder);
    },
    'has a stalled disk': (stage) => {
      stage.diskDelayMs = (machine) => (machine === A ? 3_600_000 : 0);
    },
    'is drained': (stage) => stage.at(A).node.readiness.setDrained(true),
    'has a wrong clock': (stage) => stage.machine(A).clock.jump(3_600_000),
    'cannot reach the other owners': (stage) => stage.steer(A, {}),
  };

  it.each(Object.entries(REFUSING))(
    'serves the others through its next owner if the first %s',
    async (_, inject) => {
      const stage = await SerialCluster.open(spec);
      inject(stage);
      await stage.call(B, ADD);
      await stage.scheduler.advance(15_000);
      const added = await stage.run(stage.send(X, stage.requestOf(ADD)));
      expect(added).toMatchObject({ sums: [2n], repeated: false });
      expect(added).toMatchObject({ coordinator: expect.toBeOneOf([B, C]) as unknown });
      expect(await stage.call(X, GET)).toMatchObject({ value: '2' });
    },
  );

  it('gets a retry at its next owner, after the first has timed out', async () => {
    const stage = await SerialCluster.open(spec);
    for (const other of [B, C]) stage.network.cut(A, other);
    const add = { ...ADD, id: 'once' };
    expect(await stage.call(X, add)).toMatchObject({ kind: 'unknown' });
    expect(await stage.call(X, add)).toMatchObject({ sums: [1] });
  });

  it('gets its first owner back soon after that has recovered', async () => {
    const stage = await SerialCluster.open(spec);
    const add = (): Promise<ClientResult | KvError> =>
      stage.run(stage.send(X, stage.requestOf(ADD)));
    stage.at(A).node.readiness.setDrained(true);
    await add();
    stage.at(A).node.readiness.setDrained(false);
    expect(await add()).toMatchObject({ coordinator: expect.toBeOneOf([B, C]) as unknown });
    await stage.scheduler.advance(2_000);
    expect(await add()).toMatchObject({ coordinator: A });
  });

  it('still votes for the others if all its owners are drained', async () => {
    const stage = await SerialCluster.open(spec);
    for (const name of [A, B, C]) stage.at(name).node.readiness.setDrained(true);
    expect(await stage.run(stage.send(X, stage.requestOf(ADD)))).toMatchObject({ coordinator: X });
  });

  it('leaves the outcome unknown if a failed owner may have proposed the write', async () => {
    const stage = await SerialCluster.open(spec);
    stage.at(A).node.readiness.fail(new KvError('KV_STORE_FAILED', 'a sync failed'));
    for (const name of [B, C]) stage.at(name).node.readiness.setDrained(true);
    stage.steer(X, {});
    const failure = await stage.run(stage.send(X, stage.requestOf(ADD)));
    expect(failure).toMatchObject({ outcome: 'unknown' });
  });

  it('moves in a plan, with its open decisions and ids', async () => {
    const stage = await SerialCluster.open(spec);
    stage.silenceOwners();
    stage.steer(D, via(A, B));
    await stage.call(D, { ...ADD, id: 'once' });
    await stage.call(D, ADD);
    stage.steer(D, { ...via(A, B, C, X, Y) });
    await stage.plan({
      kind: 'stage-replication',
      namespace: stage.namespaceId,
      ...spec,
      home: 'dc2',
    });
    for (const name of [A, B, C]) stage.kill(name);
    expect(await stage.call(X, { ...ADD, id: 'once' })).toMatchObject({ sums: [1] });
    expect(await stage.call(Y, GET)).toMatchObject({ value: '2' });
  });

  it('cannot lose all its replicas', async () => {
    const stage = await SerialCluster.open({ ...spec, home: 'dc2' });
    const { topology } = stage.at(D).node.admin;
    const how = { checks: 'enabled', commit: false, dryRun: false } as const;
    const change = { action: 'replicate', namespace: NAMESPACE, replication: { dc1: 3 } } as const;
    expect((await stage.failure(topology.change({ change, ...how }, 5_000))).message).toContain(
      'cannot be the home',
    );
    await stage.run(topology.change({ change: { action: 'leave', node: X }, ...how }, 5_000));
    const last = topology.change({ change: { action: 'leave', node: Y }, ...how }, 5_000);
    expect((await stage.failure(last)).message).toContain('move its home first');
  });
});
