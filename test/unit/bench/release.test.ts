import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { PAGES, PASSAGES, rewrite } from '../../../bench/release/pages.js';
import { NAMES } from '../../../bench/release/plan.js';
import {
  outcomeOf,
  readResults,
  record,
  RESULTS_PATH,
  type Report,
  type Results,
  type Run,
} from '../../../bench/release/results.js';
import { textOf } from '../../support/docs/pages.js';

function runOf(reports: readonly Report[], other: Partial<Run> = {}): Run {
  const conditions = { release: '1.0.0', commit: 'abc', nodeJs: '24.0.0', hardware: 'two cores' };
  return {
    command: 'any',
    versions: [],
    seconds: 1,
    isFinished: true,
    reports,
    ...conditions,
    ...other,
  };
}

function caseOf(name: string, p99Ms: number, noResult?: string): Report {
  const rows = ['counted', 'all', 'floor'].flatMap((rounds) => [
    { rounds, operation: 'write', p99Ms: 1, failed: 0 },
    { rounds, operation: 'read', p99Ms },
  ]);
  return { case: name, noResult, rows };
}

function coreOf(writes: number, reads: number, other: Partial<Report> = {}): Run {
  const steady = { case: 'steady', medianWriteP99Ms: 9, medianReadP99Ms: 5 };
  const rows = [{ rounds: 'all', failed: 0 }];
  return runOf([{ rows: [{ writes, reads }] }, { ...steady, rows, ...other }]);
}

const measured = JSON.parse(textOf(RESULTS_PATH)) as Results;
const marked = (name: string): string => `<!-- figures: ${name} -->old<!-- end -->`;
const written = (name: string, results: Results) => rewrite('page.md', marked(name), results);

