import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { PAGES, PASSAGES, rewrite } from '../../../bench/release/pages.js';
import { NAMES, type FigureName } from '../../../bench/release/plan.js';
import {
  isDue,
  keyOf,
  outcomeOf,
  readResults,
  record,
  RESULTS_PATH,
  type Report,
  type Results,
  type Run,
} from '../../../bench/release/results.js';
import { textOf } from '../../support/docs/pages.js';

const FAST = 'Linux with 2 cores (Fast Processor)';
const SLOW = 'Linux with 2 cores (Slow CPU @ 1GHz)';

function runOf(reports: readonly Report[], other: Partial<Run> = {}): Run {
  const conditions = { release: '1.0.0', commit: 'abc', nodeJs: '24.0.0', hardware: FAST };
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
  const facts = { floorUs: 100, share: 0.25, workMBPerSecond: 7 };
  return { case: name, noResult, medianWriteP99Ms: 1, medianReadP99Ms: p99Ms, ...facts, rows };
}

const NODE_WORK = ['backup', 'churn', 'drop', 'compact'];

function coreOf(share: number, hardware = FAST, noResult?: string): Run {
  const search = {
    ...caseOf('search', 9, noResult),
    share,
    writes: 1_000 * share,
    reads: 3_333 * share,
  };
  const warmUp = { rows: [{ writes: 1, reads: 1 }] };
  return runOf([warmUp, search, ...NODE_WORK.map((name) => caseOf(name, 5))], { hardware });
}

function steadyOf(floorUs: number, hardware: string, p99Ms = 5): Run {
  return runOf([{ ...caseOf('steady', p99Ms), floorUs }], { hardware });
}

function churnOf(command: string, { level = 'yes', purgedKeys = 9, hasControl = true } = {}): Run {
  const rows = [
    { series: 'n1 diskMiB', level },
    { series: 'n2 diskMiB', level },
    { figure: 'p99Ms', churn: 6, ...(hasControl && { control: 5 }) },
    { purgedKeys, longestSeconds: 250, limitSeconds: 300 },
    { perSecond: 4_000, failedCalls: 0, slowedSamples: 2, verdict: 'failed' },
  ];
  return runOf([{ rows }], { command });
}

function resultsOf(...runs: readonly (readonly [FigureName, Run])[]): Results {
  return Object.fromEntries(runs.map(([name, run]) => [keyOf(name, run), run]));
}

const measured = JSON.parse(textOf(RESULTS_PATH)) as Results;
const marked = (name: string): string => `<!-- figures: ${name} -->old<!-- end -->`;
const written = (name: string, results: Results) => rewrite('page.md', marked(name), results);
/** A passage without the spaces that align its tables. */
const passage = (name: string, results: Results): string =>
  written(name, results).after.replaceAll(/ *\| */g, '|');
/** The real results, without the figures that have one for each processor. */
const common = Object.fromEntries(
  Object.entries(measured).filter(([key]) => !key.includes(' on ')),
);

