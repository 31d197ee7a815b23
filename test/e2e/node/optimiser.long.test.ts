import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

const OPTIMISER = new URL('../../../dist/server/process/optimiser.js', import.meta.url);

/** Returns whether V8 optimised a hot function while it was held, and afterwards. */
async function optimised(...flags: readonly string[]): Promise<readonly boolean[]> {
  const program = `
    const { allowOptimiser } = await import(${JSON.stringify(OPTIMISER)});
    const numbers = Array.from({ length: 500_000 }, (_, i) => i);
    function hot(sum, i) { return (sum * 31 + i) % 1009; }
    for (const isAllowed of [false, true]) {
      allowOptimiser(isAllowed);
      numbers.reduce(hot);
      %GlobalPrint('PHASE');
    }`;
  const traced = ['--trace-opt', '--no-concurrent-recompilation', '--allow-natives-syntax'];
  const args = [...traced, ...flags, '--input-type=module', '-e', program];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  return stdout.split('PHASE', 2).map((trace) => /completed.* hot .*TURBOFAN/.test(trace));
}

it('V8 optimises nothing while it is held, and catches up afterwards', async () => {
  expect(await optimised()).toEqual([false, true]);
});

it('a compiler that the operator turned off stays off', async () => {
  expect(await optimised('--no-opt')).toEqual([false, false]);
});
