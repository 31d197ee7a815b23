import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';

type Options = NonNullable<TestProjectInlineConfiguration['test']>;

/** Files share their modules, because loading them for each file takes as long as its tests. */
const SHARED: Options = { isolate: false, restoreMocks: true };
/** These tests spend much of their time waiting, so more files than cores run at once. */
const WAITING: Options = { ...SHARED, maxWorkers: 3, sequence: { groupOrder: 1 } };
/** One file at a time: they measure time, or run `kv dev`, whose clusters prefer the same ports. */
const EXCLUSIVE: Options = { maxWorkers: 1, sequence: { groupOrder: 2 } };

/**
 * A test file belongs to the first project that matches it. The name starts with the tier:
 * `npm run test:quick` runs `quick`, `npm test` adds `main`, and `full` and `slow` have their own
 * scripts.
 */
const PROJECTS: readonly (readonly [name: string, options: Options, ...files: string[]])[] = [
  ['slow', { ...EXCLUSIVE, testTimeout: 600_000 }, '**/*.slow'],
  // Planted bugs replace modules, so each file needs its own.
  ['full-planted', {}, 'sim/**/planted/**/*', '**/planted-*', '{architecture,lint}'],
  [
    'full-seeds',
    SHARED,
    'sim/**/*',
    'scenarios/backup/{schedule,long-copy}',
    'scenarios/cluster/{crash-moments,crashed-plans,slow-node}',
    'unit/node/store/log/log-crash',
    'unit/cli/run-seeds',
    'unit/sim/**/*',
    'property/{check-history,ring-allocation,linearizability/*}',
    'e2e/{sim-*,test-count}',
  ],
  [
    'full-exclusive',
    EXCLUSIVE,
    'e2e/start-up',
    'e2e/dev/*',
    'e2e/daemon/collections',
    'e2e/cluster/{failures,kills}',
  ],
  [
    'full-drills',
    WAITING,
    'e2e/{one-endpoint,commands-live,commands-refused}',
    'e2e/drills/**/*',
    'integration/{level-tables,slow-line,store-loss}',
    'e2e/cluster/{identity,joining-together,moved,storage}',
    'e2e/daemon/{lifecycle,refusals,same-command}',
    'e2e/install/package',
  ],
  [
    'main-processes',
    WAITING,
    '{e2e,integration}/**/*',
    'conformance/!(memory-*)',
    'tui/real-terminal',
  ],
  [
    'main-clusters',
    WAITING,
    'scenarios/**/*',
    'property/{paxos,repair-sums,store-model,quorum/*}',
    'unit/node/store/log/{log-collection,log-full-disk,log-lives,log-space}',
    'unit/node/repair/{bulk-copy,repair-cycle}',
    'printed-advice',
    'size/**/*',
  ],
  ['quick', SHARED, '**/*'],
];

const globs = (files: readonly string[]): string[] =>
  files.map((file) => `test/${file}.test.{ts,tsx}`);

export default defineConfig({
  test: {
    pool: 'forks',
    maxWorkers: 2,
    // Simulated clusters allocate fast, and the other core is busy with another file.
    execArgv: ['--max-semi-space-size=64', '--single-threaded-gc'],
    // A developer's current context must not direct a test to a real cluster.
    env: { XDG_CONFIG_HOME: '/nonexistent' },
    allowOnly: false,
    testTimeout: 120_000,
    hookTimeout: 120_000,
    experimental: { fsModuleCache: true, fsModuleCachePath: '.cache/vitest' },
    reporters: ['./scripts/progress-reporter.mjs', 'minimal', './scripts/count-reporter.mjs'],
    coverage: { provider: 'v8', include: ['src/**'], exclude: ['src/generated/**'] },
    projects: PROJECTS.map(([name, options, ...files], at) => ({
      extends: true,
      test: {
        ...options,
        name,
        include: globs(files),
        exclude: PROJECTS.slice(0, at).flatMap(([, , ...earlier]) => globs(earlier)),
      },
    })),
  },
});
