/** How often the line is redrawn on a terminal, and appended to a log. */
const EVERY_MS = process.stderr.isTTY ? 250 : 15_000;
const ERASE = '\r\x1b[2K';

/** A vitest reporter that shows one progress line on standard error. */
export default class ProgressReporter {
  #counts = { files: 0, passed: 0, failed: 0 };
  #timer;

  onTestRunStart(specifications) {
    const startMs = performance.now();
    this.#counts = { files: 0, passed: 0, failed: 0 };
    this.#timer = setInterval(() => {
      const { files, passed, failed } = this.#counts;
      const seconds = Math.round((performance.now() - startMs) / 1000);
      const line = `${files} of ${specifications.length} files: ${passed} ok, ${failed} failing, ${seconds} s`;
      // The cursor returns to the first column, so other output overwrites the line.
      process.stderr.write(process.stderr.isTTY ? `${ERASE}${line}\r` : `${line}\n`);
    }, EVERY_MS).unref();
  }

  onTestCaseResult(test) {
    const { state } = test.result();
    if (state === 'passed' || state === 'failed') this.#counts[state] += 1;
  }

  onTestModuleEnd() {
    this.#counts.files += 1;
    if (process.stderr.isTTY) process.stderr.write(ERASE);
  }

  onTestRunEnd() {
    clearInterval(this.#timer);
  }
}
