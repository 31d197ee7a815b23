import { beforeEach, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { LOG_FOLDER, SHARD_FOLDER } from '../../../src/store/format.js';
import {
  backUp,
  BackupCluster,
  SPEC,
  type MemoryMount,
} from '../../support/backup/backup-cluster.js';

const ALL = ['n1', 'n2', 'n3'];
let cluster: BackupCluster;
let mount: MemoryMount;
let id: string | undefined;

/** n1 drives a backup in which n3 keeps copying. */
beforeEach(async () => {
  cluster = await BackupCluster.of(3);
  ({ mount } = cluster);
  mount.slow = 'n3';
  id = (await cluster.call('n1', { action: 'create', order: SPEC })).job?.id;
  await cluster.scheduler.advance(2_000);
});

function partsOfManifests(): readonly string[] {
  return [...mount.finished.values()].map(({ summary }) =>
    summary.parts.map(({ name }) => name).join(),
  );
}

function holdsOn(name: string): readonly string[] {
  const files = cluster.machine(name).disk.logFiles(LOG_FOLDER).list();
  return files.map((file) => file.name).filter((file) => file.endsWith('.hold'));
}

it.each([
  ['kill', ['n3']],
  ['kill', ['n1']],
  ['kill', ALL],
  ['drain', ['n3', 'n1']],
] as const)(
  'a backup outlasts a repeated %s of %j, and copies nothing twice',
  async (how, names) => {
    const sealed = [...mount.pending.values()];
    for (const downMs of [0, 20_000]) {
      for (const name of names)
        if (how === 'kill') cluster.kill(name);
        else await cluster.run(cluster.drain(name));
      await cluster.scheduler.advance(downMs);
      for (const name of names) await cluster.start(name);
      await cluster.scheduler.advance(3_000);
    }
    mount.slow = undefined;
    expect(await cluster.outcome()).toMatchObject({ id, state: 'done', absent: [] });
    expect(new Set(mount.finished.values())).toEqual(new Set(sealed));
    expect(mount.copies).toEqual([...new Set(mount.copies)]);
    expect(ALL.flatMap(holdsOn)).toEqual([]);
  },
);

it('goes on without a node that stays down, which gives up its part when it is back', async () => {
  cluster.kill('n3');
  await cluster.scheduler.advance(20_000);
  expect((await cluster.job())?.waitingFor).toEqual(['n3']);
  expect(await cluster.outcome()).toMatchObject({
    state: 'done',
    absent: [{ reason: 'n3 stopped responding' }],
  });
  expect(partsOfManifests()).toEqual(['n1,n2', 'n1,n2']);
  await cluster.start('n3');
  await cluster.until(() => mount.pending.size === 0 && holdsOn('n3').length === 0, 10_000);
  expect((await cluster.call('n3', { action: 'status' })).job).toBeUndefined();
});

it('goes on without its driver', async () => {
  cluster.kill('n1');
  mount.slow = undefined;
  expect(await cluster.outcome()).toMatchObject({ id, state: 'done', driver: 'n2' });
  expect(partsOfManifests()).toEqual(['n2,n3', 'n2,n3']);
});

it('goes on without a node that has lost its log', async () => {
  cluster.kill('n3');
  for (const folder of [SHARD_FOLDER, LOG_FOLDER]) cluster.machine('n3').disk.loseFolder(folder);
  cluster.startOptions = { ...cluster.startOptions, acceptLoss: true };
  await cluster.start('n3');
  expect((await cluster.outcome()).absent[0]?.reason).toMatch(/^n3 lost its part \(the log no /);
  expect(partsOfManifests()).toEqual(['n1,n2', 'n1,n2']);
});

it('waits for nodes that it needs', async () => {
  for (const name of ['n2', 'n3']) cluster.kill(name);
  mount.slow = undefined;
  await cluster.scheduler.advance(200_000);
  expect(mount.finished.size).toBeLessThan(2);
  for (const name of ['n2', 'n3']) await cluster.start(name);
  expect((await cluster.outcome()).state).toBe('done');
});

it('has one outcome if a cut-off driver comes back', async () => {
  cluster.isolate('n1');
  await cluster.scheduler.advance(30_000);
  cluster.network.healAll();
  await cluster.scheduler.advance(10_000);
  expect((await cluster.call('n1', { action: 'status' })).job).toBeUndefined();
  mount.slow = undefined;
  expect(await cluster.outcome()).toMatchObject({ state: 'done', driver: 'n2', absent: [] });
});

it.each(ALL)('finishes if %s dies as the nodes commit', async (victim) => {
  const commit = mount.commit.bind(mount);
  mount.commit = async (place, manifest) => {
    await commit(place, manifest);
    if (place.name !== 'n2') return;
    mount.commit = commit;
    cluster.kill(victim);
  };
  mount.slow = undefined;
  await cluster.until(() => cluster.running().length === 2);
  await cluster.start(victim);
  expect(await cluster.outcome()).toMatchObject({ state: 'done', absent: [] });
  expect(mount.finished.size).toBe(3);
});

it('stays cancelled when a node that missed it returns, and the next backup reuses the copies', async () => {
  cluster.kill('n3');
  await cluster.call('n1', { action: 'cancel' });
  expect((await cluster.outcome()).state).toBe('cancelled');
  await cluster.start('n3');
  await cluster.until(() => cluster.sees('n2', 'n3') === 'up');
  mount.slow = undefined;
  expect(await backUp(cluster, 'n2')).toMatchObject({ state: 'done', absent: [] });
  expect(mount.copies).toEqual([...new Set(mount.copies)]);
  expect(ALL.flatMap(holdsOn)).toEqual([]);
});

it('outlasts a short outage of the mount once it has run for a while', async () => {
  await cluster.scheduler.advance(150_000);
  mount.onCopy = () => Promise.reject(new KvError('KV_IO_FAILED', 'the mount is gone'));
  mount.slow = undefined;
  await cluster.scheduler.advance(7_000);
  mount.onCopy = undefined;
  expect(await cluster.outcome()).toMatchObject({ state: 'done', absent: [] });
});
