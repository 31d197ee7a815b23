import { beforeEach, expect, it } from 'vitest';
import { decodeSnapshot, encodeSnapshot } from '../../../src/core/metadata/metadata-codec.js';
import type { StatusView } from '../../../src/core/views/status-views.js';
import {
  backUp,
  BackupCluster,
  endOfBackup,
  SPEC,
  type MemoryMount,
} from '../../support/backup/backup-cluster.js';

const MINUTE_MS = 60_000;
const schedule = { order: SPEC, everyMs: MINUTE_MS, offsetMs: 45_000, keep: 2 };
let cluster: BackupCluster;
let mount: MemoryMount;

beforeEach(async () => {
  cluster = await BackupCluster.of(3);
  ({ mount } = cluster);
  await cluster.call('n2', { action: 'schedule', schedule });
  await cluster.until(() => mount.retentions.length === 3, 5_000);
});

function status(name = 'n3'): Promise<StatusView> {
  return cluster.run(cluster.at(name).node.admin.status());
}

it('one backup runs per interval, at its offset, until the schedule is turned off', async () => {
  await cluster.call('n1', { action: 'schedule', schedule });
  await cluster.scheduler.advance(3 * MINUTE_MS);
  expect(mount.ids()).toHaveLength(4);
  expect(mount.retentions.at(-1)).toEqual({ keep: 2, kept: mount.ids().slice(2) });
  const { backup, alerts } = await status();
  const upToMs = backup?.last?.upToMs ?? NaN;
  expect(Math.floor((upToMs % MINUTE_MS) / 1000)).toBe(45);
  expect(cluster.at('n2').metrics.value('kv_backup_last_success_timestamp_seconds')).toBe(
    upToMs / 1000,
  );
  expect(alerts).toEqual([]);
  await cluster.call('n1', { action: 'unschedule' });
  await cluster.scheduler.advance(MINUTE_MS);
  expect(mount.ids()).toHaveLength(4);
  expect((await status()).backup).toBeUndefined();
});

it('every node still knows a schedule that is off', async () => {
  await cluster.call('n1', { action: 'unschedule' });
  await cluster.scheduler.advance(5_000);
  expect(await cluster.call('n3', { action: 'status' })).toMatchObject({
    scheduled: undefined,
    latest: { schedule },
  });
});

it('a change of the times or the rate starts no backup that would push an older one out', async () => {
  const order = { ...SPEC, bytesPerSecond: 1 << 22 };
  const daily = { order, everyMs: 1_440 * MINUTE_MS, offsetMs: 720 * MINUTE_MS, keep: 2 };
  await cluster.call('n1', { action: 'schedule', schedule: daily });
  await cluster.scheduler.advance(MINUTE_MS);
  expect(mount.ids()).toHaveLength(1);
});

it('retention is told which backups the log of this cluster knows', async () => {
  await cluster.scheduler.advance(3 * MINUTE_MS);
  const isOwn = mount.scopes.get('n1')?.isOwn;
  const upToMs = cluster.machine('n1').clock.wallMs() - MINUTE_MS;
  expect(mount.ids().map((id) => isOwn?.({ id, upToMs }))).toEqual([true, true, true, true]);
  expect(isOwn?.({ id: '20260101-000000-7717', upToMs })).toBe(false);
  expect(isOwn?.({ id: '19700101-000000-01d0', upToMs: 0 })).toBe(true);
});

it('a node that counts fewer backups is told what the others expired', async () => {
  mount.keptFromMs.set('n1', 7).set('n2', 7).set('n3', 5);
  await cluster.until(() => mount.retentions.length === 7, 2 * MINUTE_MS);
  expect(['n1', 'n3'].map((name) => mount.scopes.get(name)?.keptFromMs)).toEqual([0, 7]);
});

it('retention goes on, and reports no restart, if another backup begins meanwhile', async () => {
  const pruning = Promise.withResolvers<void>();
  mount.pruning = pruning.promise;
  mount.keptFromMs.set('n1', 7).set('n2', 7).set('n3', 5);
  await cluster.until(() => mount.retentions.length === 6, 2 * MINUTE_MS);
  await cluster.call('n2', { action: 'create', order: SPEC });
  await cluster.scheduler.advance(5_000);
  pruning.resolve();
  expect(await endOfBackup(cluster, 'n2')).toMatchObject({ state: 'done', absent: [] });
  await cluster.scheduler.advance(5_000);
  expect(mount.scopes.get('n3')).toMatchObject({
    keptFromMs: 7,
    metadata: { clusterName: expect.any(String) as string },
  });
});

