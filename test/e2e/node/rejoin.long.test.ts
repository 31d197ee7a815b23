import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { spawnNode, startNode } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';
import { unusedAddress } from '../../support/processes/unused-address.js';
import { testAuthority, writeTlsDir } from '../../support/security/certificates.js';
import { issueTime } from '../../../src/cli/security/authority.js';

const POLL = { timeout: 40_000, interval: 250 };
const authority = await testAuthority();
const stage = new Stage();

afterAll(() => stage.clear());

async function install(name: string): Promise<string[]> {
  await issueTime();
  return [
    '--tls-dir',
    writeTlsDir(join(stage.dir, `tls-${name}`), await authority.node(name), 'node'),
  ];
}

it('--rejoin is refused without --join and --tls-dir', async () => {
  const { code, stderr } = await stage.command(['node', 'config', '--rejoin']);
  expect(code).toBe(78);
  expect(stderr).toContain('--rejoin needs');
});

it('a standby is ready only once its name is free, and keeps its old data when it rejoins', async () => {
  const { ready } = await startNode(stage, 'n1', ['--init', ...(await install('n1'))]);
  const login = writeTlsDir(join(stage.dir, 'login'), await authority.user('admin'), 'admin');
  const kv = (command: string) =>
    stage.command(
      `${command} -e ${ready.listen} --ca ${login}/ca.crt --cert ${login}/admin.crt`.split(' '),
    );
  const http = await unusedAddress();
  const flags = [
    '--rejoin',
    '--join',
    ready.listen,
    '--http-listen',
    http,
    ...(await install('n2')),
  ];
  const state = async (): Promise<string> => await (await fetch(`http://${http}/readyz`)).text();
  const first = await startNode(stage, 'n2', flags);
  expect(await kv('put a 1')).toMatchObject({ code: 0 });
  first.process.signal('SIGTERM');
  await first.process.ended;

  expect(await kv('security revoke n2 --confirm n2')).toMatchObject({ code: 0 });
  const empty = spawnNode(stage, 'n2', [...flags, '--data-dir', join(stage.dir, 'empty')]);
  expect(await empty.line(/standing by/)).not.toContain('not a member');
  await expect.poll(state, POLL).toContain('waits to rejoin');
  const remove = 'node remove n2 --confirm n2 --checks skip';
  await expect.poll(() => kv(`${remove} --dry-run`), POLL).toMatchObject({ code: 0 });
  expect(await state()).toContain('waits to rejoin');
  expect(await kv(remove)).toMatchObject({ code: 0 });
  await expect.poll(state, POLL).toBe('ready\n');
  await empty.kill();

  const removed = spawnNode(stage, 'n2', flags);
  await expect.poll(state, POLL).toBe('ready\n');
  await install('n2');
  await removed.line(/the plan to add n2 has started/);
  expect(readdirSync(join(stage.dir, `n2.removed-${first.ready.nodeId}`))).toContain(
    'identity.json',
  );
});
