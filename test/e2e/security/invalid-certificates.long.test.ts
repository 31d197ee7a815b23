import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { spawnNode, startNode } from '../../support/processes/real-node.js';
import { startRouter } from '../../support/processes/real-router.js';
import { Stage } from '../../support/processes/stage.js';
import { unusedAddress } from '../../support/processes/unused-address.js';
import { testAuthority, writeTlsDir } from '../../support/security/certificates.js';

const POLL = { timeout: 40_000, interval: 250 };
const authority = await testAuthority();
let stage: Stage;

beforeEach(() => void (stage = new Stage()));
afterEach(() => stage.clear());

async function install(
  kind: 'node' | 'router',
  name: string,
  lifetimeMs?: number,
): Promise<string[]> {
  const files = await authority[kind](name, { lifetimeMs });
  return ['--tls-dir', writeTlsDir(join(stage.dir, `tls-${name}`), files, kind)];
}

it('a node and a router are not ready from the expiry of their certificates until the renewal', async () => {
  const node = await startNode(stage, 'n1', ['--init', ...(await install('node', 'n1'))]);
  const router = await startRouter(stage, 'r', [
    '--join',
    node.ready.listen,
    ...(await install('router', 'r')),
  ]);
  const states = (): Promise<string[]> =>
    Promise.all(
      [node, router].map(async ({ ready }) => (await fetch(`http://${ready.http}/readyz`)).text()),
    );
  const renew = async (lifetimeMs?: number): Promise<void> => {
    await install('node', 'n1', lifetimeMs);
    await install('router', 'r', lifetimeMs);
    for (const { process } of [node, router]) process.signal('SIGHUP');
  };

  await renew(6_000);
  await expect
    .poll(states, POLL)
    .toEqual(
      ['node', 'router'].map((kind): unknown =>
        expect.stringContaining(`this ${kind} has expired`),
      ),
    );
  await renew();
  await expect.poll(states, POLL).toEqual(['ready\n', 'ready\n']);
});

it('a revoked node shows as revoked while it is down, and every kind of start exits with 77', async () => {
  const { ready } = await startNode(stage, 'n1', ['--init', ...(await install('node', 'n1'))]);
  const tls = await install('node', 'n2');
  await (await startNode(stage, 'n2', ['--join', ready.listen, ...tls])).process.kill();
  const login = writeTlsDir(join(stage.dir, 'login'), await authority.user('admin'), 'admin');
  const kv = async (command: string): Promise<string> => {
    const run = stage.kv([
      ...command.split(' '),
      '-e',
      ready.listen,
      '--ca',
      join(login, 'ca.crt'),
      '--cert',
      join(login, 'admin.crt'),
    ]);
    await run.ended;
    return run.stdout;
  };
  await kv('security revoke n2 --confirm n2');

  expect.soft(await kv('security status')).toMatch(/^n2 .* revoked /m);
  expect.soft(await kv('security status --json')).toContain('"certificateFault": "revoked"');
  const seeds = ['--join', `${await unusedAddress()},${ready.listen}`];
  const empty = ['--data-dir', join(stage.dir, 'empty'), ...seeds];
  for (const flags of [empty, ['--init', ...empty], seeds, []]) {
    const start = spawnNode(stage, 'n2', [...tls, ...flags]);
    expect(await start.ended).toMatchObject({ code: 77 });
    expect(start.stderr).toContain('revoked');
  }
});
