import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import {
  expectWorkingKv,
  finish,
  PACKAGE_FILE,
  userEnv,
} from '../support/processes/installed-kv.js';
import { Stage } from '../support/processes/stage.js';
import { tool } from './tools.js';

const stage = new Stage();
let registry: string;

beforeAll(async () => {
  const pack = ['npm', 'pack', '--ignore-scripts', '--pack-destination', stage.dir];
  expect(await finish(stage, pack)).toMatchObject({ code: 0 });
  registry = (await finish(stage, ['npm', 'config', 'get', 'registry'], userEnv())).stdout.trim();
});

afterAll(() => stage.clear());

it.each([
  ['npm', 'install --engine-strict --prefix'],
  // Yarn would reuse an earlier package with the same version.
  ['node_modules/.bin/yarn', 'add --cache-folder CACHE --cwd'],
  [
    'node_modules/.bin/pnpm',
    'add --ignore-scripts --config.engine-strict=true --store-dir CACHE --dir',
  ],
])('%s installs a kv that runs scripts', { timeout: 300_000 }, async (program, words) => {
  const app = join(stage.dir, program.replaceAll(/\W/g, ''));
  mkdirSync(app);
  writeFileSync(join(app, 'package.json'), '{"private":true}');
  const args = words.split(' ').map((word) => (word === 'CACHE' ? `${app}-cache` : word));
  const install = [
    tool(program),
    ...args,
    app,
    '--registry',
    registry,
    join(stage.dir, PACKAGE_FILE),
  ];
  const { code, stdout, stderr } = await finish(stage, install, userEnv());
  expect(code, stdout + stderr).toBe(0);
  expect(stdout + stderr).not.toMatch(/EBADENGINE|unsupported engine|unmet peer/i);
  await expectWorkingKv(stage, app);
});
