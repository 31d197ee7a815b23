import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { constantImports } from './test/support/constant-imports.js';

type Options = NonNullable<TestProjectInlineConfiguration['test']>;

/** Files share their modules, because loading them for each file takes as long as its tests. */
const SHARED: Options = { isolate: false, restoreMocks: true };
/** These tests spend much of their time waiting, so more files than cores run at once. */
const WAITING: Options = { ...SHARED, maxWorkers: 3, sequence: { groupOrder: 1 } };
/** One file at a time: they measure time, or run `kv dev`, whose clusters prefer the same ports. */
const EXCLUSIVE: Options = { maxWorkers: 1, sequence: { groupOrder: 2 } };
/** Short tests end before V8 has earned back the time that it spends on inlining and on a small heap. */
const SHORT_RUN_FLAGS = [
  '--no-turbo-inlining',
  '--no-flush-bytecode',
  '--min-semi-space-size=64',
  '--initial-old-space-size=768',
];
const SHORT: Options = {
  ...WAITING,
  // Ink reads the environment when it loads, and test files import components in any order.
  setupFiles: ['test/support/production-react.ts'],
  execArgv: SHORT_RUN_FLAGS,
};
/** These run in virtual time. CI gives them only the CPU time that other tests leave. */
const COMPUTING: Options = { testTimeout: 1_200_000, hookTimeout: 1_200_000 };

/**
 * The folder under `test/` decides the project, and a project's name starts with its tier: `npm test`
 * runs `main`, and the others have their own scripts. `.ci/run` names each `full` project.
 */
const PROJECTS: readonly (readonly [name: string, options: Options, folders: string])[] = [
  // Each project starts new workers, which load and compile the same code again.
  ['main', SHORT, '{unit,property,scenarios,size,conformance,integration,e2e}'],
  // Planted bugs replace modules, so each file needs its own.
  ['full-planted', { ...COMPUTING, execArgv: SHORT_RUN_FLAGS }, 'planted'],
  ['full-seeds', { ...SHARED, ...COMPUTING }, '{sim,long}'],
  ['full-drills', WAITING, 'drills/!(dev|timed)'],
  ['full-dev', EXCLUSIVE, 'drills/dev'],
  ['full-timed', EXCLUSIVE, 'drills/timed'],
  // A Kubernetes cluster or a compiler keeps a core busy.
  ['deploy', { ...WAITING, maxWorkers: 2, sequence: { groupOrder: 4 } }, 'deploy'],
  ['redis', { ...WAITING, maxWorkers: 1, sequence: { groupOrder: 3 } }, 'redis'],
  ['s3', { ...WAITING, testTimeout: 300_000, hookTimeout: 300_000 }, 's3'],
  ['slow', { ...EXCLUSIVE, testTimeout: 600_000 }, 'slow'],
];

export default defineConfig({
  plugins: [constantImports],
  oxc: { jsx: { development: false } },
  test: {
    pool: 'forks',
    maxWorkers: 2,
    // Simulated clusters allocate fast, and the other core is busy with another file.
    execArgv: ['--max-semi-space-size=64', '--single-threaded-gc'],
    // A developer's current context must not direct a test to a real cluster.
    env: { XDG_CONFIG_HOME: '/nonexistent' },
    setupFiles: ['test/support/test-seed.ts'],
    allowOnly: false,
    testTimeout: 120_000,
    hookTimeout: 120_000,
    experimental: { fsModuleCache: true, fsModuleCachePath: '.cache/vitest' },
    reporters: [
      './scripts/progress-reporter.mjs',
      'minimal',
      './scripts/slowest-reporter.mjs',
      './scripts/count-reporter.mjs',
    ],
    coverage: { provider: 'v8', include: ['src/**'], exclude: ['src/generated/**'] },
    projects: PROJECTS.map(([name, options, folders]) => ({
      extends: true,
      test: { ...options, name, include: [`test/${folders}/**/*.test.{ts,tsx}`] },
    })),
  },
});
