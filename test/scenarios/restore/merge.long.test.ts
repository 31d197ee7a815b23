import { describe, expect, it } from 'vitest';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import type { ChangingCluster } from '../../support/cluster/changing-cluster.js';
import {
  addNamespace,
  BackupDir,
  loggedCluster,
  nowOf,
  type Content,
} from '../../support/restore/backup-dir.js';
import { contentByNode } from '../../support/restore/by-node.js';
import { A, B, C, SerialCluster, via, X, Y } from '../../support/serial/serial-cluster.js';

const GRACE_MS = 16_000;

/** Overwrites one key until the collector has dropped several segments. */
async function churn(cluster: ChangingCluster, each = (): unknown => undefined): Promise<void> {
  for (let i = 0; i < 40; i++) {
    await cluster.put('n1', 'hot', 'hot'.padEnd(4_000));
    await cluster.scheduler.advance(200);
    await each();
  }
}

/** Takes a backup, and returns what the merge finds. A restore by node must agree, a year later. */
async function restoredBothWays(backups: BackupDir): Promise<Content> {
  const id = backups.take();
  const merged = await backups.content();
  expect(await contentByNode(backups, id, 365 * 86_400_000)).toEqual(merged);
  return merged;
}

describe('a deleted key whose tombstone was purged', () => {
  it.each(['lww', 'siblings'] as const)(
    'does not return from an old hint or a stale replica in %s mode',
    async (mode) => {
      const cluster = await loggedCluster(3, { graceMs: GRACE_MS });
      await addNamespace(cluster, 'app', { mode });
      const backups = new BackupDir(cluster);
      const { client } = cluster.client('c1');
      const options = { namespace: 'app' };
      await cluster.lose('n3');
      const { context } = await cluster.run(client.put('gone', 'old', options));
      await cluster.run(client.put('kept', 'old', options));
      backups.sealEarly('n2');
      await cluster.start('n3');
      await cluster.until(() => cluster.isSettled(3));
      await cluster.run(client.delete('gone', { ...options, context, level: 'all' }));
      await cluster.until(
        () => ['n1', 'n3'].every((name) => cluster.keysOn(name).join() === 'kept'),
        120_000,
      );
      expect(await restoredBothWays(backups)).toEqual({ 'app/kept': 'old' });
    },
  );

  it('does not return from a segment that outlives its removal, unless it is written again', async () => {
    const cluster = await loggedCluster(1, { graceMs: GRACE_MS });
    const backups = new BackupDir(cluster);
    const pin = (key: string): Promise<void> => cluster.put('n1', key, 'pin'.padEnd(60_000));
    for (const key of ['gone', 'back']) await cluster.put('n1', key, 'old');
    await pin('first');
    await churn(cluster);
    for (const key of ['gone', 'back']) await cluster.execute('n1', { kind: 'delete', key });
    await cluster.until(() => cluster.keysOn('n1').length === 2, 120_000);
    await cluster.put('n1', 'hot', 'hot'.padEnd(20_000));
    await cluster.put('n1', 'back', 'new');
    await pin('second');
    await churn(cluster);
    await churn(cluster);
    expect(await restoredBothWays(backups)).toEqual({
      'default/back': 'new',
      'default/first': 'pin',
      'default/second': 'pin',
      'default/hot': 'hot',
    });
  });

  it('does not return from a node that no longer owns it', async () => {
    const cluster = await loggedCluster(2, { graceMs: GRACE_MS });
    const backups = new BackupDir(cluster);
    const key = cluster.keyWhere('n1', ([first]) => first === 'n1');
    await cluster.put('n1', key, 'old');
    // Its watermark then vouches for the stale copy.
    await cluster.scheduler.advance(4 * GRACE_MS);
    backups.sealEarly('n2');
    await cluster.change(
      'n1',
      { action: 'replicate', namespace: 'default', replication: { dc1: 1 } },
      { commit: true, checks: 'skip' },
    );
    await cluster.planEnds();
    await cluster.execute('n1', { kind: 'delete', key });
    await cluster.until(() => cluster.keysOn('n1').length === 0, 120_000);
    expect(await restoredBothWays(backups)).toEqual({});
  });
});

