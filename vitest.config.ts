import { defineConfig } from 'vitest/config';
import { builtModules } from './scripts/test/built-modules.js';
import { LongestFirst } from './scripts/test/longest-first.js';
import { PROJECTS } from './scripts/test/test-projects.js';
import { constantImports } from './test/support/constant-imports.js';

const built = builtModules();

export default defineConfig({
  plugins: [constantImports],
  oxc: { jsx: { development: false } },
  test: {
    pool: 'forks',
    maxWorkers: 2,
    sequence: { sequencer: LongestFirst },
    // Simulated clusters allocate fast, and the other core is busy with another file.
    execArgv: ['--max-semi-space-size=64', '--single-threaded-gc'],
    // A developer's current context must not direct a test to a real cluster.
    env: { XDG_CONFIG_HOME: '/nonexistent' },
    setupFiles: [
      'test/support/test-seed.ts',
      'test/support/file-cost.ts',
      'test/support/cheaper-checks.ts',
    ],
    // The default of one second would make every poll a test of the machine's speed.
    expect: { poll: { timeout: 30_000 } },
    allowOnly: false,
    testTimeout: 120_000,
    hookTimeout: 120_000,
    fsModuleCache: true,
    fsModuleCachePath: '.cache/vitest',
    reporters: [
      './scripts/test/progress-reporter.mjs',
      'minimal',
      './scripts/test/cost-reporter.mjs',
      './scripts/test/count-reporter.mjs',
    ],
    coverage: { provider: 'v8', include: ['src/**'], exclude: ['src/generated/**'] },
    projects: PROJECTS.map(([name, options, ...include]) => ({
      extends: true,
      plugins: name === 'full-planted' ? [] : built,
      test: { ...options, name, include },
    })),
  },
});
