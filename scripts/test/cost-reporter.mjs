import { appendFileSync } from 'node:fs';

/**
 * A vitest reporter that appends a line for each test file to the file that `KV_TEST_COSTS` names:
 * the seconds that it adds to the run, its CPU seconds, its project and its path.
 */
export default class CostReporter {
  onTestModuleEnd(module) {
    const file = process.env.KV_TEST_COSTS;
    if (file === undefined) return;
    const { duration, collectDuration } = module.diagnostic();
    const seconds = (duration + collectDuration) / 1000 / module.project.config.maxWorkers;
    const figures = [seconds, module.meta().cpuSeconds ?? 0].map((figure) => figure.toFixed(2));
    const line = [...figures, module.project.name, module.relativeModuleId].join('\t');
    appendFileSync(file, `${line}\n`);
  }
}
