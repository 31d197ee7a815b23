import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Stage } from '../../support/processes/stage.js';

/** Fakes the number of cores, and records each start of the program. */
const preload = (cores: number, file: string): string => `
require('node:os').availableParallelism = () => ${cores};
const start = [process.pid, process.execArgv.includes('--single-threaded-gc')];
require('node:fs').appendFileSync(${JSON.stringify(file)}, start + '\\n');`;

it.each([
  [1, [false, true]],
  [2, [false]],
])(
  'a node with %i cores keeps its process id, and has V8 collect alone: %j',
  async (cores, has) => {
    const stage = new Stage();
    onTestFinished(() => stage.clear());
    const [script, starts] = [join(stage.dir, 'preload.cjs'), join(stage.dir, 'starts')];
    writeFileSync(script, preload(cores, starts));
    const node = stage.kv(['node', 'start', '--no-such-flag'], {
      nodeOptions: ['--require', script],
    });
    expect((await node.ended).code).toBe(2);
    expect(readFileSync(starts, 'utf8')).toBe(has.map((flag) => `${node.pid},${flag}\n`).join(''));
  },
);
