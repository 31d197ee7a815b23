import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { PAGES, PASSAGES, rewrite } from '../../../bench/release/pages.js';
import { NAMES } from '../../../bench/release/plan.js';
import {
  isDue,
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
  const conditions = {
    release: '1.0.0',
    commit: 'abc',
    nodeJs: '26.0.0',
    hardware: 'Linux (Fast CPU)',
  };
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

function coreOf(share: number, noResult?: string): Run {
  const load = { share, writes: 1_000 * share, reads: 3_333 * share };
  const warmUp = { rows: [{ writes: 1, reads: 1 }] };
  return runOf([warmUp, { ...caseOf('search', 9, noResult), ...load }]);
}

const measured = JSON.parse(textOf(RESULTS_PATH)) as Results;
const marked = (name: string): string => `<!-- figures: ${name} -->old<!-- end -->`;
const written = (name: string, results: Results) => rewrite('page.md', marked(name), results);
/** A passage without the spaces that align its tables. */
const passage = (name: string, results: Results): string =>
  written(name, results).after.replaceAll(/ *\| */g, '|');

describe('the figures of a release', () => {
  it.each(PAGES)('are in %s as `npm run bench -- release --write` writes them', (page) => {
    expect(rewrite(page, textOf(page), measured)).toEqual({ after: textOf(page), problems: [] });
  });

  it('each have a place in a page', () => {
    const all = PAGES.map(textOf).join();
    const names = Object.keys(PASSAGES);
    expect(names.filter((name) => !all.includes(`<!-- figures: ${name} -->`))).toEqual([]);
  });

  it.each(NAMES)('can be written while %s has no result', (missing) => {
    const results = { ...measured, [missing]: runOf([], { isFinished: false }) };
    expect(Object.keys(PASSAGES).flatMap((name) => written(name, results).problems)).toEqual([]);
  });

  it.each(['core', 'held', 'churn'])('say that %s was not measured yet', (name) => {
    for (const results of [{}, { 'churn-serial': runOf([], { isFinished: false }) }])
      expect(passage(name, results)).toContain('-->Not measured yet.<!--');
  });

  it('leave a passage alone, and say why, if a report lacks a field', () => {
    const core = runOf([{ case: 'search', rows: [] }]);
    const { after, problems } = written('nodes', { core });
    expect([after, problems.length]).toEqual([marked('nodes'), 1]);
  });

  it('give the machines and the load of common sizes', () => {
    const table = passage('sizes', { core: coreOf(0.3) });
    expect(table).toContain('|1 TB|3|2 TB|4 GB|300|1,500|');
    expect(table).toContain('|10 TB|12|4 TB|7 GB|1,200|6,000|');
  });

  it('size the cluster by the rate that one node held', () => {
    const nodesFor = (share: number): string => passage('nodes', { core: coreOf(share) });
    expect(nodesFor(0.217)).toContain('1,386 nodes needs 6 GB of memory and 24,000');
    expect(nodesFor(0.03)).toContain('needs faster cores');
  });

  it.each([
    ['a search without a result', coreOf(0.2, 'no share held')],
    ['a fixed share', runOf([{ rows: [{ writes: 150, reads: 500 }] }, caseOf('steady', 5)])],
  ])('size no cluster by %s', (_, core) => {
    const results = { core };
    expect(passage('nodes', results)).toContain('not known');
    expect(passage('sizes', results)).toContain('|unknown|unknown|');
    expect(passage('core', results)).toContain('Not measured yet');
  });

  it('show `churn` with the length that it had, and its flaws', () => {
    const rows = [
      { series: 'n1 diskMiB', level: 'NO' },
      { purgedKeys: 0 },
      { perSecond: 4_000, failedCalls: 0, slowedSamples: 2, verdict: 'failed' },
    ];
    const run = runOf([{ rows }], { command: 'churn --minutes 60 --minutes=12' });
    const table = passage('churn', { 'churn-serial': run });
    for (const cell of ['|12|', '|**disk rose**|', '|**no purge**|', '|failed|'])
      expect(table).toContain(cell);
  });

  /** A row of the README, if every case has a p99 of 5 ms except those given. */
  function goalOf(goal: string, cases: Readonly<Record<string, Report>>) {
    const run = (...names: readonly string[]): Run =>
      runOf(names.map((name) => cases[name] ?? caseOf(name, 5)));
    const results = {
      steady: run('steady', 'disk', 'tls'),
      work: run('scan', 'backup', 'repair'),
      'steady-serial': runOf([cases.serial ?? caseOf('steady', 5)]),
    };
    return passage('goals', { ...measured, ...results })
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
    const results = { core: coreOf(0.9), modes: runOf([{ rows }]) };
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

  it.each([
    [{ tls: caseOf('tls', 19), scan: caseOf('scan', 9.97) }, '9.97 ms during a scan', 'yes'],
    [{ scan: caseOf('scan', 10) }, '10 ms during a scan', '**no**'],
    [{ repair: caseOf('repair', 2, 'no work') }, 'no result during a repair', 'not shown'],
    [
      { repair: caseOf('repair', 2, 'no work'), scan: caseOf('scan', 37) },
      '37 ms during a scan',
      '**no**',
    ],
  ])('give background work its own verdict: %#', (cases, text, met) => {
    expect(goalOf('background work', cases)).toEqual([expect.stringContaining(text), met]);
  });

  it('give no figure for a case in which the machine was too slow', () => {
    const after = passage('work', { work: runOf([caseOf('scan', 37, 'noise')]) });
    expect(after).toContain('There is no result for `scan`');
    expect(after).not.toContain('37');
  });
});

it('a figure is due until the release has it', () => {
  const results = Object.fromEntries(NAMES.map((name) => [name, runOf([])]));
  const dueIn = (release: string, all: Results) =>
    NAMES.filter((name) => isDue(all, name, runOf([], { release })));
  expect(dueIn('1.0.0', results)).toEqual([]);
  expect(dueIn('1.0.0', {})).toEqual(NAMES);
  expect(dueIn('1.1.0', results)).toEqual(NAMES);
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
    record(path, 'bank', run);
    record(path, 'bank', runOf([], { isFinished: false, release: '2.0.0' }));
    record(path, 'steady', runOf([], { isFinished: false }));
    record(path, 'steady', runOf([caseOf('steady', 50, 'noise')]));
    const work = runOf([caseOf('scan', 5), caseOf('backup', 50, 'noise')]);
    record(path, 'work', work);
    record(path, 'work', runOf([caseOf('scan', 50, 'noise')]));
    expect(readResults(path)).toEqual({ steady: run, bank: run, work });
  });
});
