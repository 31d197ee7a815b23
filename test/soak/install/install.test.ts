import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  expectWorkingKv,
  finish,
  PACKAGE_FILE,
  userEnv,
} from '../../support/processes/installed-kv.js';
import { Stage, type CommandEnd } from '../../support/processes/stage.js';
import { ROOT } from '../../support/processes/staged-process.js';

let stage: Stage;
let clone: string;
let app: string;

beforeEach(async () => {
  stage = new Stage();
  clone = join(stage.dir, 'clone');
  app = join(stage.dir, 'app');
  mkdirSync(app);
  // A clone has only committed files and no build output.
  expect((await finish(stage, ['git', 'clone', '--quiet', ROOT, clone])).code).toBe(0);
});

afterEach(async () => {
  await stage.clear();
});

async function npm(...args: readonly string[]): Promise<CommandEnd> {
  const end = await finish(stage, ['npm', ...args], userEnv());
  expect(end, end.stderr).toMatchObject({ code: 0 });
  return end;
}

describe('a clone that was not built', () => {
  it('installs a working kv from its git URL', async () => {
    await npm('install', '--prefix', app, '--allow-git=root', `git+file://${clone}`);
    await expectWorkingKv(stage, app);
  });

  it('packs into a package that installs a working kv', async () => {
    await npm('pack', clone, '--pack-destination', stage.dir);
    await npm('install', '--prefix', app, join(stage.dir, PACKAGE_FILE));
    await expectWorkingKv(stage, app);
  });

  it('installs without development dependencies, and says that it is not built', async () => {
    const { stderr } = await npm('ci', '--prefix', clone, '--omit=dev');
    expect(stderr).toContain('kv is not built');
  });
});
