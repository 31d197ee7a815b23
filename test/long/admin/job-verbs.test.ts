import { describe, expect, it } from 'vitest';
import { FailoverClient } from '../../../src/cli/failover-client.js';
import { RollingRestart, type RestartParts } from '../../../src/cli/restart/rolling-restart.js';
import { takeSurvey } from '../../../src/cli/restart/survey.js';
import { expected, KvError } from '../../../src/core/errors.js';
import { isLockName } from '../../../src/core/metadata/restart-lease.js';
import { JOB_KINDS, type JobView } from '../../../src/core/views/job-views.js';
import type { StorageJobKind } from '../../../src/core/views/storage-views.js';
import { pause } from '../../../src/env/pause.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { nodeAdminCalls } from '../../../src/node/node-admin-calls.js';
import type { KvNode } from '../../../src/node/node.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { BackupCluster, SPEC } from '../../support/backup/backup-cluster.js';
import { defined } from '../../support/defined.js';
import { addNamespace, BackupDir, loggedCluster } from '../../support/restore/backup-dir.js';
import { startRestore, type RestoreRequest } from '../../support/restore/run-restore.js';
import { runCommand, type CommandRun } from '../../support/cli/run-command.js';

const KEYS = Array.from({ length: 120 }, (_, at) => `r${at}`);
/** Every job here ends within this time, unless something stops it. */
const END_MS = 20_000;

/** A second terminal. It runs real commands on simulated nodes, whose time passes only during calls. */
class Terminal {
  readonly cluster: BackupCluster;
  /** Runs after each call of a command. */
  meanwhile: (() => Promise<unknown>) | undefined;
  #queue: Promise<unknown> = Promise.resolve();

  constructor(cluster: BackupCluster) {
    this.cluster = cluster;
  }

  async kv(line: string): Promise<CommandRun> {
    const [topic = '', ...rest] = line.split(' ');
    const verb = /^[a-z]/.test(rest[0] ?? '') ? rest.shift() : 'index';
    const file = `../../../src/commands/${topic === 'status' ? topic : `${topic}/${verb}`}.ts`;
    const command = (await import(file)) as { default: Parameters<typeof runCommand>[0] };
    const nodes = (host: string) =>
      nodeAdminCalls((_, call) => this.#call(host, call), new SystemClock());
    return await runCommand(command.default, [...rest, '--timeout', '60s'], { nodes });
  }

  async json<T>(line: string): Promise<T> {
    const { stdout, exit = 0 } = await this.kv(`${line} --json`);
    expect(exit, stdout).toBe(0);
    return (JSON.parse(stdout) as { result: T }).result;
  }

  async jobs(): Promise<readonly JobView[]> {
    return (await this.json<{ jobs: JobView[] }>('job list')).jobs;
  }

  /** Lifts whatever slows the jobs, and gives them time to end. */
  async release(ms = END_MS): Promise<void> {
    this.cluster.diskDelayMs = () => 0;
    this.cluster.mount.slow = undefined;
    await this.cluster.scheduler.advance(ms);
  }

  #call<T>(host: string, call: (node: KvNode) => Promise<T>): Promise<T> {
    const result = this.#queue.then(async () => {
      const response = await this.cluster.run(call(this.cluster.at(host).node));
      await this.meanwhile?.();
      return response;
    });
    this.#queue = Promise.allSettled([result]);
    return result;
  }
}

interface Kind {
  /** Starts a job that stays unfinished until time passes. */
  readonly start: (cluster: BackupCluster) => Promise<unknown>;
  /** Whether the nodes hold the job's whole result. For a stopped restart, that is its lock. */
  readonly hasResult: (cluster: BackupCluster) => boolean;
  /** The kind's own commands, besides those of `kv job`. */
  readonly shows?: readonly string[];
  readonly watches?: readonly string[];
  readonly cancels?: readonly string[];
}

function storage(kind: StorageJobKind): Kind {
  const call = (cluster: BackupCluster, action: 'start' | 'status') =>
    cluster.at('n2').node.admin.upkeep.job({ kind, action, range: undefined });
  return {
    start: async (cluster) => {
      cluster.diskDelayMs = (name) => (name === 'n2' ? 1_000 : 0);
      call(cluster, 'start');
    },
    hasResult: (cluster) => call(cluster, 'status').state === 'done',
  };
}

