import { describe, expect, it, vi } from 'vitest';
import { renderWritten } from '../../../src/cli/keys/render-written.js';
import type { WriteResult } from '../../../src/client/client.js';
import Compact from '../../../src/commands/compact/index.js';
import HintsPause from '../../../src/commands/hints/pause.js';
import HintsPurge from '../../../src/commands/hints/purge.js';
import HintsReplay from '../../../src/commands/hints/replay.js';
import JobWatch from '../../../src/commands/job/watch.js';
import RepairStatus from '../../../src/commands/repair/status.js';
import RepairWatch from '../../../src/commands/repair/watch.js';
import StorageFlush from '../../../src/commands/storage/flush.js';
import { KvError, type ErrorCode } from '../../../src/core/errors.js';
import type { RepairResult } from '../../../src/core/repair/repair-views.js';
import type { HintsDone } from '../../../src/core/views/hint-views.js';
import type { StorageJobView } from '../../../src/core/views/storage-views.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { NO_JOB } from '../../../src/store/upkeep/storage-job.js';
import { PLAIN_OPTIONS } from '../../support/cli/plain-options.js';
import { DESCRIBE } from '../../support/views/every-field.js';
import { repairJob } from '../../support/views/example-repair.js';
import { exampleStatus, healthyStatus } from '../../support/views/example-views.js';
import { runCommand } from '../../support/cli/run-command.js';

const done: StorageJobView = { ...NO_JOB, node: 'n1', kind: 'compact', state: 'done' };
const failing = (code: ErrorCode) => async (): Promise<never> => {
  throw new KvError(code, 'not now');
};
const healthy = {
  status: async () => healthyStatus,
  describe: async () => ({ ...DESCRIBE, clusterId: healthyStatus.clusterId }),
};

describe('a command that nodes reject', () => {
  it.each([
    ['compact', Compact],
    ['storage flush', StorageFlush],
  ])('exits with 75: %s', async (_, command) => {
    const refusing = { ...healthy, storageJob: failing('KV_NOT_READY') };
    const refused = await runCommand(command, [], { nodes: refusing });
    expect(refused).toMatchObject({ exit: 75 });
    expect(refused.stderr).toContain('n1: not now');
    const willing = { ...healthy, storageJob: async () => done };
    expect(await runCommand(command, [], { nodes: willing })).toMatchObject({ exit: undefined });
  });

  it.each([
    ['KV_OVERLOADED', 75],
    ['KV_ANSWER_LOST', 76],
  ] as const)('maps %s from a hint purge to exit code %i', async (code, exit) => {
    const nodes = { ...healthy, status: async () => exampleStatus, hints: failing(code) };
    const run = await runCommand(HintsPurge, ['n4', '--confirm', 'n4'], { nodes });
    expect(run).toMatchObject({ exit, stdout: '0 hints purged\n' });
  });
});

describe('a command that has done only a part of its work', () => {
  it.each([
    [{ partial: 0 }, undefined],
    [{ partial: 3 }, 75],
    [{ state: 'cancelled' }, 1],
  ] as const)('ends a repair with %j with exit code %s', async (facts, exit) => {
    const jobs = [{ ...repairJob('r-1', 'done'), ...facts }];
    const repair = async (): Promise<RepairResult> => ({ node: 'n1', plan: undefined, jobs });
    const nodes = { ...healthy, repair };
    expect(await runCommand(RepairWatch, ['r-1'], { nodes })).toMatchObject({ exit });
    expect(await runCommand(JobWatch, ['r-1'], { nodes })).toMatchObject({ exit });
  });

  it('exits with 75 if the compaction of its last node is cancelled', async () => {
    const nodes = { ...healthy, storageJob: async () => ({ ...done, state: 'stopped' as const }) };
    expect(await runCommand(Compact, ['--node', 'n1'], { nodes })).toMatchObject({ exit: 75 });
  });

  it('exits with 75 if a holder of hints is down, or their replay is held', async () => {
    const hints = async (): Promise<HintsDone> => ({ node: 'n1', hints: 0 });
    const nodes = { ...healthy, status: async () => exampleStatus, hints };
    expect(await runCommand(HintsPause, ['n4'], { nodes })).toMatchObject({ exit: undefined });
    expect(await runCommand(HintsPause, ['n1'], { nodes })).toMatchObject({ exit: 75 });
    expect(await runCommand(HintsReplay, ['n4'], { nodes })).toMatchObject({ exit: 75 });
  });
});

