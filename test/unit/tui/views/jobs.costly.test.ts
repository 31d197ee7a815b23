import { describe, expect, it } from 'vitest';
import type { JobView } from '../../../../src/core/views/job-views.js';
import { makeTheme } from '../../../../src/tui/terminal/theme.js';
import { cleanupJob } from '../../../../src/wording/cleanup-job.js';
import {
  fakeEvent,
  fakeTick,
  SIX_NODES,
  type FakeCluster,
} from '../../../support/tui/fake-cluster.js';
import { fakeRepair, fakeTopology, JOINS, LEAVES } from '../../../support/tui/fake-plan.js';
import { A_PLAN, atJobs, seasoned, STAGED, type Bench } from '../states.js';
import { frame, plain } from '../themes.js';

const theme = makeTheme({ color: false, ascii: true });
const lines = ({ state }: Bench): readonly string[] =>
  frame(state, theme).map((line) => plain(line));
const text = (bench: Bench): string => lines(bench).join('\n');
const lineOf = (bench: Bench, start: RegExp): string =>
  lines(bench).find((line) => start.test(line)) ?? '';
const last = (bench: Bench): string => lines(bench).at(-1) ?? '';
const rule = (bench: Bench): string => lines(bench).at(-2) ?? '';

/** The next tick, with another plan. */
const withPlan = (plan: FakeCluster['plan'], second = 33): ReturnType<typeof fakeTick> =>
  fakeTick({ ...SIX_NODES, second, events: [], ...(plan === undefined ? {} : { plan }) });

