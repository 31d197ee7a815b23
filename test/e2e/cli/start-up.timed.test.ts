import { spawnSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { ROOT } from '../../support/processes/staged-process.js';

describe('the program', () => {
  it('prints --version in less than three times the start-up time of Node.js', () => {
    const fastest = (args: readonly string[]) => {
      const samples = [1, 2, 3, 4, 5].map(() => {
        const started = performance.now();
        spawnSync(process.execPath, args, { cwd: ROOT });
        return performance.now() - started;
      });
      return Math.min(...samples);
    };

    expect(fastest(['bin/run.js', '--version'])).toBeLessThan(3 * fastest(['-e', '0']));
  });
});
