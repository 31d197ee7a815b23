import { describe, expect, it } from 'vitest';
import { expected } from '../../../src/core/errors.js';
import { JOB_KINDS } from '../../../src/core/views/job-views.js';
import { BackupCluster } from '../../support/backup/backup-cluster.js';
import {
  KINDS,
  laggingReplica,
  rollingRestart,
  silence,
  Terminal,
} from '../../support/cli/job-terminal.js';
import type { CommandRun } from '../../support/cli/run-command.js';
import { skippingTime } from '../../support/cli/skipping-time.js';

/** A command that waits for a job. Its only endpoint is n1. */
interface Row {
  readonly line: string;
  /** Starts the job, or slows the one that the command starts. */
  readonly prepare: (cluster: BackupCluster) => Promise<unknown>;
  /** The exit code after an outage that does not end. */
  readonly lostExit?: number;
  /** n1 drives the job, and the terminal's nodes forward no calls to it. */
  readonly isOnEndpoint?: boolean;
}

async function runningRestart(cluster: BackupCluster): Promise<void> {
  void (await rollingRestart(cluster, Infinity)).run().catch(expected);
  await cluster.scheduler.advance(1_000);
}

const slowDisk = (node: string) => async (cluster: BackupCluster) => {
  cluster.diskDelayMs = (name) => (name === node ? 1_000 : 0);
};

const ROWS: readonly Row[] = [
  ...JOB_KINDS.map((kind) => ({
    line: `job watch ${kind}`,
    prepare: kind === 'restart' ? runningRestart : KINDS[kind].start,
    ...(kind === 'backup' && { lostExit: 76 }),
  })),
  { line: 'job cancel compact', prepare: KINDS.compact.start },
  { line: 'repair watch repair', prepare: KINDS.repair.start },
  { line: 'node decommission n3 --checks skip --confirm n3', prepare: slowDisk('n2') },
  { line: 'repair', prepare: laggingReplica, isOnEndpoint: true },
  {
    line: 'backup create /backups',
    prepare: async ({ mount }) => (mount.slow = 'n3'),
    lostExit: 76,
    isOnEndpoint: true,
  },
  { line: 'compact --node n2', prepare: slowDisk('n2') },
  { line: 'storage flush --node n2', prepare: slowDisk('n2') },
  { line: 'storage verify --node n2', prepare: slowDisk('n2') },
];

/** A command that has asked a node the same thing this often is waiting. */
const WAITING_CALLS = 4;

/** Runs a row's command, and calls `fault` before each of its calls once it waits. */
async function run(
  { line, prepare }: Row,
  fault: (terminal: Terminal, host: string) => void,
): Promise<CommandRun> {
  const cluster = await BackupCluster.of(3);
  const terminal = new Terminal(cluster);
  await prepare(cluster);
  const [job] = await terminal.jobs();
  // A backup survives its driver only once the other nodes know of it.
  terminal.meanwhile = () => cluster.scheduler.advance(20);
  const counts = new Map<string, number>();
  let isWaiting = false;
  terminal.before = (host, method) => {
    const count = (counts.get(host + method) ?? 0) + 1;
    if (method !== 'describe') counts.set(host + method, count);
    isWaiting ||= count === WAITING_CALLS;
    if (isWaiting) fault(terminal, host);
  };
  // The last word of a command on a running job is the job's kind.
  return await terminal.kv(job === undefined ? line : line.replace(/\w+$/, job.job));
}

describe.each(ROWS)('kv $line', (row) => {
  it('waits for its node to restart, while no other responds for 100 s', async () => {
    const skip = skippingTime();
    const { exit = 0, stderr } = await run(row, (terminal, host) => {
      const { cluster } = terminal;
      if (skip(0) === 0) cluster.kill('n1', 'kept');
      if (skip(0) === 100_000) return;
      if (skip(20_000) === 100_000) {
        cluster.launch('n1');
        terminal.meanwhile = () => terminal.release(1_000);
      }
      throw silence(host);
    });
    expect(exit, stderr).toBe(0);
    expect(stderr.match(/retrying|Waiting for it/g)).toHaveLength(1);
    expect(stderr).toContain('responding again');
  });

  it('gives up after two minutes without a response', async () => {
    const skip = skippingTime();
    const { exit, stderr } = await run(row, (_, host) => {
      skip(25_000);
      throw silence(host);
    });
    expect(exit, stderr).toBe(row.lostExit ?? 69);
    expect(skip(0)).toBeGreaterThan(120_000);
  });

  it('detaches on Ctrl-C, and says how to go on', async () => {
    let calls = 0;
    const { exit, stdout, stderr } = await run(row, () => {
      if (++calls === 1) process.emit('SIGINT');
    });
    expect({ exit, stdout }).toEqual({ exit: 130, stdout: '' });
    expect(stderr).toMatch(/(^|\n)Detached; .+\.\n+try: kv job (watch \S+|list) -e n1:7400\n$/);
  });
});

it.each(ROWS.filter((row) => row.isOnEndpoint !== true))(
  'kv $line moves to another node if it loses its endpoint for good',
  async (row) => {
    const { exit = 0, stderr } = await run(row, (terminal, host) => {
      terminal.meanwhile = () => terminal.release(2_000);
      if (host === 'n1') throw silence(host);
    });
    expect(exit, stderr).toBe(0);
  },
);

it.each(['compact --node n2', 'job watch compact'])(
  'kv %s fails with 75 once the node of its job is back from a restart',
  async (line) => {
    const prepare = line.startsWith('job') ? KINDS.compact.start : slowDisk('n2');
    let hasRestarted = false;
    const { exit, stderr } = await run({ line, prepare }, (terminal) => {
      if (hasRestarted) return;
      hasRestarted = true;
      terminal.cluster.kill('n2', 'kept');
      terminal.cluster.launch('n2');
      terminal.meanwhile = () => terminal.release(1_000);
    });
    expect(stderr).toContain('n2 restarted during its job');
    expect(exit).toBe(75);
  },
);