describe('the jobs view', () => {
  it('lists a running job of a node that it has not polled yet', () => {
    const bench = atJobs([120, 24]);
    const tick = withPlan(undefined);
    const job = {
      ...({ job: 'compact-n1', kind: 'compact', state: 'running', unit: 'part' } as const),
      ...{ step: '', share: 0.5, done: 3, total: 6, about: 'all', node: 'n1', problem: '' },
    };
    const first = tick.status.nodes[0]!;
    const report = first.report && { ...first.report, jobs: { rows: [job], workers: [] } };
    const nodes = tick.status.nodes.with(0, { ...first, report });
    bench.tick({ ...tick, status: { ...tick.status, nodes } });
    expect(lineOf(bench, /compact-n1 +running/)).toContain('50%');
  });

  it('lists a cleanup with its time left, and does not cancel it', () => {
    const bench = atJobs([120, 24]);
    const tick = withPlan(undefined);
    const figures = { stepShare: 0.5, leftMs: 60_000, freedBytes: 2 ** 30, leftBytes: 2 ** 30 };
    const rest = { namespaces: ['app'], stayingBytes: 0, pinnedBytes: 0, lacksRoom: false };
    const job = cleanupJob('drop', 'n1', { step: 'collecting', ...rest, ...figures });
    const first = tick.status.nodes[0]!;
    const report = first.report && {
      ...first.report,
      cleanups: { rows: [job], ended: [], garbageBytes: 0 },
    };
    const nodes = tick.status.nodes.with(0, { ...first, report });
    bench.tick({ ...tick, status: { ...tick.status, nodes } });
    expect(lineOf(bench, /drop-n1 +running/)).toMatch(/75%.* 17 MiB\/s +1m n1 +1\.0 GiB to free/);
    bench.press('/', ...'drop'.split(''), 'enter', 'C');
    expect(text(bench)).toContain('drop-n1 cannot be cancelled');
    bench.press('esc', '1');
    expect(text(bench)).toContain('cleanup: 1.0 GiB to free on n1 (collecting)');
  });

  it('lists a rolling restart, and says where to stop it', () => {
    const bench = atJobs([120, 24]);
    const tick = withPlan(undefined);
    const restart = {
      ...({ job: 'restart-5e1c', kind: 'restart', state: 'running', unit: 'node' } as const),
      ...{ step: 'at n3', share: 0.5, done: 3, total: 6, about: 'by node', node: '', problem: '' },
    };
    bench.tick({ ...tick, status: { ...tick.status, jobs: { rows: [restart] } } });
    expect(lineOf(bench, /restart-5e1c +running/)).toMatch(/at n3 +50%/);
    bench.press('g', 'z');
    expect(text(bench)).toContain('press Ctrl-C in the command that runs restart-5e1c');
  });

  it('lists the backups and storage jobs of nodes, running ones first, and cancels them', () => {
    const bench = seasoned([80, 24], 'jobs', { nodes: 3, second: 0 });
    const job = { state: 'running', unit: 'byte', step: '', problem: '', about: 'all' } as const;
    const half = { ...job, share: 0.5, done: 1024, total: 2048 };
    const report = (node: string, ...others: Omit<JobView, 'node'>[]): void => {
      const jobs = { repairs: [], others: others.map((one) => ({ ...one, node })) };
      bench.do({ type: 'jobs', results: [{ node, jobs, problem: '' }] });
    };
    const backup = { ...half, job: '20260302-020000-9f3a', kind: 'backup' } as const;
    report('n1', { ...half, job: 'flush-n1', kind: 'flush', state: 'done' });
    report('n2', { ...half, job: 'compact-n2', kind: 'compact' });
    report('n3', { ...backup, movedBytes: 0 });
    bench.wait(1);
    report('n3', { ...backup, movedBytes: 1024 });
    expect(lines(bench)[3]).toBe(' 2 jobs running   1.0 KiB/s moved');
    expect(text(bench)).toMatch(/> +20260302-020000-9f3a running.*\n +compact-n2 .*\n +flush-n1 /);
    expect(bench.press('C', 'y', 'j', 'C', 'y', 'j', 'C', 'y')).toMatchObject([
      { act: { job: backup.job, kind: 'backup', node: 'n3' } },
      { act: { job: 'compact-n2', kind: 'compact', node: 'n2' } },
    ]);
  });

  it('opens by number, command or tab', () => {
    const bench = atJobs([80, 24], A_PLAN, 'overview');
    bench.press('6');
    expect(bench.state.view).toBe('jobs');
    bench.press('1', ':', ...Array.from('jobs'), 'enter');
    expect(bench.state.view).toBe('jobs');
    bench.press('5', 'tab');
    expect(bench.state.view).toBe('jobs');
  });

  it("shows a plan's state, step, progress, bytes, rate, driver and changes", () => {
    const bench = atJobs([120, 24]);
    const progress = { share: 0.64, movedBytes: 161 * 1024 ** 3, totalBytes: 0, leftMs: 56_000 };
    bench.tick(withPlan({ progress: { ...progress, bytesPerSecond: 13 * 1024 ** 2 } }));
    expect(lineOf(bench, /p-12 /)).toMatch(
      /^> {2}p-12 +running write-both +64% #+\.+ +161 GiB +1\d MiB\/s +56s n1 +n6 joins$/,
    );
    expect(lineOf(bench, /GiB moved/)).toMatch(
      /^ 64% {3}161 GiB moved {3}1\d MiB\/s {3}about 5\ds left$/,
    );
    expect(lineOf(bench, /driven by/)).toBe(
      ' reads and writes go to old and new owners   driven by n1',
    );
  });

  it("shows a repair's step, results and duration", () => {
    const bench = atJobs([80, 24]);
    bench.press('j');
    expect(lineOf(bench, /r-7c1e +running/)).toMatch(
      /^> {2}r-7c1e running hash +62% #+\.+ +3\.0 MiB\/s 51m30s n2 +every range$/,
    );
    const shown = text(bench);
    expect(shown).toContain(' now comparing hashes: 0x6b210000 n1 n2 n3');
    expect(shown).toContain('375 in sync, 27 repaired, 0 failed; 316 partial (without n4)');
    expect(shown).toContain(' moved 2114 records, 38 MiB; removed 3 dead records   3.0 MiB/s now');
    expect(shown).toMatch(/ driven by n2 {3}started [\d:]{8}, ran for 1h27m/);
    expect(shown).toContain(' try: kv job watch r-7c1e');
  });

  it('lists running jobs first and does not cancel a finished job', () => {
    const bench = atJobs([80, 24]);
    const ids = lines(bench).flatMap((line) => /^[> ][x! ] ([pr]-\w+) /.exec(line)?.[1] ?? []);
    expect(ids).toEqual(['p-12', 'r-7c1e', 'r-0b52']);
    bench.press('G', 'C');
    expect(last(bench)).toBe(' r-0b52 has ended (done)');
    expect(bench.press('y')).toEqual([]);
  });

  it('shows what blocks a plan, with a warning only if a cause is given', () => {
    const bench = atJobs([80, 24]);
    expect(text(bench)).toContain('\n not blocked\n');
    bench.tick(withPlan({ waitsFor: 'n6' }));
    expect(text(bench)).toContain('\n waiting for n6\n');
    expect(lineOf(bench, /p-12 /)).toMatch(/^> {2}p-12/);
    bench.tick(withPlan({ waitsFor: 'n6: too few owners respond' }));
    expect(text(bench)).toContain('\n ! waiting for n6: too few owners respond\n');
    expect(lineOf(bench, /p-12 /)).toMatch(/^>! p-12/);
    bench.tick(withPlan({ nodeWaitsFor: 'the disk of n6 is full' }));
    expect(text(bench)).toContain('\n ! waiting for n6: the disk of n6 is full\n');
    bench.tick(withPlan({ driver: '' }));
    expect(text(bench)).toContain('no driver: no voter is up');
  });

  it('wraps a long obstacle of a plan or a repair, on at most three rows', () => {
    const long = `n6: ${'too few owners respond, '.repeat(4)}so start n4`;
    const bench = atJobs([80, 24]).tick(withPlan({ waitsFor: long }));
    expect(text(bench)).toContain('so start n4\n');
    bench.tick(withPlan({ waitsFor: long.repeat(50) }));
    expect(lines(bench).filter((line) => line.includes('owners respond'))).toHaveLength(3);
    expect(text(bench)).toMatch(/NODE +STATE/);

    const jobs = { repairs: [fakeRepair({ problem: long })], others: [] };
    bench.do({ type: 'jobs', results: [{ node: 'n2', jobs, problem: '' }] }).press('j');
    expect(text(bench)).toContain('so start n4\n');
  });

  it('shows why a repair is stalled or throttled', () => {
    const bench = atJobs([80, 24]);
    const job = fakeRepair({ problem: 'n4 refused', slowedBy: 'n3 is busy', restarts: 1 });
    bench.do({
      type: 'jobs',
      results: [{ node: 'n2', jobs: { repairs: [job], others: [] }, problem: '' }],
    });
    bench.press('j');
    expect(lineOf(bench, /r-7c1e +resumed/)).toMatch(/^>! /);
    expect(text(bench)).toContain('\n ! n4 refused\n');
    expect(text(bench)).toContain('\n ! throttled: n3 is busy\n');
    expect(text(bench)).toContain('\n resumed after a restart of n2\n');
  });

  it('keeps the last report of an unresponsive node and names the node', () => {
    const bench = atJobs([80, 24], SIX_NODES);
    bench.do({
      type: 'jobs',
      results: [{ node: 'n2', jobs: undefined, problem: 'no reply' }],
    });
    expect(text(bench)).toContain('r-7c1e');
    expect(lineOf(bench, /no job status/)).toContain('no job status from n2 n4');
  });

  it("shows each affected node's current share, planned share and progress", () => {
    const bench = atJobs([80, 24]);
    expect(lineOf(bench, /^ \+ n6 /)).toMatch(
      /joining +0\.0% +49\.8% +49\.8% +259 GiB +161 GiB +1\d MiB\/s$/,
    );
    expect(lineOf(bench, /^ {3}n3 +up +99/)).toMatch(/99\.8% +50\.0% +- +-/);
    expect(lineOf(bench, /^ {3}n1 +up /)).toBe('');
  });

  it('shows staged changes with their data movement and failed checks', () => {
    const bench = atJobs([80, 24], STAGED);
    expect(text(bench)).toContain(' 2 changes are staged');
    expect(text(bench)).toContain('-- staged: n6 joins, n5 leaves ---');
    expect(text(bench)).toContain('\n 640 of 768 ranges move, about 259 GiB\n ! n4 is not up\n');
    expect(lineOf(bench, /^ - n5 /)).toMatch(/50\.0% +0\.0%/);
    expect(lineOf(bench, /try:/)).toBe(' try: kv cluster plan');
    bench.press('C');
    expect(last(bench)).toMatch(/^ not started: /);
    expect(bench.press('y', 'z', 'y')).toEqual([]);
  });

  it('suggests a command and lists earlier plans when idle', () => {
    const bench = seasoned([80, 24], 'jobs', { nodes: 3, second: 0 });
    expect(text(bench)).toContain(' no jobs running\n\n no plans, repairs, backups');
    expect(lineOf(bench, /try:/)).toBe(' try: kv repair --dry-run');
    expect(text(bench)).not.toContain('history');
    const step = {
      kind: 'metadata',
      reason: 'plan',
      message: 'epoch 9: plan 7: the ring has changed',
    } as const;
    bench.do({
      type: 'events',
      events: [
        fakeEvent(1, 9, step),
        fakeEvent(1, 8, { ...step, node: 'n2' }),
        fakeEvent(2, 7, { kind: 'metadata', message: 'epoch 10: n3 is a voter' }),
      ],
    });
    expect(text(bench).match(/n\d +metadata .*/g)).toEqual([
      'n1   metadata  epoch 9: plan 7: the ring has changed',
    ]);
  });

  it("shows the last plan's outcome above finished repairs", () => {
    const bench = seasoned([80, 24], 'jobs', { nodes: 3, second: 0 });
    const job = fakeRepair({ state: 'done', step: '' });
    bench.do({
      type: 'jobs',
      results: [{ node: 'n2', jobs: { repairs: [job], others: [] }, problem: '' }],
    });
    expect(lines(bench)[3]).toBe(' no jobs running');
    const message = 'epoch 9: plan 7: the ring has changed';
    bench.do({
      type: 'events',
      events: [fakeEvent(1, 9, { kind: 'metadata', reason: 'plan', message })],
    });
    expect(lines(bench)[3]).toBe(' no jobs running   plan 7: the ring has changed');
  });

  it('filters by the displayed text', () => {
    const bench = atJobs([80, 24]);
    bench.press('/', ...Array.from('every'), 'enter');
    expect(text(bench)).toContain('> ');
    expect(lineOf(bench, /^>/)).toContain('r-7c1e');
    expect(text(bench)).not.toMatch(/^.{3}p-12/m);
    bench.press('esc', '/', ...Array.from('nobody'), 'enter');
    expect(text(bench)).toContain('no job matches the filter');
  });

  it('opens the node that drives a job', () => {
    const bench = atJobs([80, 24]);
    bench.press('j', 'enter');
    expect(bench.state).toMatchObject({ view: 'node', node: 'n2' });
    bench.press('esc');
    expect(bench.state.view).toBe('jobs');
    const staged = atJobs([80, 24], STAGED);
    staged.press('enter');
    expect(staged.state.view).toBe('jobs');
  });

  it('keeps its lines in place as a plan runs, waits and pauses', () => {
    const bench = atJobs([80, 24]);
    const places = (): readonly number[] =>
      [/^ rate/, /NODE +STATE/, /try:/].map((what) =>
        lines(bench).findIndex((line) => what.test(line)),
      );
    const before = places();
    expect(before).not.toContain(-1);
    for (const plan of [{ waitsFor: 'n6: no room' }, { paused: true }, {}]) {
      bench.tick(withPlan(plan));
      expect(places()).toEqual(before);
    }
  });

  it('keeps its columns in place when the only job is paused', () => {
    const bench = seasoned([80, 24], 'jobs', A_PLAN);
    const at = (): number => lineOf(bench, /JOB +STATE/).indexOf('STEP');
    const before = at();
    bench.tick(withPlan({ paused: true }));
    expect(at()).toBe(before);
  });

  it('does not change while frozen', () => {
    const bench = atJobs([80, 24]);
    bench.press('p');
    const body = (): string => lines(bench).slice(1).join('\n');
    const before = body();
    bench.do({
      type: 'jobs',
      results: [{ node: 'n2', jobs: { repairs: [], others: [] }, problem: '' }],
    });
    bench.tick(withPlan(undefined)).wait(1);
    expect(body()).toBe(before);
    bench.press('p');
    expect(body()).not.toContain('p-12');
  });
});

