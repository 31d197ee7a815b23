import { describe, expect, it, vi } from 'vitest';
import type { ClientConnection } from '../../../../src/client/transport.js';
import JobCancel from '../../../../src/commands/job/cancel.js';
import JobList from '../../../../src/commands/job/list.js';
import JobPause from '../../../../src/commands/job/pause.js';
import JobShow from '../../../../src/commands/job/show.js';
import JobWatch from '../../../../src/commands/job/watch.js';
import NamespaceList from '../../../../src/commands/namespace/list.js';
import type { BackupJobView } from '../../../../src/core/backup/backup-views.js';
import { NodeLoading } from '../../../../src/core/backup/node-loading.js';
import { DEFAULT_NAMESPACE } from '../../../../src/core/metadata/namespaces.js';
import { packLease } from '../../../../src/core/metadata/restart-lease.js';
import type { JobView } from '../../../../src/core/views/job-views.js';
import type { StorageJobView } from '../../../../src/core/views/storage-views.js';
import { decodeError, encodeError } from '../../../../src/rpc/wire/error-message.js';
import { NO_JOB } from '../../../../src/store/upkeep/storage-job.js';
import { BootedCluster } from '../../../support/cluster/booted-cluster.js';
import { DESCRIBE } from '../../../support/views/every-field.js';
import { runningPlan } from '../../../support/views/example-plans.js';
import { repairJob } from '../../../support/views/example-repair.js';
import { exampleStorage } from '../../../support/views/example-storage.js';
import { exampleGossip, healthyStatus } from '../../../support/views/example-views.js';
import { runCommand } from '../../../support/cli/run-command.js';

const status = { ...healthyStatus, nodes: healthyStatus.nodes.slice(0, 1) };
const own = { ...DEFAULT_NAMESPACE, copies: { dc1: 3 } };
const restore = { backup: '20260301-020000-9f3a', version: 'v', workers: 4, missing: [2] };
const compaction: StorageJobView = { ...NO_JOB, node: 'n1', kind: 'compact', state: 'running' };
const backup: BackupJobView = {
  ...{ id: '20260302-020000-9f3a', driver: 'n1', state: 'running', upToMs: 1, tookMs: 1 },
  ...{
    order: { dir: '/b', namespaces: [], bytesPerSecond: 0 },
    parts: [],
    absent: [],
    waitingFor: [],
  },
};

/** A cluster with one job of every kind. Its restart stopped, or runs for another minute. */
function nodesWith(phase: 'running' | 'failed' = 'failed'): Partial<ClientConnection> {
  const defaultTtlMs = packLease({ endMs: phase === 'running' ? 61_000 : 0, phase, position: 1 });
  const lock = { ...own, id: 8, name: `kv-restart.node.${status.atMs - 1000}.m-1.0`, defaultTtlMs };
  const namespaces = [own, lock, { ...own, id: 9, name: 'orders', restore }];
  const { cluster, clusterId, ring } = status;
  return {
    status: async () => status,
    describe: async () => ({ ...DESCRIBE, clusterId, epoch: ring.epoch }),
    namespaces: async () => ({ cluster, viewedFrom: 'n1', epoch: ring.epoch, namespaces }),
    topology: async () => runningPlan(),
    repair: async () => ({ node: 'n1', plan: undefined, jobs: [repairJob('r-7c1e', 'running')] }),
    storage: async () => ({ ...exampleStorage[0]!, jobs: [compaction] }),
    backup: async () => ({ job: backup }),
  };
}

async function resultOf<T>(command: typeof JobShow | typeof JobList, argv: string[]): Promise<T> {
  const { stdout } = await runCommand(command, [...argv, '--json'], { nodes: nodesWith() });
  return (JSON.parse(stdout) as { result: T }).result;
}

const listed = async (): Promise<JobView[]> =>
  (await resultOf<{ jobs: JobView[] }>(JobList, [])).jobs;

