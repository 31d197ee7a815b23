import { expect } from 'vitest';
import { FailoverClient } from '../../../src/cli/failover-client.js';
import { RollingRestart, type RestartParts } from '../../../src/cli/restart/rolling-restart.js';
import { takeSurvey } from '../../../src/cli/restart/survey.js';
import type { ClientConnection } from '../../../src/client/transport.js';
import { expected, KvError } from '../../../src/core/errors.js';
import { isLockName } from '../../../src/core/metadata/restart-lease.js';
import type { JobView, RequestedJob } from '../../../src/core/views/job-views.js';
import type { StorageJobKind } from '../../../src/core/views/storage-views.js';
import { pause } from '../../../src/env/pause.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { nodeAdminCalls } from '../../../src/node/node-admin-calls.js';
import type { KvNode } from '../../../src/node/node.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { BackupCluster, SPEC } from '../backup/backup-cluster.js';
import { defined } from '../defined.js';
import { addNamespace, BackupDir, loggedCluster } from '../restore/backup-dir.js';
import { startRestore, type RestoreRequest } from '../restore/run-restore.js';
import { runCommand, type CommandRun } from './run-command.js';

const KEYS = Array.from({ length: 120 }, (_, at) => `r${at}`);
/** Every job here ends within this time, unless something stops it. */
export const END_MS = 20_000;

export function silence(host: string): KvError {
  return new KvError('KV_UNREACHABLE', `${host}:7400: no response`);
}

/** A second terminal. It runs real commands on simulated nodes, whose time passes only during calls. */
export class Terminal {
  readonly cluster: BackupCluster;
  /** Runs after each call of a command. */
  meanwhile: (() => Promise<unknown>) | undefined;
  /** Runs before each call, and may fail it. */
  before: ((host: string, method: string) => void) | undefined;
  #queue: Promise<unknown> = Promise.resolve();

  constructor(cluster: BackupCluster) {
    this.cluster = cluster;
  }

  async kv(line: string): Promise<CommandRun> {
    const [topic = '', ...rest] = line.split(' ');
    const verb = /^[a-z]/.test(rest[0] ?? '') ? rest.shift() : 'index';
    const file = `../../../src/commands/${topic === 'status' ? topic : `${topic}/${verb}`}.ts`;
    const command = (await import(file)) as { default: Parameters<typeof runCommand>[0] };
    const nodes = (host: string): Partial<ClientConnection> => {
      const callsOf = (method: string) =>
        nodeAdminCalls((_, call) => this.#call(host, method, call), new SystemClock());
      const methods = Object.keys(callsOf('')) as (keyof ReturnType<typeof callsOf>)[];
      return Object.fromEntries(methods.map((method) => [method, callsOf(method)[method]]));
    };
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

  #call<T>(host: string, method: string, call: (node: KvNode) => Promise<T>): Promise<T> {
    const result = this.#queue.then(async () => {
      this.before?.(host, method);
      if (this.cluster.find(host)?.isUp() !== true) {
        await this.meanwhile?.();
        throw silence(host);
      }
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

export async function beginRestore(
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

/** Prepares a rolling restart whose command fails after some nodes, if there are more. */
export async function rollingRestart(
  cluster: BackupCluster,
  nodesMax: number,
): Promise<RollingRestart> {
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
      if (++steps > nodesMax) throw new KvError('KV_RESTART_STOPPED', 'failed');
      await pause(parts.clock, 2_000);
      cluster.kill(nodes[0]!.name);
      cluster.launch(nodes[0]!.name);
    },
  };
  const survey = await cluster.run(takeSurvey(parts.cluster));
  return new RollingRestart(parts, survey);
}

/** Gives a repair something to do, and makes it slow. */
export async function laggingReplica(cluster: BackupCluster): Promise<void> {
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
}

/** A new kind of job does not compile until it has a row. */
export const KINDS: Readonly<Record<RequestedJob['kind'], Kind>> = {
  plan: {
    start: (cluster) =>
      cluster.change('n1', { action: 'leave', node: 'n3' }, { checks: 'skip', commit: true }),
    hasResult: (cluster) => !cluster.members('n1').some((one) => /n3 (normal|leaving)/.test(one)),
    shows: ['cluster plan'],
  },
  repair: {
    start: async (cluster) => {
      await laggingReplica(cluster);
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
    cancels: ['compact cancel'],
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
    start: async (cluster) => cluster.failure((await rollingRestart(cluster, 1)).run()),
    hasResult: (cluster) =>
      cluster.view('n2').metadata.namespaces.some(({ name }) => isLockName(name)),
  },
  restore: {
    start: beginRestore,
    hasResult: (cluster) => cluster.keysOn('n2').length > KEYS.length / 2,
    cancels: ['namespace abandon-restore app'],
  },
};

export async function started(start: Kind['start']) {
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
