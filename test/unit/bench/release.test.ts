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
  const rows = ['counted', 'all'].flatMap((rounds) => [
    { rounds, operation: 'write', p99Ms: 1 },
    { rounds, operation: 'read', p99Ms },
  ]);
  return { case: name, noResult, rows };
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
    const core = runOf([{ rows: [{ store: 'kv', writes: 300, reads: 1_000 }] }]);
    const table = written('sizes', { core }).after.replaceAll(' ', '');
    expect(table).toContain('|1TB|3|2TB|4GB|300|1,500|');
    expect(table).toContain('|10TB|12|4TB|7GB|1,200|6,000|');
  });

  it('size the cluster by the rate that one node held', () => {
    const nodesFor = (writes: number, reads: number): string =>
      written('nodes', { core: runOf([{ rows: [{ store: 'kv', writes, reads }] }]) }).after;
    expect(nodesFor(217, 723).replaceAll(' ', '')).toContain('|462|3|6|1,386|6|24,000|');
    expect(nodesFor(30, 100)).toContain('needs faster cores');
    expect(nodesFor(0, 0)).toContain('not known');
  });

  it('call a target met only for a case that finished, counted and stayed below it', () => {
    const cases = [caseOf('scan', 9.97), caseOf('backup', 10), caseOf('repair', 2, 'no work')];
    const { after } = written('work-goal', {
      work: runOf(cases, { command: 'mission --case scan,backup,repair' }),
      plans: runOf([], { command: 'mission --case join', isFinished: false }),
    });
    expect(after.split(/-->|<!--|\. It was /).slice(2, -2)).toEqual([
      '**missed** during a backup (10 ms)',
      'met during a scan (9.97 ms)',
      'not shown during a repair (2.0 ms)',
      'not measured during a join.',
    ]);
  });

  it('do not hide a high p99 behind rounds that did not count', () => {
    const steady = caseOf('steady', 8);
    const rows = steady.rows.map((row) => (row.rounds === 'all' ? { ...row, p99Ms: 14 } : row));
    const results = {
      steady: runOf([{ ...steady, rows, rounds: 9, counted: 7 }]),
      work: runOf([steady, caseOf('scan', 37, 'noise')], { command: 'mission --case scan' }),
      plans: runOf([caseOf('join', 5)], { command: 'mission --case join' }),
    };
    expect(written('steady-goal', results).after).toContain('was slow, it was 14 ms');
    expect(written('work-goal', results).after).toMatch(
      /too high.* during a scan \(37 ms\)\. It was met during a join/,
    );
  });

  it('claim one build only if every figure has it', () => {
    const all = Object.fromEntries(NAMES.map((name) => [name, runOf([])]));
    expect(written('conditions', all).after).toContain('All figures');
    const { after } = written('conditions', { ...all, soak: runOf([], { commit: 'def' }) });
    expect(after).toContain('of `soak` were measured with kv 1.0.0 (commit `def`)');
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

  it('that broke off does not replace a result', () => {
    const dir = mkdtempSync(join(tmpdir(), 'kv-results-'));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    const [path, run] = [join(dir, 'results.json'), runOf([caseOf('steady', 5)])];
    record(path, 'steady', run);
    record(path, 'soak', run);
    record(path, 'steady', runOf([], { isFinished: false }));
    expect(readResults(path)).toEqual({ steady: run, soak: run });
  });
});
