import { copyFileSync, mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { earlierBuild, LAST_RELEASE, RELEASES } from '../support/processes/earlier-build.js';
import { RealCluster } from '../support/processes/real-cluster.js';
import { WarmStage } from '../support/processes/warm-stage.js';

const stage = new WarmStage();
let cluster: RealCluster;

beforeAll(async () => {
  cluster = await RealCluster.start(stage, 3);
  for (const flags of ['locks --mode serial', 'carts --mode siblings', 'fed --changes 1h']) {
    const line = `namespace create ${flags} -e ${cluster.endpoints()}`;
    const { code, stderr } = await stage.command(line.split(' '));
    expect(code, stderr).toBe(0);
  }
});

afterAll(() => stage.clear());

it('the library of the last release works against nodes of this build', async () => {
  const release = LAST_RELEASE;
  // The program imports `kv` by its name, as an application with that release does.
  const app = join(stage.dir, release);
  mkdirSync(join(app, 'node_modules'), { recursive: true });
  symlinkSync(join(await earlierBuild(RELEASES[release]), '../..'), join(app, 'node_modules/kv'));
  copyFileSync(new URL('program.mjs', import.meta.url), join(app, 'program.mjs'));
  await using kv = cluster.client();
  await kv.put(`${release}:newer`, 'from this build', { timeoutMs: 30_000 });

  const args = ['program.mjs', cluster.endpoints(), release];
  const program = stage.run([process.execPath, ...args], { cwd: app });
  expect((await program.ended).code, program.stderr).toBe(0);
  expect(program.stdout).toBe('passed\n');
  expect((await kv.get(`${release}:older`)).text()).toBe(`from ${release}`);
});
