import type { TestProjectInlineConfiguration } from 'vitest/config';

type Options = NonNullable<TestProjectInlineConfiguration['test']>;

/** Files share their modules, because loading them for each file takes as long as its tests. */
const SHARED: Options = { isolate: false, restoreMocks: true };
/** Real clusters start only after the tests that compute have ended, which would starve them. */
const PROCESSES: Options = { ...SHARED, sequence: { groupOrder: 2 } };
/** One file at a time: they measure time, count failed calls, prefer the same ports, or share the machine. */
const EXCLUSIVE: Options = { maxWorkers: 1, sequence: { groupOrder: 3 } };
/** Short tests end before V8 has earned back the time that it spends on inlining and on a small heap. */
const SHORT_RUN_FLAGS = [
  '--no-turbo-inlining',
  '--no-flush-bytecode',
  '--min-semi-space-size=64',
  '--initial-old-space-size=768',
];
const SHORT: Options = {
  ...SHARED,
  // Ink reads the environment when it loads, and test files import components in any order.
  setupFiles: ['test/support/production-react.ts'],
  execArgv: SHORT_RUN_FLAGS,
};
/** These run in virtual time, so their real time says nothing about the product. */
const COMPUTING: Options = { testTimeout: 1_200_000, hookTimeout: 1_200_000 };

/** The suites whose tests wait only for virtual time. */
const VIRTUAL = 'unit,property,scenarios,size';
const IN_PROCESS = `{${VIRTUAL},conformance,integration}`;
const filesIn = (folders: string, suffix = ''): string =>
  `test/${folders}/**/*${suffix}.test.{ts,tsx}`;
const SUFFIXED = filesIn('*', '.{costly,long,timed}');

/**
 * A file's folder says what it needs, and its suffix says when it runs. A project's name starts with
 * its tier: `npm test` runs `main`, and the others have their own scripts. `.ci/run` names each
 * `full` project.
 */
export const PROJECTS: readonly (readonly [
  name: string,
  options: Options,
  ...include: string[],
])[] = [
  // Each project starts new workers, which load and compile the same code again.
  ['main', { ...SHORT, exclude: [SUFFIXED] }, filesIn(IN_PROCESS)],
  ['main-e2e', { ...PROCESSES, exclude: [SUFFIXED] }, filesIn('e2e')],
  ['full-costly', SHORT, filesIn(IN_PROCESS, '.costly')],
  // Planted bugs replace modules, so each file needs its own.
  ['full-planted', { ...COMPUTING, execArgv: SHORT_RUN_FLAGS }, filesIn('planted', '.long')],
  [
    'full-seeds',
    { ...SHARED, ...COMPUTING },
    filesIn(`{${VIRTUAL},sim}`, '.long'),
    filesIn('sim', '.costly'),
  ],
  [
    'full-drills',
    { ...PROCESSES, exclude: [filesIn('e2e/dev', '.long')] },
    filesIn('{conformance,integration,e2e}', '.long'),
    filesIn('e2e', '.costly'),
  ],
  ['full-dev', EXCLUSIVE, filesIn('e2e/dev', '.long')],
  ['full-timed', EXCLUSIVE, filesIn('e2e', '.timed')],
  ['deploy', { ...SHARED, ...EXCLUSIVE }, filesIn('deploy')],
  ['redis', { ...SHARED, ...EXCLUSIVE }, filesIn('redis')],
  ['s3', { ...SHARED, ...EXCLUSIVE, testTimeout: 300_000, hookTimeout: 300_000 }, filesIn('s3')],
  ['releases', { ...SHARED, ...EXCLUSIVE, testTimeout: 300_000 }, filesIn('releases')],
  ['soak', { ...EXCLUSIVE, testTimeout: 600_000 }, filesIn('soak')],
];
