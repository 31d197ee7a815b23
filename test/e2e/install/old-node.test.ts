import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { ROOT } from '../../support/processes/staged-process.js';

const OLD = 'data:text/javascript,Object.defineProperty(process.versions,"node",{value:"24.16.0"})';

const onOldNode = (...args: readonly string[]) =>
  spawnSync(process.execPath, ['--import', OLD, ...args], { cwd: ROOT, encoding: 'utf8' });

it('refuses to build with a Node.js that is too old', () => {
  const end = onOldNode('scripts/build/prepare.mjs');
  expect(end.stderr).toMatch(/^kv needs Node.js >=26\.0\.0, but this is 24\.16\.0\n$/);
  expect(end.status).toBe(1);
});

it.each(['version', 'put --help', 'node start --no-such-flag'])(
  'refuses to run kv %s on it',
  (line) => {
    expect(onOldNode('bin/run.js', ...line.split(' '))).toMatchObject({
      status: 78,
      stdout: '',
      stderr: 'Error: kv needs Node.js 26 or newer, but this is 24.16.0; install a newer one\n',
    });
  },
);

it('refuses to load the library without the built-ins of Node.js 26', () => {
  const program = "delete Map.prototype.getOrInsert; require('./dist/commonjs/library.cjs')";
  expect(onOldNode('-e', program).stderr).toContain(
    'Error: kv-client needs Node.js 26 or newer, but this is 24.16.0\n',
  );
});
