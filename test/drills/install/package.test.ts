import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { expectWorkingKv, finish, PACKAGE_FILE } from '../../support/processes/installed-kv.js';
import { Stage } from '../../support/processes/stage.js';
import { ROOT } from '../../support/processes/staged-process.js';

let stage: Stage;
let folder: string;

beforeAll(() => {
  stage = new Stage();
  mkdirSync(join(ROOT, '.cache'), { recursive: true });
  // Inside the project, where the package finds its dependencies without installing them.
  folder = mkdtempSync(join(ROOT, '.cache/package-'));
});

afterAll(async () => {
  await stage.clear();
  rmSync(folder, { recursive: true, force: true });
});

it('the package of a built clone contains all the code and types it needs', async () => {
  // Skip the lifecycle scripts, which would rebuild. The tests use the existing build.
  const pack = ['npm', 'pack', '--ignore-scripts', '--json', '--pack-destination', folder];
  const packed = await finish(stage, pack);
  expect(packed.code).toBe(0);
  const target = join(folder, 'node_modules/kv');
  mkdirSync(target, { recursive: true });
  const unpack = ['tar', 'xzf', join(folder, PACKAGE_FILE), '--strip-components=1', '-C', target];
  expect((await finish(stage, unpack)).code).toBe(0);
  await expectWorkingKv(stage, folder);
});