it.each([0, 90_000])(
  'a value of %i ms that a purged expiry has ended does not return from a part that was sealed early',
  async (ageMs) => {
    const cluster = await loggedCluster(3);
    const { settings } = cluster.at('n1').node.admin;
    await cluster.run(settings.call({ values: { 'hint-window': '10s' }, dryRun: false }, 5_000));
    await cluster.run(settings.call({ values: { 'early-purge': 'on' }, dryRun: false }, 5_000));
    await cluster.scheduler.advance(60_000);
    const backups = new BackupDir(cluster);
    const put = (key: string, ttlMs?: number) =>
      cluster.execute('n1', {
        kind: 'put',
        key,
        value: 'old',
        level: 'all',
        ...(ttlMs && { ttlMs }),
      });
    for (const key of ['gone', 'kept']) await put(key);
    // With this, the early part's watermark comes to cover the old value.
    await put('{gone}first', 1_000);
    await cluster.scheduler.advance(ageMs);
    backups.sealEarly('n2');
    await put('gone', 1_000);
    await cluster.until(
      () => ['n1', 'n3'].every((name) => cluster.keysOn(name).join() === 'kept'),
      120_000,
    );
    expect(await restoredBothWays(backups)).toEqual({ 'default/kept': 'old' });
  },
);

describe('a write that only a hint holds', () => {
  it('is restored, even if the hint is delivered between two seals', async () => {
    const cluster = await loggedCluster(3);
    await addNamespace(cluster, 'app', { replication: { dc1: 1 } });
    const backups = new BackupDir(cluster);
    const key = cluster.keyWhere('n1', ([first]) => first === 'n3');
    await cluster.lose('n3');
    await cluster.execute('n1', {
      kind: 'put',
      namespace: 'app',
      key,
      value: 'hinted'.padEnd(900),
      level: 'any',
    });
    backups.sealEarly('n3');
    await cluster.start('n3');
    await cluster.until(() => cluster.keysOn('n3').length === 1);
    await cluster.scheduler.advance(500);
    expect(await restoredBothWays(backups)).toEqual({ [`app/${key}`]: 'hinted' });
  });
});

describe('a serial partition', () => {
  it('has each acknowledged transaction, no proposal that lost, and no half of a transaction', async () => {
    const stage = await SerialCluster.open();
    const backups = new BackupDir(stage);
    const write = async (
      from: string,
      value: string,
      cells: readonly string[],
    ): Promise<boolean> => {
      const writes = cells.map((cell) => ({
        kind: 'put' as const,
        key: utf8Encode(`{${stage.partition}}${cell}`),
        value: utf8Encode(value.padEnd(600)),
        ttlMs: undefined,
      }));
      const common = {
        namespace: 'serial',
        level: '',
        trace: false,
        id: undefined,
        version: undefined,
      };
      const result = await stage.run(
        stage.send(
          from,
          { kind: 'transact', key: writes[0]!.key, conditions: [], writes, ...common },
          300,
        ),
      );
      await stage.scheduler.advance(50);
      return !(result instanceof Error);
    };
    const restored = async (): Promise<readonly string[]> => {
      return Object.entries(await restoredBothWays(backups)).map(
        ([key, value]) => `${key.slice(-1)}=${value}`,
      );
    };
    stage.silenceOwners();
    stage.steer(Y, { prepare: [B, C], accept: [C] });
    expect(await write(Y, 'lost', ['w'])).toBe(false);
    stage.steer(Y, {});
    stage.steer(X, via(A, B));
    expect(await write(X, 'uncommitted', ['x', 'y'])).toBe(true);
    expect(await restored()).toEqual(['x=uncommitted', 'y=uncommitted']);

    // C seals last. It has the third transaction, but neither it nor the others have the second.
    backups.sealEarly(A, B, X);
    stage.steer(X, { ...via(A, B), commit: [A, B] });
    expect(await write(X, 'second', ['x', 'y'])).toBe(true);
    stage.steer(X, { ...via(A, B, C), prepare: [A, B], commit: [A, B, C] });
    expect(await write(X, 'third', ['y', 'z'])).toBe(true);
    expect(await restored()).toEqual(['x=uncommitted', 'y=uncommitted']);
    expect(await restored()).toEqual(['x=second', 'y=third', 'z=third']);
  });
});

