import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { JOB_KINDS } from '../../../src/core/views/job-views.js';
import { BackupCluster } from '../../support/backup/backup-cluster.js';
import { beginRestore, END_MS, KINDS, started, Terminal } from '../../support/cli/job-terminal.js';
import { defined } from '../../support/defined.js';

describe.each(JOB_KINDS)('a job of kind %s', (kind) => {
  const { start, hasResult, shows = [], watches = [], cancels = [] } = KINDS[kind];

  it.each(['job watch ID', ...watches])(
    'is shown everywhere, and kv %s sees its end',
    async (watch) => {
      const { cluster, terminal, job, kv } = await started(start);
      expect(job.kind).toBe(kind);
      expect(await kv('status')).toContain(job.job);
      expect(await terminal.json(`job show ${job.job}`)).toMatchObject({
        progress: { state: job.state },
      });
      for (const show of shows) expect(await kv(`${show} --json`)).toContain(job.job);
      await kv('job pause ID', kind === 'plan' ? 0 : 2);
      if (kind === 'plan') await terminal.release();
      expect(hasResult(cluster)).toBe(kind === 'restart');
      await kv('job resume ID', kind === 'plan' ? 0 : 2);
      terminal.meanwhile = () => terminal.release(1_000);
      await kv(watch, kind === 'restart' ? 75 : 0);
      terminal.meanwhile = undefined;
      expect(hasResult(cluster)).toBe(true);
      const { stdout, stderr } = await terminal.kv('job list');
      if (kind !== 'restore') expect(stdout + stderr).toContain(job.job);
      // A script waits for the id to vanish. A stopped restart has not ended.
      if (kind !== 'plan') expect(stdout.includes(job.job)).toBe(kind === 'restart');
      if (kind !== 'restart')
        expect(await terminal.kv('job list -q')).toMatchObject({
          stdout: 'no running jobs\n',
          stderr: '',
        });
    },
  );

  it.each(['job cancel ID --yes', ...cancels])('is stopped by kv %s', async (cancel) => {
    const { cluster, terminal, job, kv } = await started(start);
    // Only commands that wait for the job to stop need time to pass.
    if (kind !== 'restore') terminal.meanwhile = () => cluster.scheduler.advance(100);
    await kv(cancel);
    await terminal.release();
    expect(hasResult(cluster)).toBe(false);
    expect(await terminal.jobs()).toEqual([]);
    expect(await kv('status')).not.toContain(job.job);
    await kv('job watch ID', kind === 'restart' || kind === 'restore' ? 2 : 1);
  });
});

it('kv job list prints staged changes on standard output, except with -q', async () => {
  const cluster = await BackupCluster.of(3);
  await cluster.change('n1', { action: 'leave', node: 'n3' }, { checks: 'skip', commit: false });
  const terminal = new Terminal(cluster);
  const stdout = 'no running jobs\n';
  expect(await terminal.kv('job list')).toMatchObject({ stdout: `${stdout}staged: n3 leaves\n` });
  expect(await terminal.kv('job list -q')).toMatchObject({ stdout, stderr: '' });
});

it('a restore shows its progress, and a watch ends once its command has stopped', async () => {
  const onProgress = (step: string, done: number): void => {
    if (step === 'writing' && done > 60) throw new KvError('KV_IO_FAILED', 'stopped');
  };
  const { cluster, terminal, job, kv } = await started((one) => beginRestore(one, { onProgress }));
  expect(job).toMatchObject({ step: 'writing', problem: '' });
  await cluster.scheduler.advance(2 * END_MS);
  const { share } = defined((await terminal.jobs())[0]);
  expect(share).toBeGreaterThan(defined(job.share));
  expect(share).toBeLessThan(0.5);
  expect(await kv('job watch ID', 75)).toContain('stopped reporting');
});

it('kv compact starts no further node once a compaction is cancelled', async () => {
  const cluster = await BackupCluster.of(3);
  const terminal = new Terminal(cluster);
  const call = (name: string, action: 'stop' | 'status') =>
    cluster.at(name).node.admin.upkeep.job({ kind: 'compact', action, range: undefined });
  cluster.diskDelayMs = () => 100;
  terminal.meanwhile = async () => {
    call('n1', 'stop');
    await cluster.scheduler.advance(1_000);
  };
  const { exit } = await terminal.kv('compact');
  expect(['n1', 'n2', 'n3'].map((name) => call(name, 'status').state)).toEqual([
    'stopped',
    'none',
    'none',
  ]);
  expect(exit).toBe(75);
});