describe('the figures of a release', () => {
  it.each(PAGES)('are in %s as `npm run bench -- release --write` writes them', (page) => {
    expect(rewrite(page, textOf(page), measured)).toEqual({ after: textOf(page), problems: [] });
  });

  it('each have a place in a page once they are measured', () => {
    const all = PAGES.map(textOf).join();
    const names = Object.keys(PASSAGES).filter(
      (name) => written(name, measured).after !== marked(name),
    );
    expect(names.filter((name) => !all.includes(`<!-- figures: ${name} -->`))).toEqual([]);
  });

  it('leave a passage alone until they are measured', () => {
    for (const results of [{}, { core: runOf([], { isFinished: false }) }])
      expect(written('nodes', results)).toEqual({ after: marked('nodes'), problems: [] });
  });

  it('leave it alone, and say why, if a report lacks a field', () => {
    const { after, problems } = written('nodes', { core: runOf([{ rows: [{ store: 'kv' }] }]) });
    expect([after, problems.length]).toEqual([marked('nodes'), 1]);
  });

  it('give the machines and the load of common sizes', () => {
    const core = coreOf(300, 1_000);
    const table = written('sizes', { core }).after.replaceAll(' ', '');
    expect(table).toContain('|1TB|3|2TB|4GB|300|1,500|');
    expect(table).toContain('|10TB|12|4TB|7GB|1,200|6,000|');
  });

  it('size the cluster by the rate that one node held', () => {
    const nodesFor = (writes: number, reads: number): string =>
      written('nodes', { core: coreOf(writes, reads) }).after;
    expect(nodesFor(217, 723).replaceAll(' ', '')).toContain('|462|3|6|1,386|6|24,000|');
    expect(nodesFor(30, 100)).toContain('needs faster cores');
  });

  it.each([
    { medianWriteP99Ms: 10 },
    { noResult: 'noise' },
    { rows: [{ rounds: 'all', failed: 1 }] },
  ])('size no cluster by a rate that the node did not hold: %j', (flaw) => {
    expect(written('nodes', { core: coreOf(217, 723, flaw) }).after).toContain('not known');
  });

  const goalOf = (goal: string, results: Results): readonly string[] | undefined =>
    written('goals', { ...measured, ...results })
      .after.split('\n')
      .map((line) => line.split('|').map((cell) => cell.trim()))
      .find((cells) => cells[1]?.includes(goal))
      ?.slice(2, 4);

  /** Results in which every case of the latency goal has a p99 of 5 ms, except those given. */
  function latencies(cases: Readonly<Record<string, Report>>): Results {
    const run = (...names: readonly string[]): Run =>
      runOf(
        names.map((name) => cases[name] ?? caseOf(name, 5)),
        { command: `mission --case ${names.join()}` },
      );
    const total = { verdict: 'passed', lastHalfWriteP99Ms: 5, lastHalfReadP99Ms: 5 };
    return {
      steady: run('steady'),
      variants: run('disk', 'tls'),
      work: {
        ...run('scan'),
        reports: [cases.again ?? caseOf('steady', 5), ...run('scan').reports],
      },
      plans: run('join'),
      soak: runOf([cases.soak ?? { rows: [total] }]),
    };
  }

  const slowSoak = { rows: [{ verdict: 'passed', lastHalfWriteP99Ms: 80, lastHalfReadP99Ms: 5 }] };
  const medians = { medianWriteP99Ms: 7, medianReadP99Ms: 4 };

  it.each([
    [{ scan: caseOf('scan', 9.97) }, 'Up to 9.97 ms during', 'yes'],
    [{ scan: caseOf('scan', 10) }, 'Up to 10 ms during', '**no**'],
    [{ join: caseOf('join', 2, 'no work') }, 'Up to 5.0 ms during', 'not shown'],
    [{ scan: caseOf('scan', 37), join: caseOf('join', 2, 'no work') }, 'Up to 37 ms', '**no**'],
    [{ soak: slowSoak }, 'Up to 80 ms during', '**no**'],
    [{ steady: { ...caseOf('steady', 14), ...medians } }, '7.0 ms from memory', 'yes'],
    [{ again: caseOf('steady', 12) }, '12 ms from memory', '**no**'],
    [{ again: caseOf('steady', 12, 'noise') }, '5.0 ms from memory', 'yes'],
    [{ tls: caseOf('tls', 19) }, '19 ms with TLS', '**no**'],
    [{ disk: caseOf('disk', 4, 'noise') }, 'No result from disk', 'not shown'],
    [
      { disk: caseOf('disk', 17) },
      '17 ms from disk, where a bare Node.js server took 17',
      '**no**',
    ],
  ])('call the latency goal met only if every case counted and met it: %#', (cases, text, met) => {
    expect(goalOf('under 10 ms', latencies(cases))).toEqual([expect.stringContaining(text), met]);
  });

  it('give the rate with a p99 below 10 ms beside the highest, or say that there is none', () => {
    const rows = [
      { size: '1KB', load: 'quick', perSecond: 3_120, p99Ms: 8.4, failed: 0 },
      { size: '1KB', load: 'highest', perSecond: 20_400, p99Ms: 41, failed: 0 },
      { size: '10KB', load: 'quick', perSecond: 10, p99Ms: 12, failed: 0 },
      { size: '10KB', load: 'highest', perSecond: 5_000, p99Ms: 99, failed: 0 },
    ];
    const table = written('rates', { rates: runOf([{ rows }]) }).after.replaceAll(' ', '');
    expect(table).toContain('|1KB|3,100|8.4ms|20,000|41ms|\n|10KB|none||5,000|99ms|');
  });

  it('say so if no rate that was tried missed 10 ms', () => {
    const point = (size: string, perSecond: number, p99Ms: number) => ({
      size,
      perSecond,
      p99Ms,
      failed: 0,
    });
    const curves = [point('1KB', 500, 4), point('1KB', 750, 12), point('10KB', 500, 6)];
    const rows = [point('1KB', 500, 4), point('10KB', 500, 6)].flatMap((one) => [
      { ...one, load: 'quick' },
      { ...one, load: 'highest', perSecond: 9_000 },
    ]);
    const { after } = written('rates', { rates: runOf([{ rows: curves }, { rows }]) });
    expect(after.replaceAll(' ', '')).toContain('|1KB|500|4.0ms|9,000|4.0ms|\n|10KB|atleast500|');
  });

  it('put the load alone beside the work of the same run, with the speed of the machine', () => {
    const reports = [{ ...caseOf('steady', 12), floorUs: 954 }, caseOf('scan', 68)];
    const work = runOf(reports, { command: 'mission --case scan' });
    const table = written('work', { ...measured, work }).after.replaceAll(' ', '');
    expect(table).toContain('|`steady`|1.0|12||954||\n|`scan`|1.0|68|');
  });

  it('give no figure for a case in which the machine was too slow', () => {
    const work = runOf([caseOf('scan', 37, 'noise')], { command: 'mission --case scan' });
    const { after } = written('work', { ...measured, work });
    expect(after).toContain('There is no result for `scan`');
    expect(after).not.toContain('37');
  });

  it('claim one build only if every figure has it', () => {
    const all = Object.fromEntries(NAMES.map((name) => [name, runOf([])]));
    expect(written('conditions', all).after).toContain('All figures');
    const { after } = written('conditions', { ...all, soak: runOf([], { commit: 'def' }) });
    expect(after).toContain('of `soak` were measured with kv 1.0.0 (commit `def`)');
    expect(after).toContain('The others were measured with kv 1.0.0 (commit `abc`)');
  });
});

describe('a run', () => {
  it.each([
    ['misses its target', '{"title":"result","rows":[{"target":"missed"}]}\n', 1, true],
    ['misses in one phase', '{"rows":[{"phase":"join","result":"missed"}]}\n', 1, true],
    ['ends early', '{"title":"result","rows":[{"target":"unfinished"}]}\n', 1, false],
    ['is killed within a line', '{"rows":[]}\n{"ro', null, false],
    ['prints other lines too', 'note\n{"rows":[]}\n', 0, true],
  ])('keeps its report if it %s', (...[, stdout, exitCode, isFinished]) => {
    expect(outcomeOf(stdout, exitCode)).toMatchObject({ isFinished, reports: { length: 1 } });
  });

  it('that broke off or has no result does not replace one', () => {
    const dir = mkdtempSync(join(tmpdir(), 'kv-results-'));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    const [path, run] = [join(dir, 'results.json'), runOf([caseOf('steady', 5)])];
    record(path, 'steady', run);
    record(path, 'soak', run);
    record(path, 'steady', runOf([], { isFinished: false }));
    record(path, 'steady', runOf([caseOf('steady', 50, 'noise')]));
    const plans = runOf([caseOf('join', 5), caseOf('decommission', 50, 'noise')]);
    record(path, 'plans', plans);
    record(path, 'plans', runOf([caseOf('join', 50, 'noise')]));
    expect(readResults(path)).toEqual({ steady: run, soak: run, plans });
  });
});
