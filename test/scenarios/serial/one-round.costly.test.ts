import { statSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { defined } from '../../support/defined.js';
import {
  addNamespace,
  BackupDir,
  loggedCluster,
  upkeepOf,
} from '../../support/restore/backup-dir.js';
import { RestoredCluster } from '../../support/restore/by-node.js';
import { ADD, GET, put, RETRIED, SCENARIOS } from '../../support/serial/scenarios.js';
import {
  A,
  B,
  C,
  D,
  SerialCluster,
  via,
  X,
  Y,
  type Intent,
} from '../../support/serial/serial-cluster.js';

const OWNERS = [A, B, C];

async function stepsOf(stage: SerialCluster, intent: Intent): Promise<string | undefined> {
  const result = await stage.run(stage.send(A, stage.requestOf(intent)));
  await stage.scheduler.advance(50);
  if (result instanceof KvError) throw result;
  return result.trace?.steps.map(({ what }) => what).join(' ');
}

describe('a write', () => {
  it('takes two rounds while an owner is away, and one again after it has caught up', async () => {
    const stage = await SerialCluster.open();
    stage.kill(C);
    await stage.scheduler.advance(20_000);
    expect(await stepsOf(stage, ADD)).toBe('prepare prepare accept accept');
    await stage.start(C);
    await stage.scheduler.advance(20_000);
    expect(await stepsOf(stage, ADD)).toBe('prepare offer offer decide');
  });

  it('is decided by one peer if the other has another state, which then catches up', async () => {
    const stage = await SerialCluster.open();
    stage.steer(X, { ...via(A, B), commit: [A, B] });
    await stage.call(X, ADD);
    expect(await stepsOf(stage, ADD)).toBe('prepare offer offer decide');
    stage.steer(Y, { inspect: [B, C] });
    expect(await stage.call(Y, GET)).toMatchObject({ value: '2' });
  });

  it('does not wait for a silent peer if the other declines', async () => {
    const stage = await SerialCluster.open();
    stage.steer(X, { ...via(A, B), commit: [A, B] });
    await stage.call(X, ADD);
    stage.steer(A, { ...via(B, C), commit: [B, C], holds: [B] });
    expect(await stage.call(A, ADD)).toMatchObject({ sums: [2] });
    expect(stage.verdict()).toBeUndefined();
  });

  it('syncs once on each owner, if other writes follow', async () => {
    const stage = await SerialCluster.open();
    const partitions = Array.from({ length: 400 }, (_, i) => `p${i}`)
      .filter((one) => !stage.replicas(A, one).includes(D))
      .slice(0, 40);
    const batches = (): number[] =>
      OWNERS.map((name) => stage.at(name).metrics.value('kv_store_batches_total'));
    const before = batches();
    for (const partition of partitions) {
      stage.partition = partition;
      await stage.run(stage.send(A, stage.requestOf(ADD)));
      await stage.scheduler.advance(5);
    }
    await stage.scheduler.advance(50);
    expect(partitions).toHaveLength(40);
    // The last commit has a sync of its own, and the clock may have one.
    for (const [at, count] of batches().entries()) expect(count - before[at]!).toBeLessThan(43);
    for (const name of OWNERS) expect(stage.stateKeys(name, 'head')).toHaveLength(40);
  });
});

describe('the receipt of a generated id', () => {
  const receipts = (stage: SerialCluster): number[] =>
    OWNERS.map((name) => stage.stateKeys(name, 'receipt').length);

  it('gets an entry only when its head is replaced in time', async () => {
    const stage = await SerialCluster.open();
    await stage.call(A, RETRIED);
    await stage.call(B, RETRIED);
    expect(receipts(stage)).toEqual([0, 0, 0]);
    await stage.call(A, put('x'));
    expect(receipts(stage)).toEqual([2, 2, 2]);
    expect(await stage.call(A, GET)).toMatchObject({ value: '1' });
  });

  it('outlives a head that is purged early', async () => {
    const stage = await SerialCluster.open({ graceMs: 15_000 });
    await stage.call(A, RETRIED);
    await stage.until(() => OWNERS.every((name) => stage.stateKeys(name, 'head').length === 0));
    await stage.call(B, RETRIED);
    expect(await stage.call(A, GET)).toMatchObject({ value: '1' });
  });

  it('moves although a newer head replaces the one that keeps it', async () => {
    expect(await SCENARIOS.keptReceiptMoves()).toBeUndefined();
  });

  it('is not denied by a replica whose head was corrupt', async () => {
    const stage = await SerialCluster.open();
    stage.steer(X, { ...via(A, B), commit: [A, B] });
    await stage.call(X, RETRIED);
    stage.steer(X, { prepare: [A, B], accept: [B, C], commit: [B, C] });
    await stage.call(X, put('x'));
    const [head] = stage.stateKeys(A, 'head');
    stage
      .machine(A)
      .disk.damage(SHARD_FOLDER, defined(head), (value) => value.with(5, value[5]! ^ 1));
    await stage.run(stage.drain(A));
    await stage.start(A);
    await stage.call(A, GET);
    await stage.scheduler.advance(5_000);

    stage.steer(Y, via(A, C));
    expect(await stage.call(Y, RETRIED)).toMatchObject({ kind: 'not_applied' });
    expect(await stage.call(Y, ADD)).toMatchObject({ sums: [2] });
  });
});

describe('a large value', () => {
  const VALUE_BYTES = 10_000;
  const KEYS = 30;

  async function filled() {
    const cluster = await loggedCluster(3);
    await addNamespace(cluster, 'app', { mode: 'serial' });
    const { client } = cluster.client('c1');
    const expected: Record<string, string> = {};
    const fill = async (round: number, step = 1): Promise<void> => {
      for (let i = 0; i < KEYS; i += step) {
        const value = (expected[`app/k${i}`] = `value-${round}-${i}.`);
        await cluster.run(client.put(`k${i}`, value.padEnd(VALUE_BYTES), { namespace: 'app' }));
      }
      await cluster.scheduler.advance(100);
    };
    await fill(0);
    return { cluster, fill, expected, backups: new BackupDir(cluster) };
  }

  it('is logged once on each replica, and both restores find it', async () => {
    const { backups, expected } = await filled();
    const id = await backups.sealAndTake();
    for (const name of ['n1', 'n2', 'n3']) {
      const bytes = backups.filesOf(name).reduce((sum, path) => sum + statSync(path).size, 0);
      expect(bytes).toBeLessThan(1.3 * KEYS * VALUE_BYTES);
    }
    expect(await backups.content()).toEqual(expected);
    expect(await (await RestoredCluster.before(backups, id)).content()).toEqual(expected);
  });

  it('is restored from the other replicas if its only copy in a part is damaged', async () => {
    const { backups, expected } = await filled();
    await backups.sealAndTake();
    for (let i = 0; i < KEYS; i++) backups.damage(`n${1 + (i % 3)}`, `value-0-${i}.`);
    expect(await backups.content()).toEqual(expected);
  });

  it('survives the collection of its segment, and a rebuild of the index', async () => {
    const { cluster, fill, backups, expected } = await filled();
    await fill(1, 2);
    for (const name of ['n1', 'n2', 'n3']) {
      if (name !== 'n1') {
        await cluster.run(upkeepOf(cluster.at(name)).reclaim(new AbortController().signal));
        expect(upkeepOf(cluster.at(name)).segments()[0]?.number).toBeGreaterThan(1);
      }
      cluster.kill(name);
      cluster.machine(name).disk.loseFolder(SHARD_FOLDER);
      await cluster.start(name);
    }
    await cluster.scheduler.advance(3_000);
    const { client } = cluster.client('c2');
    for (const [key, value] of Object.entries(expected))
      expect(
        (await cluster.run(client.get(key.slice(4), { namespace: 'app' }))).text()?.trimEnd(),
      ).toBe(value);
    await backups.sealAndTake();
    expect(await backups.content()).toEqual(expected);
  });
});
