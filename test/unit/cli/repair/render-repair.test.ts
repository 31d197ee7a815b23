import { describe, expect, it } from 'vitest';
import type { KnownRepairs } from '../../../../src/cli/repair/known-repairs.js';
import {
  renderRepairJob,
  renderRepairJobs,
  renderRepairPlan,
} from '../../../../src/cli/repair/render-repair.js';
import type { RepairJobView, RepairPlanView } from '../../../../src/core/repair/repair-views.js';
import { jobLine, repairJob } from '../../../../src/wording/job-progress.js';
import { PLAIN_OPTIONS } from '../../../support/cli/plain-options.js';

const PLAN: RepairPlanView = {
  ranges: 640,
  slots: 1_048_576,
  partial: 316,
  blocked: 12,
  owners: [
    { node: 'n1', ranges: 320, alive: true },
    { node: 'n4', ranges: 316, alive: false },
  ],
  bytesPerSecond: 8 * 1024 * 1024,
};

const JOB: RepairJobView = {
  id: 'r-7c1e',
  node: 'n1',
  scope: 'every range',
  state: 'running',
  startedAtMs: 0,
  tookMs: 5_220_000,
  restarts: 0,
  resumedAtMs: undefined,
  ranges: 640,
  done: 402,
  repaired: 27,
  partial: 316,
  failed: 1,
  differing: 40,
  sent: 2114,
  sentBytes: 38 * 1024 * 1024,
  dropped: 1,
  step: 'sync',
  at: '0x6b210000 n1 n2 n4',
  idleMs: 100,
  bytesPerSecond: 8 * 1024 * 1024,
  slowedBy: '',
  problem: '',
  away: ['n4'],
};

function known(...jobs: readonly RepairJobView[]): KnownRepairs {
  const endpoint = { host: 'h', port: 1, node: 'n1' };
  return { found: jobs.map((job) => ({ endpoint, job })), missing: [] };
}

const lines = (text: string): readonly string[] => text.trimEnd().split('\n');

describe('a repair plan', () => {
  it('shows its scope and why some ranges cannot be fully repaired', () => {
    expect(lines(renderRepairPlan(PLAN, 'every range', PLAIN_OPTIONS))).toEqual([
      'Plan  every range: 640 ranges, 1048576 slots   at most 8.0 MiB/s',
      '      owners n1 320, n4 316',
      '  ! n4 is unavailable: 304 ranges compared between live owners only',
      '  ! n4 is unavailable: 12 ranges cannot be compared: too few live owners',
    ]);
  });

  it('names live owners that are excluded', () => {
    const plan = {
      ...PLAN,
      partial: 0,
      blocked: 0,
      idle: [{ node: 'n1', why: 'its disk is full' }],
    };
    expect(renderRepairPlan(plan, 'every range', PLAIN_OPTIONS)).toContain(
      '  ! n1 is excluded (its disk is full): ',
    );
  });

  it('reports an empty scope', () => {
    const none = { ...PLAN, ranges: 0, partial: 0, blocked: 0, owners: [] };
    expect(renderRepairPlan(none, 'node n4', PLAIN_OPTIONS)).toBe(
      'Plan  node n4: no ranges, nothing to repair\n',
    );
  });
});

