import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { bundledScript } from '../../support/processes/bundled-script.js';

it('survives running out of descriptors, and keeps the last ones from connections', async () => {
  const path = await mkdtemp(join(tmpdir(), 'kv-descriptors-'));
  onTestFinished(() => rm(path, { recursive: true, force: true }));
  const script = await bundledScript('test/integration/store/descriptors-process.ts');
  const node = [process.execPath, script, path];
  const limited = ['-c', 'ulimit -n 256 && exec "$@"', 'sh', ...node];

  const { stdout } = await promisify(execFile)('sh', limited);

  expect(JSON.parse(stdout)).toEqual({
    starved: expect.stringMatching(/too many open files.*not damaged/) as string,
    changed: ['done', 'done', 'done', 'done'],
    afterEviction: 'done',
    nearLimit: 'refused',
    belowLimit: 'served',
    shortage: 'descriptors',
    lost: 0,
  });
});
