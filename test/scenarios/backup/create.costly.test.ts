import { describe, beforeEach, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { DATA_KEYS } from '../../../src/core/version/data-key.js';
import { restoredCluster } from '../../../src/restore/by-node/restored-cluster.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import {
  backUp,
  BackupCluster,
  endOfBackup,
  MemoryMount,
  SPEC,
} from '../../support/backup/backup-cluster.js';
import { defined } from '../../support/defined.js';
import { addNamespace } from '../../support/restore/backup-dir.js';
import { A, B, SerialCluster, via, X, Y } from '../../support/serial/serial-cluster.js';

describe('a backup of three nodes', () => {
  let cluster: BackupCluster;
  let mount: MemoryMount;

  beforeEach(async () => {
    cluster = await BackupCluster.of(3);
    ({ mount } = cluster);
  });

  /** Starts a backup through n1 in which n3 keeps copying. */
  async function startSlowly(): Promise<void> {
    mount.slow = 'n3';
    await cluster.call('n1', { action: 'create', order: SPEC });
    await cluster.scheduler.advance(2_000);
    expect([mount.pending.size, mount.finished.size]).toEqual([3, 0]);
  }

  it('is finished only when the slowest node has stored its part, however long that takes', async () => {
    const { minFormat } = cluster.view('n1').metadata;
    await startSlowly();
    await cluster.scheduler.advance(70_000);
    mount.slow = undefined;
    expect(await endOfBackup(cluster, 'n1')).toMatchObject({ state: 'done', absent: [] });
    expect(mount.finished.size).toBe(3);
    expect(cluster.view('n1').metadata.minFormat, 'a downgrade stays possible').toBe(minFormat);
  });

  it('holds no secret of the metadata, unless the nodes are told to', async () => {
    const audit = { data: 'writes', keys: 'hashed', secret: 'ab'.repeat(32) } as const;
    await cluster.run(
      cluster
        .at('n1')
        .node.metadata.change(
          ({ metadata }) =>
            metadata.security === undefined ? { kind: 'set-audit', audit } : undefined,
          5_000,
        ),
    );
    expect((await backUp(cluster, 'n1')).state).toBe('done');
    expect(JSON.stringify([...mount.finished])).not.toContain(audit.secret);
    mount.backsUpUsers = true;
    await backUp(cluster, 'n1');
    expect(JSON.stringify([...mount.finished])).toContain(audit.secret);
  });

  it('holds the stage and the revocations, which a restore by node keeps', async () => {
    const restored = async (hasCertificate: boolean) => {
      await backUp(cluster, 'n1');
      const { summary } = defined([...mount.finished.values()].at(-1));
      return restoredCluster(summary, { clusterName: undefined, hasCertificate }).security;
    };
    expect(await restored(false)).toMatchObject({ stage: 'off' });
    const revoked = { name: 'admin', certsSince: 5 };
    const change = { kind: 'revoke-certs', holder: 'user', ...revoked } as const;
    await cluster.run(
      cluster
        .at('n1')
        .node.metadata.change(({ metadata }) => (metadata.security ? undefined : change), 5_000),
    );
    expect(await restored(true)).toMatchObject({
      stage: 'required',
      revocations: { user: [revoked] },
    });
  });

  it('goes on without one node, but not without a quorum', async () => {
    await cluster.lose('n3');
    expect(await backUp(cluster, 'n1')).toMatchObject({
      state: 'done',
      absent: [{ reason: 'n3 is down' }],
    });
    cluster.kill('n2');
    expect((await backUp(cluster, 'n1')).error).toEqual({
      code: 'KV_UNAVAILABLE',
      message: 'n2 does not respond, n3 is down, so quorum writes to default could be missing',
    });
  });

  it('judges each namespace by its own replication', async () => {
    await createNamespace(cluster, { replication: { dc1: 1 } });
    await cluster.lose('n3');
    expect((await backUp(cluster, 'n1')).error?.message).toContain(`writes to ${NAMESPACE} could`);
    await backUp(cluster, 'n1', { ...SPEC, namespaces: ['default'] });
    expect([...mount.finished.values()][0]?.summary.namespaces).toEqual(['default']);
  });

  it('does not count a node that is recovering from data loss', async () => {
    cluster.kill('n3');
    cluster.kill('n2');
    for (const folder of [SHARD_FOLDER, 'log-0']) cluster.machine('n2').disk.loseFolder(folder);
    cluster.startOptions = { ...cluster.startOptions, acceptLoss: true };
    await cluster.start('n2');
    await cluster.until(() => cluster.sees('n1', 'n2') === 'up');
    expect((await backUp(cluster, 'n2')).error?.message).toMatch(
      /^n2 is recovering from data loss, n3 /,
    );
  });

  it.each([
    [['n3'], 'done'],
    [['n1', 'n2', 'n3'], 'failed'],
  ])('can be repeated at once after %j lost their parts', async (names, state) => {
    mount.onCopy = async (node) => {
      if (names.includes(node)) throw new KvError('KV_UNAVAILABLE', 'the log is damaged');
    };
    expect((await backUp(cluster, 'n1')).state).toBe(state);
    expect(mount.pending.size).toBe(0);
    mount.onCopy = undefined;
    expect(await backUp(cluster, 'n1')).toMatchObject({ state: 'done', absent: [] });
  });

  it('leaves nothing when one disk is full', async () => {
    mount.full = 'n2';
    expect((await backUp(cluster, 'n1')).error).toEqual({
      code: 'KV_IO_FAILED',
      message: 'n2: the disk is full',
    });
    expect([...mount.pending, ...mount.finished]).toEqual([]);
  });

  it('refuses a second backup without harming the first, which can be cancelled', async () => {
    await startSlowly();
    expect((await backUp(cluster, 'n2')).error?.message).toContain('is still running');
    await expect(backUp(cluster, 'n1')).rejects.toThrow('is still running');
    expect(mount.pending.size).toBe(3);
    await cluster.call('n1', { action: 'cancel' });
    expect((await endOfBackup(cluster, 'n1')).state).toBe('cancelled');
    expect([...mount.pending, ...mount.finished]).toEqual([]);
  });

  it('fails when a mount hangs', async () => {
    mount.hung = 'n3';
    expect((await backUp(cluster, 'n1')).error?.message).toContain('n3 has written nothing');
  });

  it('fails if ownership changes before the seal, and works on the new ring', async () => {
    await cluster.join('n4');
    const { placementEpoch } = cluster.view('n1').metadata;
    const ready = Promise.withResolvers<void>();
    mount.prepare = () => ready.promise;
    await cluster.call('n1', { action: 'create', order: SPEC });
    await cluster.change('n1', { action: 'commit' });
    await cluster.until(() => cluster.view('n2').metadata.placementEpoch > placementEpoch);
    ready.resolve();
    expect((await endOfBackup(cluster, 'n1')).error?.code).toBe('KV_EPOCH_CHANGED');
    await cluster.planEnds();
    expect((await backUp(cluster, 'n1')).parts).toHaveLength(4);
    expect(mount.finished.size).toBe(4);
  });

  it.each([
    [[], `namespace ${NAMESPACE} was dropped as the backup began`, 0],
    [['default'], 'done', 3],
  ])(
    'never lists a namespace that was dropped before the seal (%j)',
    async (namespaces, end, parts) => {
      await addNamespace(cluster, NAMESPACE);
      const ready = Promise.withResolvers<void>();
      mount.prepare = () => ready.promise;
      await cluster.call('n1', { action: 'create', order: { ...SPEC, namespaces } });
      const { admin } = cluster.at('n1').node;
      await cluster.run(admin.namespaces.change({ action: 'drop', name: NAMESPACE }, 5_000));
      ready.resolve();
      const { error, state } = await endOfBackup(cluster, 'n1');
      expect(error?.message ?? state).toContain(end);
      expect(mount.finished.size).toBe(parts);
    },
  );

  it.each([
    [[], `namespace ${NAMESPACE} was created as the backup began`],
    [['default'], 'done'],
  ])('never omits a namespace that the driver did not know (%j)', async (namespaces, end) => {
    const ready = Promise.withResolvers<void>();
    mount.prepare = () => ready.promise;
    await cluster.call('n1', { action: 'create', order: { ...SPEC, namespaces } });
    await addNamespace(cluster, NAMESPACE);
    ready.resolve();
    const { error, state } = await endOfBackup(cluster, 'n1');
    expect(error?.message ?? state).toContain(end);
  });

  it('stores no key or endpoint in a schedule', async () => {
    mount.keyId = '0123abcd';
    for (const dir of ['/backups', 's3://bucket']) {
      const schedule = { order: { ...SPEC, dir }, everyMs: 60_000, offsetMs: 0, keep: 1 };
      const s3Endpoint = dir === '/backups' ? undefined : 'http://127.0.0.1:9000';
      const order = { ...schedule.order, s3Endpoint };
      await cluster.call('n1', { action: 'schedule', schedule: { ...schedule, order } });
      expect((await cluster.outcome()).order.keyId).toBe(mount.keyId);
      expect(cluster.view('n1').metadata.backup?.schedule).toEqual(schedule);
    }
  });

  it.each(['backups', '/a\u001b[2J', `/${'a'.repeat(800)}`])(
    'refuses the bad path %#',
    async (dir) => {
      await expect(backUp(cluster, 'n1', { ...SPEC, dir })).rejects.toMatchObject({
        code: 'KV_USAGE',
      });
    },
  );
});

it('a backup commits an acknowledged serial write that exists only as votes', async () => {
  const stage = await SerialCluster.open();
  stage.startOptions = { ...stage.startOptions, backupFiles: new MemoryMount() };
  for (const { machine } of stage.running()) {
    await stage.run(stage.drain(machine.name));
    await stage.start(machine.name);
  }
  await stage.scheduler.advance(15_000);
  const { client } = stage.client('writer', { endpoints: [clientAddressOf(X)], routing: 'any' });
  const records = (): number => stage.machine(B).disk.keys(SHARD_FOLDER, DATA_KEYS).length;
  stage.silenceOwners();
  stage.steer(X, via(A, B));
  await stage.run(client.put(`{${stage.partition}}k`, 'v', { namespace: NAMESPACE }));
  stage.kill(X);
  stage.kill(A);
  // The owner finishes its own proposals. The backup ends before its upkeep would.
  stage.steer(B);
  expect(records()).toBe(0);
  expect((await backUp(stage, Y)).error).toBeUndefined();
  expect(records()).toBe(1);
});