describe('a job action', () => {
  it('prompts with the equivalent command and its effect', () => {
    const bench = atJobs([80, 24]);
    expect(bench.press('z')).toEqual([]);
    expect(last(bench)).toBe(' kv job pause p-12  y confirm  esc back');
    expect(rule(bench)).toContain('no data moves until you resume; reads and writes continue');
    expect(bench.press('j', 'enter')).toEqual([]);
    expect(bench.press('y')).toMatchObject([
      { type: 'act', act: { of: 'plan', action: 'pause', plan: 12 } },
    ]);
    expect(bench.press('C', 'esc', 'y', 'P', 'n', 'y')).toEqual([]);
    bench.tick(withPlan({ paused: true }));
    expect(text(bench)).toContain(' paused by an operator');
    expect(bench.press('P', 'y')).toMatchObject([{ act: { action: 'resume', plan: 12 } }]);
    bench.tick(withPlan({ paused: true, pausedFor: 'n6' }));
    expect(text(bench)).toContain(' paused: joining node n6 is down; start it or cancel the plan');
  });

  it('cancels a plan and names the nodes to restart, unless all data has moved', () => {
    const bench = atJobs([80, 24]);
    bench.press('C');
    expect(last(bench)).toBe(' kv job cancel p-12  y confirm  esc back');
    expect(rule(bench)).toContain('restart n6 with an empty directory');
    expect(bench.press('y')).toMatchObject([{ act: { of: 'plan', action: 'cancel', plan: 12 } }]);
    bench.tick(withPlan({ step: 'read-new' }));
    expect(bench.press('C', 'y')).toEqual([]);
    expect(last(bench)).toBe(' all data has moved: p-12 finishes in seconds');
    bench.tick(withPlan({ changes: [LEAVES] }));
    bench.press('C');
    expect(rule(bench)).toMatch(/^-- the ring is unchanged -+$/);
  });

  it('cancels a repair on its driving node but cannot pause it', () => {
    const bench = atJobs([80, 24]);
    expect(bench.press('j', 'z', 'y')).toEqual([]);
    expect(last(bench)).toBe(' r-7c1e cannot be paused: C cancels');
    bench.press('C');
    expect(last(bench)).toBe(' kv job cancel r-7c1e  y confirm  esc back');
    expect(bench.press('y')).toMatchObject([
      { act: { of: 'job', kind: 'repair', job: 'r-7c1e', node: 'n2' } },
    ]);
  });

  it('does nothing without jobs', () => {
    const bench = seasoned([80, 24], 'jobs', { nodes: 3, second: 0 });
    expect(bench.press('z', 'y', 'C', 'y', 'enter')).toEqual([]);
  });
});

