import { mkdirSync, writeFileSync } from 'node:fs';
import { assert, expect, it } from 'vitest';
import { encodeManifest } from '../../../src/core/backup/manifest.js';
import { manifestPath, segmentPath, segmentsFolder } from '../../../src/host/backup/layout.js';
import { eachTurn } from '../../../src/host/turn.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { LOG_FOLDER } from '../../../src/store/format.js';
import { segmentName } from '../../../src/store/log/segment.js';
import { BackupCluster, SPEC } from '../../support/backup/backup-cluster.js';
import { BackupDir } from '../../support/restore/backup-dir.js';

const HOUR_MS = 3_600_000;
const HOURS = 6;
const KEYS = Array.from({ length: 150 }, (_, i) => `k${i}`);
const RESTARTS = [['n3'], ['n1'], ['n2'], ['n1', 'n2', 'n3'], ['n2']];

it('a copy of many hours with a restart every hour restores the moment at which it began', async () => {
  const cluster = new BackupCluster(new Scheduler(eachTurn), 1);
  const { mount } = cluster;
  cluster.startOptions = {
    vnodes: 2,
    repairCycleMs: 24 * HOUR_MS,
    gossipIntervalMs: 5_000,
    backupFiles: mount,
  };
  await cluster.boot(3);
  const dir = new BackupDir(cluster);
  const writeAll = async (value: string): Promise<void> => {
    for (const key of KEYS) await cluster.put('n2', key, value.padEnd(1000));
  };
  await writeAll('before');
  mount.onCopy = async (name, segment, { paced }) => {
    const share = 1 / (mount.pending.get(`${id} ${name}`)?.segments.length ?? 1);
    for (let minute = 0; minute < (HOURS - 1) * 60 * share; minute++)
      await paced(60 * SPEC.bytesPerSecond, () => Promise.resolve());
    const file = { name: segmentName(segment.number), position: 0, length: segment.bytes };
    const content = cluster.machine(name).disk.logFiles(LOG_FOLDER).read(file);
    assert(content instanceof Uint8Array, 'a held segment is still there');
    mkdirSync(segmentsFolder(dir.folderOf(name)), { recursive: true });
    writeFileSync(segmentPath(dir.folderOf(name), segment), content);
  };
  const id = (await cluster.call('n1', { action: 'create', order: SPEC })).job?.id ?? '';
  const oldFiles = (): number => {
    const names = new Set(
      cluster
        .machine('n3')
        .disk.logFiles(LOG_FOLDER)
        .list()
        .map(({ name }) => name),
    );
    const sealed = mount.pending.get(`${id} n3`)?.segments ?? [];
    return sealed.filter(({ number }) => names.has(segmentName(number))).length;
  };
  await cluster.scheduler.advance(10_000);
  for (const value of ['later', 'latest']) await writeAll(value);
  const held = [oldFiles()];
  for (const names of RESTARTS) {
    await cluster.scheduler.advance(HOUR_MS - 180_000);
    expect((await cluster.job())?.state).toBe('running');
    for (const name of names) cluster.kill(name);
    await cluster.scheduler.advance(180_000);
    for (const name of names) await cluster.start(name);
    held.push(oldFiles());
  }
  await cluster.until(() => mount.finished.size === 3, 3 * HOUR_MS);

  expect(await cluster.outcome()).toMatchObject({ id, state: 'done', absent: [] });
  expect(mount.copies).toEqual([...new Set(mount.copies)]);
  expect(held, 'collected segments go as they are copied').toEqual(
    [...new Set(held)].sort((a, b) => b - a),
  );
  for (const [key, manifest] of mount.finished)
    writeFileSync(
      manifestPath(dir.folderOf(key.slice(-2)), id, 'manifest'),
      encodeManifest(manifest),
    );
  expect(await dir.content()).toEqual(
    Object.fromEntries(KEYS.map((key) => [`default/${key}`, 'before'])),
  );
});
