import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { finish } from '../../support/processes/installed-kv.js';
import { Stage } from '../../support/processes/stage.js';
import { ROOT } from '../../support/processes/staged-process.js';
import { endLocalCluster } from './local-cluster.js';

const PROGRAM = `
import { connect } from ${JSON.stringify(join(ROOT, 'dist/client/package-entry.js'))};
const kv = await connect();
console.log((await kv.status()).cluster);
await kv.close();`;

it('connect() without an address finds the local cluster', async () => {
  const stage = new Stage();
  const dir = join(stage.dir, 'kv/dev');
  onTestFinished(async () => {
    await endLocalCluster(dir);
    await stage.clear();
  });
  expect((await stage.command(['dev', 'up', '--nodes', '1', '--dir', dir])).code).toBe(0);
  const command = [process.execPath, '--input-type=module', '--eval', PROGRAM];
  const end = await finish(stage, command, { XDG_STATE_HOME: stage.dir });
  expect(end).toMatchObject({ code: 0, stdout: 'dev\n' });
});