describe('a ring change', () => {
  it('is summarised in the header, the overview and the ring view', () => {
    const bench = atJobs([80, 24], A_PLAN, 'overview');
    expect(lines(bench)[0]).toMatch(
      /^ orders-prod @n1 {2}DEGRADED {2}plan 64% +r 13\.0k {2}w 4\.5k /,
    );
    const line = ' plan p-12: n6 joins   write-both   64% done';
    expect(lines(bench)).toContain(line);
    bench.press('2');
    expect(lines(bench)).toContain(line);
    bench.tick(withPlan({ waitsFor: 'n6: no room' }));
    expect(lines(bench)).toContain(`${line}   waiting for n6: no room`);
    bench.tick(withPlan({ paused: true, rangesDone: 410 }));
    expect(lines(bench)[0]).toContain('plan paused');
    expect(lines(bench)).toContain(`${line}   paused`);
    bench.tick(fakeTick({ ...STAGED, second: 34 }));
    expect(lines(bench)[0]).toContain('2 staged');
    expect(lines(bench)).toContain(' n6 is staged to join, n5 is staged to leave');
    bench.tick(withPlan(undefined));
    expect(text(bench)).not.toMatch(/plan|staged/);
    expect(lines(bench)[0]).toMatch(/r 1\d\.\dk\/s 3\.\dms/);
  });

  it('shows joining and leaving nodes with their current and planned shares', () => {
    const bench = atJobs([80, 24], { ...SIX_NODES, plan: { changes: [JOINS, LEAVES] } }, 'ring');
    expect(lineOf(bench, /NODE +STATE/)).toMatch(/PRIMARY +HOLDS +AFTER$/);
    expect(lineOf(bench, /^ \+ F n6 /)).toMatch(/joining, gets 49\.8% +0\.0% +0\.0% +49\.8%$/);
    expect(lineOf(bench, /^ - E n5 /)).toMatch(/ up .* 50\.4% +50\.0%$/);
    expect(lineOf(bench, /^ x D n4 /)).not.toBe('');
    bench.press('s', 's', 's', 's', 's', 's', 's');
    expect(bench.state.places.ring.sort).toBe('after');
  });

  it('marks a removed or replaced dead node as leaving', () => {
    const removed = { ...JOINS, kind: 'remove', node: 'n4', text: 'n4 is removed' } as const;
    const bench = atJobs([80, 24], { ...SIX_NODES, staged: [removed] }, 'ring');
    expect(lineOf(bench, /^ - D n4 +down/)).not.toBe('');
    const replaced = { ...JOINS, kind: 'replace', replaces: 'n4', text: 'n6 replaces n4' } as const;
    bench.tick(fakeTick({ ...SIX_NODES, second: 33, staged: [replaced] }));
    expect(lineOf(bench, /^ - D n4 +down/)).not.toBe('');
    expect(lineOf(bench, /^ \+ F n6 /)).not.toBe('');
  });

  it('adds the AFTER column immediately and fills it when the preview arrives', () => {
    const bench = seasoned([80, 24], 'ring', A_PLAN);
    expect(lineOf(bench, /NODE +STATE/)).toMatch(/AFTER$/);
    expect(lineOf(bench, /n1 +up/)).toMatch(/ 50\.9% +-$/);
    // The preview of another plan is ignored.
    bench.do({ type: 'topology', topology: fakeTopology({ id: 3 }) });
    expect(lineOf(bench, /n1 +up/)).toMatch(/ 50\.9% +-$/);
    bench.do({ type: 'topology', topology: fakeTopology({}) });
    expect(lineOf(bench, /n1 +up/)).toMatch(/ 50\.9% +50\.0%$/);
    bench.tick(withPlan(undefined));
    expect(text(bench)).not.toContain('AFTER');
  });
});