describe('an earlier moment', () => {
  async function moment(cluster: ChangingCluster): Promise<number> {
    await cluster.scheduler.advance(20);
    return nowOf(cluster) - 10;
  }

  it('is refused once its versions are collected, unless earlier backups hold them', async () => {
    const cluster = await loggedCluster(1);
    const [rare, frequent] = [new BackupDir(cluster), new BackupDir(cluster)];
    await cluster.put('n1', 'hot', 'first');
    const atMs = await moment(cluster);
    await churn(cluster, () => frequent.sealAndTake());
    const id = await frequent.sealAndTake();
    expect(await frequent.content({ atMs, id })).toEqual({ 'default/hot': 'first' });

    await cluster.scheduler.advance(60_000);
    const laterMs = await moment(cluster);
    await cluster.execute('n1', { kind: 'delete', key: 'hot' });
    rare.take();
    await expect(rare.content({ atMs })).rejects.toThrow(
      /not hold the full history of \S+; the nearest backups cover \S+Z to \S+Z$/,
    );
    await expect(rare.content({ atMs: nowOf(cluster) + 1 })).rejects.toThrow('was taken before');
    expect(await rare.content({ atMs: laterMs })).toEqual({ 'default/hot': 'hot' });
  });

  it('is restored from the segments before a collected one', async () => {
    const cluster = await loggedCluster(1);
    const backups = new BackupDir(cluster);
    await cluster.put('n1', 'hot', 'first');
    const atMs = await moment(cluster);
    await cluster.scheduler.advance(20_000);
    await cluster.put('n1', 'cold', 'pin'.padEnd(60_000));
    await churn(cluster);
    const collectedMs = nowOf(cluster) - 6_000;
    backups.take();
    expect(await backups.content({ atMs })).toEqual({ 'default/hot': 'first' });
    await expect(backups.content({ atMs: collectedMs })).rejects.toThrow('full history');
  });

  it('is restored although a ring change followed it', async () => {
    const cluster = await loggedCluster(1);
    const backups = new BackupDir(cluster);
    await cluster.put('n1', 'key', 'first');
    await cluster.join('n2');
    await cluster.scheduler.advance(5_000);
    const atMs = await moment(cluster);
    await cluster.change('n1', { action: 'commit' }, { checks: 'skip' });
    await cluster.planEnds();
    backups.take();
    expect(await backups.content({ atMs })).toEqual({ 'default/key': 'first' });
  });

  it('has a namespace that was dropped and recreated later', async () => {
    const cluster = await loggedCluster(1);
    const backups = new BackupDir(cluster);
    await addNamespace(cluster, 'app');
    backups.take();
    await cluster.execute('n1', { kind: 'put', namespace: 'app', key: 'old', value: '1' });
    const atMs = await moment(cluster);
    await cluster.run(
      cluster.at('n1').node.admin.namespaces.change({ action: 'drop', name: 'app' }, 5_000),
    );
    await cluster.until(() => cluster.keysOn('n1').length === 0);
    await addNamespace(cluster, 'app');
    await cluster.execute('n1', { kind: 'put', namespace: 'app', key: 'new', value: '2' });
    backups.take();
    expect(await backups.content({ atMs })).toEqual({ 'app/old': '1' });
    expect(await backups.content()).toEqual({ 'app/new': '2' });
  });
});
