import { existsSync, readFileSync } from 'node:fs';
import { dirname, matchesGlob } from 'node:path';
import { expect, it } from 'vitest';
import { testFiles } from '../../scripts/test/test-files.js';
import { PROJECTS } from '../../scripts/test/test-projects.js';

const STARTS_PROCESSES =
  /from '(?:node:child_process|.*\/processes\/(?:kv-process|(?:warm-)?stage|real-cluster)\.js)'/;

const counts = new Map<string, number>();

/** Counts the projects that run a file. Globs are slow, so it asks once for each folder and suffix. */
function projectsOf(file: string): number {
  const kind = file.replace(/^(test\/[^/]+\/).*?((?:\.(?:costly|long|timed))?\.test\.)/, '$1a$2');
  const matches = (glob: string): boolean => matchesGlob(kind, glob);
  const count =
    counts.get(kind) ??
    PROJECTS.filter(
      ([, { exclude }, ...include]) => include.some(matches) && !exclude?.some(matches),
    ).length;
  counts.set(kind, count);
  return count;
}

/** Says what is wrong with the place of a test file. */
function problemOf(file: string, source: string): string | undefined {
  if (projectsOf(file) !== 1) return 'no command runs this folder with this suffix';
  if (/^test\/(?:deploy|redis|s3|releases|soak)\/.*\.(?:costly|long|timed)\./.test(file))
    return 'this folder has its own command, so drop the suffix';
  if (/\.(?:costly|long|timed)\.(?!test\.)|\.(?:slow|drill|soak)\.test\./.test(file))
    return 'end the name with one suffix: .costly, .long or .timed';
  if (/^test\/(?:unit|property|scenarios|size)\//.test(file) && STARTS_PROCESSES.test(source))
    return 'it starts processes, so move it to test/e2e/';
  const isOfSource = /^test\/unit\/(?!bench\/|docs\/|scripts\/)/.test(file);
  if (isOfSource && !existsSync(dirname(file).replace('test/unit', 'src')))
    return 'test/unit/ mirrors src/, which has no such folder';
  return undefined;
}

it('every test file is in a place that docs/internals/testing.md describes', () => {
  const problems = testFiles().flatMap((file) => {
    const problem = problemOf(file, readFileSync(file, 'utf8'));
    return problem === undefined ? [] : [`${file}: ${problem}`];
  });
  expect(problems).toEqual([]);
});

it.each([
  'test/long/store/a.test.ts',
  'test/a.test.ts',
  'test/sim/a.test.ts',
  'test/planted/a.costly.test.ts',
  'test/scenarios/store/a.timed.test.ts',
  'test/redis/a.long.test.ts',
  'test/e2e/store/a.long.timed.test.ts',
  'test/e2e/store/a.slow.test.ts',
  'test/unit/nowhere/a.test.ts',
])('%s is in a wrong place', (file) => {
  expect(problemOf(file, '')).toBeDefined();
});

it('a test that starts processes belongs in test/e2e/', () => {
  const source = readFileSync('test/support/processes/warm-stage.ts', 'utf8');
  expect(problemOf('test/scenarios/store/a.test.ts', source)).toContain('test/e2e/');
  expect(problemOf('test/e2e/store/a.test.ts', source)).toBeUndefined();
});
