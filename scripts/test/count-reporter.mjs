import { writeSync } from 'node:fs';

/**
 * A vitest reporter that prints `N passed, N failed` as the last line of the run.
 *
 * A test file that fails to load and an error outside any test each count as one failure, so the
 * line agrees with the exit code. The line is written on process exit, because other reporters
 * print their summary and coverage table after the run ends.
 */
export default class CountReporter {
  #line;

  onTestRunEnd(modules, unhandledErrors) {
    let passed = 0;
    let failed = unhandledErrors.length;
    for (const module of modules) {
      failed += module.errors().length;
      for (const test of module.children.allTests()) {
        const { state } = test.result();
        if (state === 'passed') passed += 1;
        else if (state !== 'skipped' || test.options.mode === 'run') failed += 1;
      }
    }
    if (this.#line === undefined) process.once('exit', () => writeSync(1, `${this.#line}\n`));
    this.#line = `${passed} passed, ${failed} failed`;
  }
}