describe('kv job', () => {
  it('lists every kind, and shows each by its id with the same progress', async () => {
    const jobs = await listed();
    expect(jobs.map(({ kind }) => kind).join(' ')).toBe(
      'plan restart restore repair compact backup',
    );
    for (const row of jobs) {
      const { progress } = await resultOf<{ progress: JobView }>(JobShow, [row.job]);
      expect(row).toMatchObject(progress);
    }
  });

  it('shows the restore of a node that refuses all calls while it copies its part', async () => {
    const progress = { job: 'restore-9f3a', node: 'n7', step: 'copying', share: 0.4, leftMs: 9e4 };
    const sent = encodeError(new NodeLoading('copying', { backup: restore.backup, ...progress }));
    const refuse = () => Promise.reject(decodeError(sent));
    const nodes = { status: refuse, describe: refuse, namespaces: refuse, topology: refuse };
    const flags = ['--json'];
    const list = await runCommand(JobList, flags, { nodes });
    expect(JSON.parse(list.stdout)).toMatchObject({ result: { jobs: [progress] } });
    const show = await runCommand(JobShow, [progress.job, ...flags], { nodes });
    expect(JSON.parse(show.stdout)).toMatchObject({ result: { progress } });
  });

  it('says what to do with the kinds that cannot pause', async () => {
    for (const { job } of (await listed()).slice(1)) {
      const { exit, stderr } = await runCommand(JobPause, [job], { nodes: nodesWith() });
      expect([exit, stderr]).toEqual([2, expect.stringMatching(/cancel it|Ctrl-C/)]);
    }
  });

  it('fails a watch of a restart that has stopped', async () => {
    const { job } = (await listed())[1]!;
    expect(await runCommand(JobWatch, [job], { nodes: nodesWith() })).toMatchObject({ exit: 75 });
  });

  it.each([
    ['running', 6],
    ['failed', 7],
  ] as const)('does not cancel a restart that is %s unasked', async (phase, exit) => {
    const { job } = (await listed())[1]!;
    const nodes = { ...nodesWith(phase), gossip: async () => exampleGossip };
    expect(await runCommand(JobCancel, [job], { nodes })).toMatchObject({ exit });
  });

  it('cancels a compaction, and waits until it has stopped', async () => {
    const cluster = await BootedCluster.of(1);
    const { upkeep } = cluster.at('n1').node.admin;
    cluster.diskDelayMs = (_, step) => (step === 'sync' ? 500 : 0);
    upkeep.job({ kind: 'compact', action: 'start', range: undefined });
    const nodes: Partial<ClientConnection> = {
      ...nodesWith(),
      storage: () => cluster.run(upkeep.view()),
      storageJob: async (request) => {
        const job = upkeep.job(request);
        await cluster.scheduler.advance(10_000);
        return job;
      },
    };
    const { stdout, exit } = await runCommand(JobCancel, ['compact-n1'], { nodes });
    expect([stdout, exit]).toEqual([expect.stringMatching(/^compact-n1 cancelled/), undefined]);
  });

  it('cancels a restore by abandoning it', async () => {
    const change = vi.fn(async () => ({ version: 'v', missing: [], epoch: 9 }));
    const calls = { change, mark: vi.fn(), listIds: vi.fn(), load: vi.fn() };
    const { job } = (await listed())[2]!;
    const nodes = { ...nodesWith(), restore: calls };
    const { stdout } = await runCommand(JobCancel, [job, '--yes'], { nodes });
    expect(stdout).toContain(`${job} cancelled`);
    expect(change.mock.calls).toMatchObject([
      [{ step: 'abandon', namespaceIds: [9] }, expect.any(Number)],
    ]);
  });

  it.each(['x', 'restart-zzzz', 'verify-n1', 'compact-n9'])('does not find %s', async (id) => {
    expect(await runCommand(JobShow, [id], { nodes: nodesWith() })).toMatchObject({ exit: 2 });
  });
});

describe('a snapshot', () => {
  const row = { id: 'snapshot-0a1b2c3d4e5f', namespace: 'bank', timeMs: 0, ageMs: 75_000 };
  const withSnapshot = (): Partial<ClientConnection> => {
    const snapshots = { rows: [{ ...row, keptBytes: 1024 }] };
    const nodes = healthyStatus.nodes.map((one) => ({
      ...one,
      report: one.report && { ...one.report, snapshots },
    }));
    return { ...nodesWith(), status: async () => ({ ...status, nodes: nodes.slice(0, 2) }) };
  };

  it('is listed once with its space on all nodes, and keeps no script waiting', async () => {
    const list = async (...argv: string[]): Promise<string> =>
      (await runCommand(JobList, argv, { nodes: withSnapshot() })).stdout;
    expect(await list()).toMatch(/^snapshot-0a1b2c3d4e5f +bank .* 1m ?15s +2.0 KiB$/m);
    expect(JSON.parse(await list('--json'))).toMatchObject({
      result: { snapshots: [{ ...row, keptBytes: 2048 }] },
    });
    expect(await list('-q')).not.toContain('snapshot');
    expect(await resultOf(JobList, [])).toMatchObject({ snapshots: [] });
  });

  it('is ended by a cancellation', async () => {
    const endSnapshot = vi.fn(async () => ({ isFound: true }));
    const nodes = { ...withSnapshot(), endSnapshot };
    expect((await runCommand(JobCancel, [row.id], { nodes })).stdout).toContain('cancelled');
    expect(endSnapshot.mock.calls).toMatchObject([[{ id: row.id }, expect.any(Number)]]);
    expect(await runCommand(JobCancel, ['snapshot-ffff'], { nodes })).toMatchObject({ exit: 2 });
  });
});

it("does not list a restart's lock among the namespaces", async () => {
  const { stdout } = await runCommand(NamespaceList, [], { nodes: nodesWith() });
  expect(stdout).toContain('orders');
  expect(stdout).not.toContain('kv-restart');
});
