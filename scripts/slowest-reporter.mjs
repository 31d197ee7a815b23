import { appendFileSync } from 'node:fs';

/**
 * A vitest reporter that appends the seconds and the path of each test file to the file that
 * `KV_TEST_TIMES` names. `.ci/run` sets it, and prints the slowest files of all steps.
 */
export default class SlowestReporter {
  onTestModuleEnd(module) {
    const file = process.env.KV_TEST_TIMES;
    const seconds = (module.diagnostic().duration / 1000).toFixed(1);
    if (file !== undefined) appendFileSync(file, `${seconds} s  ${module.relativeModuleId}\n`);
  }
}