describe('repair output', () => {
  it('shows the results so far and the current step', () => {
    expect(lines(renderRepairJob(JOB, PLAIN_OPTIONS))).toEqual([
      'r-7c1e  running  1h27m   402 of 640 ranges   driven by n1',
      '  every range: 374 in sync, 27 repaired, 1 failed; 316 partial (without n4)',
      '  moved 2114 records, 38 MiB; removed 1 dead record',
      '  now syncing records: 0x6b210000 n1 n2 n4',
    ]);
  });

  it('names the unavailable owners after a failure', () => {
    const failed = { ...JOB, state: 'failed' as const, partial: 0, failed: 128 };
    expect(lines(renderRepairJob(failed, PLAIN_OPTIONS))[1]).toBe(
      '  every range: 247 in sync, 27 repaired, 128 failed; 0 partial; n4 unavailable',
    );
  });

  it('shows that the repair resumed after a restart', () => {
    const resumed = { ...JOB, restarts: 2, resumedAtMs: Date.UTC(2026, 0, 1, 12, 3, 59) };
    expect(lines(renderRepairJob(resumed, PLAIN_OPTIONS)).slice(0, 1)).toEqual([
      'r-7c1e  resumed  1h27m   402 of 640 ranges   driven by n1',
    ]);
    const since = '  resumed after a restart of n1 at 2026-01-01 12:03 UTC (2 restarts)';
    expect(lines(renderRepairJob(resumed, PLAIN_OPTIONS)).at(-1)).toBe(since);
    expect(renderRepairJobs(known(resumed), PLAIN_OPTIONS)).toContain('\nr-7c1e  resumed  n1 ');
    const waits = { ...resumed, restarts: 1, step: 'members', at: '' };
    expect(lines(renderRepairJob(waits, PLAIN_OPTIONS)).slice(-2)).toEqual([
      '  now waiting for other nodes after a restart',
      since.replace(' (2 restarts)', ''),
    ]);
  });

  it('shows why the repair could not resume after a restart', () => {
    const problem = 'cannot resume after a restart: its scope matches no ranges';
    const ended = { ...JOB, state: 'interrupted' as const, restarts: 1, step: '', at: '', problem };
    expect(lines(renderRepairJob(ended, PLAIN_OPTIONS))[0]).toContain('r-7c1e  interrupted  ');
    expect(renderRepairJob(ended, PLAIN_OPTIONS)).toContain(`  ! ${problem}\n`);
  });

  it('shows which node throttles the repair and why', () => {
    const slow = {
      ...JOB,
      bytesPerSecond: 512 * 1024,
      slowedBy: 'n2 writes more slowly than usual',
    };
    const text = '  throttled to 512 KiB/s: n2 writes more slowly than usual';
    expect(lines(renderRepairJob(slow, PLAIN_OPTIONS))).toContain(text);
    expect(renderRepairJob(JOB, PLAIN_OPTIONS)).not.toContain('throttled');
  });

  it('shows why the repair is stalled', () => {
    const stuck = { ...JOB, idleMs: 61_000 };
    const why = 'no progress for 1m1s: stuck syncing records (0x6b210000 n1 n2 n4)';
    expect(renderRepairJob(stuck, PLAIN_OPTIONS)).toContain(`  ! ${why}\n`);
    expect(jobLine(repairJob(stuck))).toContain(`! ${why}`);
    expect(renderRepairJob({ ...stuck, step: 'members', at: '' }, PLAIN_OPTIONS)).toContain(
      '  ! no progress for 1m1s: stuck at members\n',
    );
    const failing = { ...JOB, problem: 'n2 is unreachable' };
    expect(renderRepairJob(failing, PLAIN_OPTIONS)).toContain('  ! n2 is unreachable\n');
  });

  it('contains no escape sequences from untrusted text', () => {
    const evil = {
      ...JOB,
      node: 'x\u001B[2J',
      scope: '\u001B',
      problem: '\u001B[2J',
      away: ['\u001B'],
    };
    const shown =
      renderRepairJob(evil, PLAIN_OPTIONS) + renderRepairJobs(known(evil), PLAIN_OPTIONS);
    expect(shown).not.toContain('\u001B');
  });
});

describe('a list of repairs', () => {
  it('has one row per repair, or a message if there are none', () => {
    const [head, row] = lines(renderRepairJobs(known(JOB), PLAIN_OPTIONS));
    expect(head).toMatch(/^REPAIR +STATE +ON +SCOPE +RANGES/);
    expect(row).toMatch(/^r-7c1e +running +n1 +every range +402\/640/);
    expect(renderRepairJobs(known(), PLAIN_OPTIONS)).toMatch(/^no repairs requested/);
  });

  it('keeps the scope column on a narrow terminal', () => {
    const scope = 'node n3, range 0x00000000..0x10000000, namespace r1';
    const rows = lines(renderRepairJobs(known({ ...JOB, scope }), { ...PLAIN_OPTIONS, width: 60 }));
    expect(rows[1]).toMatch(/ n1 +node n3, range/);
    expect(Math.max(...rows.map(({ length }) => length))).toBeLessThanOrEqual(60);
  });

  it('names unresponsive nodes when it is empty', () => {
    const error = { code: 'KV_UNREACHABLE', message: 'it is normal' };
    const missing = ['n1', 'n3'].map((node) => ({ node, error }));
    expect(renderRepairJobs({ found: [], missing }, PLAIN_OPTIONS)).toBe(
      'no repair found; n1 n3 did not respond\n',
    );
  });
});
