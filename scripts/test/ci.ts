import { text } from 'node:stream/consumers';
import { overBudget, planRun } from './ci-plan.js';
import { recordedSeconds, testFiles } from './test-files.js';

/**
 * The decisions of `.ci/run`.
 *
 * - `files SHARE` reads the changed paths from standard input, and prints the test files to run.
 * - `budget` reads the lines of the cost reporter, and fails if a file of `npm test` costs too much.
 */
const [action, share] = process.argv.slice(2);
const input = rowsOf(await text(process.stdin));

if (action === 'files') {
  const { chosen, deferred } = planRun({
    files: testFiles(),
    seconds: recordedSeconds(),
    share: Number(share),
    changed: input.flat(),
  });
  console.log(chosen.join('\n'));
  if (deferred.length > 0)
    console.error(
      `${deferred.length} test files of changed features wait for their share; .ci/run all runs them now`,
    );
} else {
  const costs = input
    .filter(([, , project]) => project?.startsWith('main'))
    .map(([, cpu, , file = '']) => ({ file, cpuSeconds: Number(cpu) }));
  for (const { file, cpuSeconds } of overBudget(costs)) {
    console.error(
      ` FAIL ${file} took ${cpuSeconds} s of CPU, which is over its budget: make it cheaper, or name it *.costly.test.ts`,
    );
    process.exitCode = 1;
  }
}

function rowsOf(table: string): readonly (readonly string[])[] {
  return table.split('\n').flatMap((line) => (line === '' ? [] : [line.split('\t')]));
}