async function beginRestore(
  cluster: BackupCluster,
  request: Partial<RestoreRequest> = {},
): Promise<void> {
  const origin = await loggedCluster(1);
  await addNamespace(origin, 'app');
  const pairs = KEYS.map((key) => [key, 'v'] as const);
  await origin.run(origin.client('c1').client.putMany(pairs, { namespace: 'app' }));
  const backups = new BackupDir(origin);
  backups.take();
  const source = await backups.open({ namespaces: ['app'] });
  cluster.diskDelayMs = (_, step) => (step === 'sync' ? 150 : 0);
  void startRestore(cluster, { source, ...request }).catch(expected);
  await cluster.until(() => cluster.keysOn('n1').length > 24);
}

/** Runs a rolling restart whose command fails at the second node. */
async function failRestart(cluster: BackupCluster): Promise<void> {
  await cluster.scheduler.advance(5_000);
  let [clients, steps] = [0, 0];
  const parts: RestartParts = {
    cluster: new FailoverClient(
      [clientAddressOf('n1')],
      async (endpoints) =>
        cluster.client(`c${++clients}`, { endpoints, routing: 'any', failFast: true }).client,
    ),
    clock: cluster.client('c0').process,
    ...{ signal: new AbortController().signal, timeoutMs: 30_000, holder: 'm-1', nonce: '0' },
    ...{ by: 'node', skip: [], allowOutage: false, fromStart: false, takeOver: false },
    ...{ hasEnded: () => false, commandOf: () => undefined, note: async () => undefined },
    restart: async (nodes) => {
      if (++steps > 1) throw new KvError('KV_RESTART_STOPPED', 'failed');
      await pause(parts.clock, 2_000);
      cluster.kill(nodes[0]!.name);
      cluster.launch(nodes[0]!.name);
    },
  };
  const survey = await cluster.run(takeSurvey(parts.cluster));
  await cluster.failure(new RollingRestart(parts, survey).run());
}

/** A new kind of job does not compile until it has a row. */
const KINDS: Readonly<Record<JobView['kind'], Kind>> = {
  plan: {
    start: (cluster) =>
      cluster.change('n1', { action: 'leave', node: 'n3' }, { checks: 'skip', commit: true }),
    hasResult: (cluster) => !cluster.members('n1').some((one) => /n3 (normal|leaving)/.test(one)),
    shows: ['cluster plan'],
  },
  repair: {
    start: async (cluster) => {
      // Each namespace is a step of its own, and a cancel lets the current one end.
      const namespaces = KEYS.slice(0, 3);
      for (const name of namespaces) await addNamespace(cluster, name);
      // The background cycle would repair a new namespace, or a node that was down.
      await cluster.scheduler.advance(END_MS);
      await cluster.run(cluster.at('n1').node.admin.hints('pause', 'n3'));
      cluster.network.cut('n1', 'n3');
      for (const namespace of namespaces)
        await cluster.execute('n1', { kind: 'put', key: 'k', value: 'v', namespace });
      cluster.network.reset('n1', 'n3');
      cluster.network.healAll();
      await cluster.scheduler.advance(3_000);
      cluster.diskDelayMs = (name) => (name === 'n3' ? 500 : 0);
      await cluster.run(cluster.at('n2').node.admin.repair({ action: 'start', scope: {} }));
    },
    hasResult: (cluster) => cluster.keysOn('n3').length === cluster.keysOn('n1').length,
    shows: ['repair list', 'repair status ID'],
    watches: ['repair watch ID'],
    cancels: ['repair cancel ID'],
  },
  flush: storage('flush'),
  compact: {
    ...storage('compact'),
    shows: ['compact status'],
    cancels: ['compact stop', 'compact cancel'],
  },
  verify: storage('verify'),
  backup: {
    start: async (cluster) => {
      cluster.mount.slow = 'n3';
      await cluster.call('n2', { action: 'create', order: SPEC });
      await cluster.scheduler.advance(1_000);
    },
    hasResult: ({ mount }) => mount.ids().length > 0,
    shows: ['backup status'],
    cancels: ['backup cancel'],
  },
  restart: {
    start: failRestart,
    hasResult: (cluster) =>
      cluster.view('n2').metadata.namespaces.some(({ name }) => isLockName(name)),
  },
  restore: {
    start: beginRestore,
    hasResult: (cluster) => cluster.keysOn('n2').length > KEYS.length / 2,
    cancels: ['namespace abandon-restore app'],
  },
};

async function started(start: Kind['start']) {
  const cluster = await BackupCluster.of(3);
  const terminal = new Terminal(cluster);
  await start(cluster);
  const job = defined((await terminal.jobs())[0]);
  const kv = async (line: string, code = 0): Promise<string> => {
    const { exit = 0, stdout, stderr } = await terminal.kv(line.replace('ID', job.job));
    expect(exit, `${line}: ${stdout}${stderr}`).toBe(code);
    return stdout;
  };
  return { cluster, terminal, job, kv };
}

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