describe('the figures of a release', () => {
  it.each(PAGES)('are in %s as `npm run bench -- release --write` writes them', (page) => {
    expect(rewrite(page, textOf(page), measured)).toEqual({ after: textOf(page), problems: [] });
  });

  it('each have a place in a page', () => {
    const all = PAGES.map(textOf).join();
    const names = Object.keys(PASSAGES);
    expect(names.filter((name) => !all.includes(`<!-- figures: ${name} -->`))).toEqual([]);
  });

  it('can be written whichever of the new figures have been measured', () => {
    const runs = [
      ['core', coreOf(0.5)],
      ['core', coreOf(0.1, SLOW, 'no share held')],
      ['steady', steadyOf(100, FAST)],
      ['default-heap', runOf([caseOf('default-heap', 20)])],
      ['churn-lww', churnOf('churn --mode lww --minutes 60')],
      ['churn-serial', churnOf('churn --mode serial --minutes 60')],
    ] as const;
    const problems = Array.from({ length: 2 ** runs.length }, (_, bits) => {
      const results = { ...measured, ...resultsOf(...runs.filter((_run, at) => (bits >> at) & 1)) };
      return Object.keys(PASSAGES).flatMap((name) => written(name, results).problems);
    });
    expect(problems.flat()).toEqual([]);
  });

  it.each(['core', 'core-work', 'held', 'churn', 'soak'])(
    'say that %s was not measured yet',
    (name) => {
      for (const results of [{}, { soak: runOf([], { isFinished: false }) }])
        expect(passage(name, results)).toContain('-->Not measured yet.<!--');
    },
  );

  it('leave a passage alone, and say why, if a report lacks a field', () => {
    const core = runOf([{ case: 'search', rows: [] }]);
    const { after, problems } = written('nodes', resultsOf(['core', core]));
    expect([after, problems.length]).toEqual([marked('nodes'), 1]);
  });

  it('give the machines and the load of common sizes', () => {
    const table = passage('sizes', resultsOf(['core', coreOf(0.3)]));
    expect(table).toContain('|1 TB|3|2 TB|4 GB|300|1,500|');
    expect(table).toContain('|10 TB|12|4 TB|7 GB|1,200|6,000|');
  });

  it('size the cluster by the rate that one node held', () => {
    const nodesFor = (share: number): string =>
      passage('nodes', resultsOf(['core', coreOf(share)]));
    expect(nodesFor(0.217)).toContain('1,386 nodes needs 6 GB of memory and 24,000');
    expect(nodesFor(0.03)).toContain('needs faster cores');
  });

  it.each([
    ['a search without a result', coreOf(0.2, FAST, 'no share held')],
    ['a fixed share', runOf([{ rows: [{ writes: 150, reads: 500 }] }, caseOf('steady', 5)])],
  ])('size no cluster by %s', (_, core) => {
    const results = resultsOf(['core', core]);
    expect(passage('nodes', results)).toContain('not known');
    expect(passage('sizes', results)).toContain('|unknown|unknown|');
    expect(passage('core', results)).toContain('Not measured yet');
  });

  it('size it by the faster processor, and compare the other', () => {
    const results = resultsOf(['core', coreOf(0.2, SLOW)], ['core', coreOf(0.5)]);
    expect(passage('held', results)).toMatch(
      /500 writes .* on Fast .*\nOn Slow 1GHz, it held 40 %/,
    );
    expect(passage('core', results)).toContain('|Fast|0.5|500|1,667|1.0|9.0|\n|Slow 1GHz|0.2|');
  });

  it('compare a processor without a search by the floor of `steady`', () => {
    const results = resultsOf(['core', coreOf(0.5)], ['steady', steadyOf(630, SLOW)]);
    expect(passage('held', results)).toContain('Slow 1GHz has not been compared');
    const both = { ...results, ...resultsOf(['steady', steadyOf(300, FAST)]) };
    expect(passage('held', both)).toMatch(/not searched on Slow 1GHz, .* 2\.1 times the CPU time/);
  });

  it('compare it with a floor that was measured with the search, not with a later one', () => {
    const results = resultsOf(
      ['core', coreOf(0.5)],
      ['default-heap', runOf([{ ...caseOf('default-heap', 5), floorUs: 300 }])],
      ['steady', steadyOf(630, SLOW)],
      ['steady', { ...steadyOf(600, FAST), release: '1.1.0' }],
    );
    expect(passage('held', results)).toContain('2.1 times the CPU time');
  });

  it('show the work of one node, with its version and processor', () => {
    const table = passage('core-work', resultsOf(['core', coreOf(0.5)]));
    for (const name of NODE_WORK) expect(table).toContain(`|\`${name}\`|1.0|5.0|7.0|`);
    expect(table).toContain('kv 1.0.0 on Fast');
  });

  it('show each mode of `churn` with the length that it had', () => {
    const lww = churnOf('churn --mode lww --minutes 60 --minutes=12');
    expect(passage('churn', { 'churn-lww': lww })).toContain('Not measured yet in `serial`');
    const flaws = { level: 'NO', purgedKeys: 0, hasControl: false };
    const serial = churnOf('churn --mode serial --minutes 60', flaws);
    const table = passage('churn', { 'churn-lww': lww, 'churn-serial': serial });
    for (const cells of [
      '|12|60|',
      '|level|**disk rose**|',
      '|250 (target 300)|**no purge**|',
      '|6.0 (control 5.0)|6.0|',
    ])
      expect(table).toContain(cells);
  });

  /** A row of the README, if every case has a p99 of 5 ms except those given. */
  function goalOf(goal: string, cases: Readonly<Record<string, Report>>) {
    const run = (...names: readonly string[]): Run =>
      runOf(names.map((name) => cases[name] ?? { ...caseOf(name, 5), writes: 1, reads: 1 }));
    const total = { verdict: 'passed', lastHalfWriteP99Ms: 5, lastHalfReadP99Ms: 5 };
    const results = resultsOf(
      ['steady', steadyOf(900, SLOW, 50)],
      ['steady', run('steady')],
      ['variants', run('disk', 'tls')],
      ['work', run('scan', 'backup', 'repair')],
      ['plans', run('join', 'decommission')],
      ['core', run('search', ...NODE_WORK)],
      ['steady-serial', runOf([cases.serial ?? caseOf('steady', 5)])],
      ['soak', runOf([cases.soak ?? { rows: [total] }])],
    );
    return passage('goals', { ...common, ...results })
      .split('\n')
      .map((line) => line.split('|'))
      .find((cells) => cells[1]?.includes(goal))
      ?.slice(2, 4);
  }

  it.each([
    [{ scan: caseOf('scan', 37) }, '5.0 ms from memory', 'yes'],
    [{ steady: caseOf('steady', 12) }, '12 ms from memory', '**no**'],
    [{ tls: caseOf('tls', 19) }, '19 ms with TLS', '**no**'],
    [{ disk: caseOf('disk', 4, 'noise') }, 'no result from disk', 'not shown'],
    [{ disk: caseOf('disk', 17) }, '17 ms from disk (a bare Node.js server took 17', '**no**'],
  ])('call the latency goal met only if every case counted and met it: %#', (cases, text, met) => {
    expect(goalOf('under 10 ms', cases)).toEqual([expect.stringContaining(text), met]);
  });

  it('give serial mode its own verdict on latency', () => {
    const cases = { serial: caseOf('steady', 12) };
    expect(goalOf('`lww`', cases)?.[1]).toBe('yes');
    expect(goalOf('`serial`', cases)).toEqual([
      expect.stringContaining('12 ms for reads'),
      '**no**',
    ]);
  });

  it('size a serial cluster by the CPU time of its writes and reads', () => {
    const costs = { 'lww put': 500, 'serial put': 2_000, 'lww get': 100, 'serial get': 200 };
    const rows = Object.entries(costs).map(([name, us]) => ({
      case: name,
      nodesCpuUs: us,
      failed: 0,
    }));
    const results = resultsOf(['core', coreOf(0.9)], ['modes', runOf([{ rows }])]);
    expect(passage('core', results)).toMatch(/a write takes 4\.0 times .* a read 2\.0 times/);
    expect(passage('held', results)).toContain('300 writes and 1,000 reads a second in `serial`');
    expect(passage('sizes', results)).toContain('|1 TB|3|2 TB|4 GB|900|4,500|300|1,500|');
  });

  it('add conditional writes and transfers to the comparison', () => {
    const row = { perSecond: 900, p99Ms: 4, nodesCpuUs: 200, failed: 0 };
    const rows = [
      { ...row, case: 'one tag' },
      { ...row, case: 'two tags', nodesCpuUs: 700 },
    ];
    const bank = runOf([64, 2].map((many) => ({ title: `transfers: ${many} in flight`, rows })));
    const serial = runOf([{ rows: [{ ...row, store: 'kv', case: 'conditional put' }] }]);
    const results = { ...measured, bank, 'peers-serial': serial };
    expect(passage('peers', results)).toContain('|conditional put|900 (200)|');
    expect(passage('peers', results)).toContain('|two tags|900 (700)|4.0|');
    expect(passage('held', results)).toContain('as 3.5 `serial` writes');
  });

  const slowSoak = { rows: [{ verdict: 'passed', lastHalfWriteP99Ms: 80, lastHalfReadP99Ms: 5 }] };
  const SHARED = '**not on shared cores**';

  it.each([
    [{ tls: caseOf('tls', 19), scan: caseOf('scan', 9.97) }, 'two cores: up to 9.97 ms', 'yes'],
    [{ scan: caseOf('scan', 10) }, 'two cores: up to 10 ms', SHARED],
    [{ soak: slowSoak }, 'two cores: up to 80 ms', SHARED],
    [{ join: caseOf('join', 2, 'no work') }, 'two cores: up to 5.0 ms', 'not shown'],
    [{ drop: caseOf('drop', 11) }, 'own core: up to 11 ms', '**no**'],
    [{ drop: caseOf('drop', 2, 'no work'), scan: caseOf('scan', 37) }, 'up to 37 ms', '**no**'],
  ])('give background work its own verdict: %#', (cases, text, met) => {
    expect(goalOf('background work', cases)).toEqual([expect.stringContaining(text), met]);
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

  it('show one result of `steady` for each processor', () => {
    const work = runOf([caseOf('steady', 12), caseOf('scan', 68)]);
    expect(passage('work', { work })).not.toContain('`steady`');
    const results = resultsOf(['steady', steadyOf(900, SLOW, 8)], ['steady', steadyOf(300, FAST)]);
    expect(passage('latency', results)).toContain(
      '|8.0|900|Slow 1GHz|\n|`steady`|1.0|5.0|300|Fast|',
    );
  });

  it('give no figure for a case in which the machine was too slow', () => {
    const after = passage('work', { work: runOf([caseOf('scan', 37, 'noise')]) });
    expect(after).toContain('There is no result for `scan`');
    expect(after).not.toContain('37');
  });
});

describe('a figure', () => {
  const dueIn = (release: string, results: Results, hardware = FAST) =>
    NAMES.filter((name) => isDue(results, name, runOf([], { release, hardware })));
  const allOf = (release: string) =>
    resultsOf(...NAMES.map((name) => [name, runOf([], { release })] as const));

  it('is due until the release has it, unless that release left it unchanged', () => {
    expect(dueIn('0.9.0', allOf('0.9.0'))).toEqual([]);
    expect(dueIn('0.9.0', allOf('0.8.0'))).toContain('soak');
    expect(dueIn('0.9.0', allOf('0.8.0'))).not.toContain('members');
    expect(dueIn('0.9.0', {})).toEqual(NAMES);
    expect(dueIn('99.0.0', allOf('0.9.0'))).toEqual(NAMES);
  });

  it('is due on another processor only if each keeps its own', () => {
    expect(dueIn('0.9.0', allOf('0.9.0'), SLOW)).toEqual(['core', 'steady']);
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

  function resultsFile(): string {
    const dir = mkdtempSync(join(tmpdir(), 'kv-results-'));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    return join(dir, 'results.json');
  }

  it('that broke off or has no result does not replace one', () => {
    const [path, run] = [resultsFile(), runOf([caseOf('steady', 5)])];
    record(path, 'steady', run);
    record(path, 'soak', run);
    record(path, 'soak', runOf([], { isFinished: false, release: '2.0.0' }));
    record(path, 'steady', runOf([], { isFinished: false }));
    record(path, 'steady', runOf([caseOf('steady', 50, 'noise')]));
    const plans = runOf([caseOf('join', 5), caseOf('decommission', 50, 'noise')]);
    record(path, 'plans', plans);
    record(path, 'plans', runOf([caseOf('join', 50, 'noise')]));
    expect(readResults(path)).toEqual({ 'steady on Fast': run, soak: run, plans });
  });

  it('of `steady` replaces only the result of its processor', () => {
    const path = resultsFile();
    const [slow, old, fast] = [steadyOf(900, SLOW), steadyOf(400, FAST), steadyOf(300, FAST)];
    for (const run of [slow, old, fast]) {
      record(path, 'steady', run);
      record(path, 'soak', run);
    }
    expect(readResults(path)).toEqual({
      'steady on Slow 1GHz': slow,
      'steady on Fast': fast,
      soak: fast,
    });
  });
});
