import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { ROOT } from '../../support/processes/staged-process.js';

it('refuses to build with a Node.js that is too old', () => {
  const old =
    'data:text/javascript,Object.defineProperty(process.versions,"node",{value:"24.16.0"})';
  const options = { cwd: ROOT, encoding: 'utf8' } as const;
  const end = spawnSync(process.execPath, ['--import', old, 'scripts/build/prepare.mjs'], options);
  expect(end.stderr).toMatch(/^kv needs Node.js >=26\.0\.0, but this is 24\.16\.0\n$/);
  expect(end.status).toBe(1);
});
