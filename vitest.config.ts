import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';

type Options = NonNullable<TestProjectInlineConfiguration['test']>;

/** Files share their modules, because loading them for each file takes as long as its tests. */
const SHARED: Options = { isolate: false, restoreMocks: true };
/** These tests spend much of their time waiting, so more files than cores run at once. */
const WAITING: Options = { ...SHARED, maxWorkers: 3, sequence: { groupOrder: 1 } };
/** One file at a time: they measure time, or run `kv dev`, whose clusters prefer the same ports. */
const EXCLUSIVE: Options = { maxWorkers: 1, sequence: { groupOrder: 2 } };

/**
 * The folder under `test/` decides the project, and a project's name starts with its tier:
 * `npm run test:quick` runs `quick`, `npm test` adds `main`, and `full`, `deploy`, `redis` and `slow`
 * have their own scripts.
 */
const PROJECTS: readonly (readonly [name: string, options: Options, folders: string])[] = [
  ['quick', SHARED, '{unit,property}'],
  ['main-processes', WAITING, '{e2e,integration,conformance}'],
  ['main-scenarios', WAITING, '{scenarios,size}'],
  // Planted bugs replace modules, so each file needs its own.
  ['full-planted', {}, 'planted'],
  ['full-seeds', SHARED, '{sim,long}'],
  ['full-drills', WAITING, 'drills/!(dev|timed)'],
  ['full-exclusive', EXCLUSIVE, 'drills/{dev,timed}'],
  ['deploy', WAITING, 'deploy'],
  ['redis', { ...WAITING, maxWorkers: 1, sequence: { groupOrder: 3 } }, 'redis'],
  ['slow', { ...EXCLUSIVE, testTimeout: 600_000 }, 'slow'],
];

export default defineConfig({
  test: {
    pool: 'forks',
    maxWorkers: 2,
    // Simulated clusters allocate fast, and the other core is busy with another file.
    execArgv: ['--max-semi-space-size=64', '--single-threaded-gc'],
    // A developer's current context must not direct a test to a real cluster.
    env: { XDG_CONFIG_HOME: '/nonexistent' },
    setupFiles: ['test/support/property-seed.ts'],
    allowOnly: false,
    testTimeout: 120_000,
    hookTimeout: 120_000,
    experimental: { fsModuleCache: true, fsModuleCachePath: '.cache/vitest' },
    reporters: ['./scripts/progress-reporter.mjs', 'minimal', './scripts/count-reporter.mjs'],
    coverage: { provider: 'v8', include: ['src/**'], exclude: ['src/generated/**'] },
    projects: PROJECTS.map(([name, options, folders]) => ({
      extends: true,
      test: { ...options, name, include: [`test/${folders}/**/*.test.{ts,tsx}`] },
    })),
  },
});