describe('a storage command', () => {
  it('reports no ongoing work if interrupted before it reaches a node', async () => {
    const status = (): Promise<never> => {
      process.emit('SIGINT');
      return new Promise(() => undefined);
    };
    expect(await runCommand(Compact, [], { nodes: { status } })).toEqual({
      ...{ stdout: '', stderr: '', exit: 130 },
    });
  });

  it.each([
    [[], 'compact-n1 starting'],
    [['-q'], ''],
  ])('shows progress unless it is quiet: %j', async (flags, message) => {
    let nowMs = 0;
    vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += 1_000));
    const jobs: StorageJobView[] = [{ ...done, state: 'running' }];
    const storageJob = async (): Promise<StorageJobView> => jobs.shift() ?? done;
    const nodes = { ...healthy, storageJob };
    const { stderr } = await runCommand(Compact, flags, { nodes, onTerminal: true });
    vi.restoreAllMocks();
    if (message === '') expect(stderr).toBe('');
    else expect(stderr).toContain(message);
  });
});

it('kv hints pause explains its effect when there are no hints yet', async () => {
  const hints = async (): Promise<HintsDone> => ({ node: 'n1', hints: 0 });
  const run = await runCommand(HintsPause, ['n1'], { nodes: { ...healthy, hints } });
  expect(run.stdout).toBe(
    'no hints are stored yet; replay of new hints is paused until you resume it\n',
  );
});

it('kv repair status names unreachable nodes, which may have a newer repair', async () => {
  const repair = async (): Promise<RepairResult> => ({
    node: 'n1',
    plan: undefined,
    jobs: [repairJob('r-1', 'done')],
  });
  const nodes = { ...healthy, status: async () => exampleStatus, repair };
  const run = await runCommand(RepairStatus, [], { nodes });
  expect(run.stderr).toContain('n4');
  const named = await runCommand(RepairStatus, ['r-1'], { nodes });
  expect(named.stderr).toBe('');
});

it('a write stored only as a hint lists no replicas', () => {
  const version = { ms: 1, logical: 0, writerHi: 0, writerLo: 1 };
  const reported = { coordinator: 'n1', warnings: [], trace: undefined };
  const result: WriteResult = { kind: 'written', acks: [], tookMs: 3, version, ...reported };
  const key = utf8Encode('k');
  const text = renderWritten('written', [{ key, result }], PLAIN_OPTIONS);
  expect(text).toMatch(/^k written only as a hint in 3/);
});

describe('the prompt before purging hints', () => {
  const purge = async (...flags: readonly string[]): Promise<string> => {
    const nodes = { status: async () => exampleStatus };
    return (await runCommand(HintsPurge, ['n4', ...flags], { nodes })).stderr;
  };

  it('counts only the selected hints', async () => {
    expect(await purge()).toContain('398000 hints (911 MiB) for n4 will be deleted');
    expect(await purge('--holder', 'n1')).toContain(
      '212000 hints (485 MiB) on n1 for n4 will be deleted',
    );
    expect(await purge('--holder', '00000000000000n2')).toContain('186000 hints');
    expect(await purge('--holder', 'n3')).toContain('0 hints on n3 for n4 will be deleted');
    expect(await purge()).toContain('will be permanently lost');
  });

  it('is skipped if the holder does not exist', async () => {
    expect(await purge('--holder', 'n9')).toMatch(/^Error: node n9 does not exist/);
  });
});