it('failures raise an alert, then degrade health, and delete no backup', async () => {
  mount.full = 'n2';
  await cluster.scheduler.advance(MINUTE_MS);
  expect(await status()).toMatchObject({
    health: 'HEALTHY',
    alerts: [
      { code: 'KV_BACKUP_FAILED', message: 'the scheduled backup failed: n2: the disk is full' },
    ],
  });
  await cluster.scheduler.advance(2 * MINUTE_MS);
  expect(await status()).toMatchObject({
    health: 'DEGRADED',
    alerts: [{ code: 'KV_BACKUP_OVERDUE' }],
  });
  expect(cluster.at('n3').metrics.value('kv_backup_overdue')).toBe(1);
  expect(cluster.at('n3').metrics.value('kv_backup_failures')).toBe(3);
  expect(mount.retentions).toHaveLength(3);
  const { metadata } = cluster.view('n1');
  expect(decodeSnapshot(encodeSnapshot(metadata))).toEqual(metadata);
  mount.full = undefined;
  await cluster.scheduler.advance(MINUTE_MS);
  expect((await status()).alerts).toEqual([]);
});

it.each(['stays down', 'restarts'])(
  'a run goes on, and is recorded, when its driver crashes and %s',
  async (how) => {
    mount.slow = 'n3';
    await cluster.until(() => mount.pending.size === 3);
    await cluster.scheduler.advance(1_000);
    const driver = (await status()).backup?.runningOn ?? '';
    const id = [...mount.pending.values()][0]?.summary.id;
    cluster.kill(driver);
    mount.slow = undefined;
    if (how === 'restarts') await cluster.start(driver);
    await cluster.until(() => mount.retentions.length > 3, 2 * MINUTE_MS);
    expect(mount.retentions.at(-1)?.kept).toEqual(mount.ids());
    expect(mount.ids().at(-1)).toBe(id);
  },
);

it.each([-1, 1])(
  'a clock that is %d day off causes no extra runs, which would expire good backups',
  async (days) => {
    cluster.stepClock('n1', days * 86_400_000);
    await cluster.scheduler.advance(10_000);
    const before = mount.ids().length;
    expect(before).toBe(1);
    await cluster.scheduler.advance(2 * MINUTE_MS);
    expect(mount.ids()).toHaveLength(before + 2);
    await expect(backUp(cluster, 'n1')).rejects.toMatchObject({ code: 'KV_CLOCK_SKEW' });
  },
);

it('backups go on after all clocks are set back', async () => {
  for (const name of ['n1', 'n2', 'n3']) cluster.stepClock(name, -86_400_000);
  await cluster.until(() => mount.ids().length > 1, 2 * MINUTE_MS);
});

it.each([
  { keep: 0 },
  { everyMs: 1000, offsetMs: 0 },
  { order: { ...SPEC, namespaces: ['nope'] } },
])('a schedule with %j is refused', async (bad) => {
  await expect(
    cluster.call('n1', { action: 'schedule', schedule: { ...schedule, ...bad } }),
  ).rejects.toMatchObject({ row: { exit: 2 } });
  expect((await status()).backup?.schedule).toEqual(schedule);
});

it('one more backup follows each plan, and expires no other', async () => {
  const daily = { ...schedule, everyMs: 1_440 * MINUTE_MS, offsetMs: 720 * MINUTE_MS };
  const order = { ...SPEC, dir: '/daily' };
  await cluster.call('n1', { action: 'schedule', schedule: { ...daily, order } });
  await cluster.until(() => mount.ids().length === 2);
  await cluster.join('n4');
  await cluster.change('n1', { action: 'commit' });
  await cluster.planEnds();
  await cluster.scheduler.advance(MINUTE_MS);
  expect(mount.ids()).toHaveLength(3);
  expect([...mount.finished.values()].at(-1)?.summary.parts).toHaveLength(4);
  expect(mount.retentions.at(-1)?.keep).toBe(schedule.keep + 1);
  expect((await status()).alerts).toEqual([]);
});
