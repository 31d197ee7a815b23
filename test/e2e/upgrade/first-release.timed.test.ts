import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RELEASES } from '../../support/processes/earlier-build.js';
import type { CommandEnd } from '../../support/processes/stage.js';
import { WarmStage } from '../../support/processes/warm-stage.js';
import { testAuthority, writeTlsDir } from '../../support/security/certificates.js';
import { CURRENT_FORMATS, formats, RollingUpgrade } from './rolling-upgrade.js';

/** The first release: metadata format 4 and data format 1. */
const FIRST = RELEASES['0.1.0'];
/** The last commit with metadata format 5. */
const PREVIOUS = 'e0a01598447d35a8d5f31712d159f77337ef09e6';

const stage = new WarmStage();
let upgrade: RollingUpgrade;

beforeAll(async () => {
  upgrade = await RollingUpgrade.from(FIRST, stage);
  const authority = await testAuthority();
  writeTlsDir(stage.dir, await authority.user('admin'), 'admin');
  for (const name of ['n1', 'n2', 'n3'])
    writeTlsDir(join(stage.dir, name, 'tls'), await authority.node(name));
  return () => upgrade.client.close();
});

afterAll(() => stage.clear());

/** Runs a command line through a node: with TLS as admin through n1, the first to be upgraded. */
function kv(line: string, through: string): Promise<CommandEnd> {
  const login = through === 'n1' ? ['--ca', 'ca.crt', '--cert', 'admin.crt'] : [];
  return stage.command([...line.split(' '), '-e', upgrade.at(through), ...login], {
    cwd: stage.dir,
  });
}

const WAITING = [
  'namespace create locks --mode serial',
  'namespace create carts --mode siblings',
  'scan --count',
  `backup create ${join(stage.dir, 'backups')}`,
  'user create ana --no-password',
  'security audit --data writes',
  'security stage optional',
];

describe('a rolling upgrade from the first release under load', () => {
  it('warns beforehand that the first restart cannot be undone', async () => {
    const { stdout, code } = await stage.command(['cluster', 'upgrade', '-e', upgrade.at('n1')]);
    expect(stdout).toContain('0 of 3 nodes upgraded');
    expect(stdout).toMatch(/restart n1 .* cannot be undone/);
    expect(code).toBe(0);
  });

  it('shows the same progress through a new and an old node', async () => {
    await upgrade.stop('n1');
    await upgrade.start('n1');
    for (const view of await Promise.all([upgrade.progress('n1'), upgrade.progress('n2')])) {
      expect(formats(view)).toEqual([CURRENT_FORMATS, '4/1', '4/1']);
      const waits = view.features.map(({ waitsFor }) => waitsFor.join());
      expect(new Set(waits)).toEqual(new Set(['n2,n3']));
      // The list also has the build of metadata format 5, which was not released.
      expect(view.downgrades.map(({ possible }) => possible)).toEqual([
        ...Object.keys(RELEASES).map(() => 'yes'),
        'no',
      ]);
      expect(view.code).toBe(5);
    }
  });

  it.each(WAITING.map((line) => [line.replace(stage.dir, 'DIR'), line]))(
    'refuses kv %s through either, and names an old node',
    async (_, line) => {
      for (const { code, stderr } of await Promise.all([kv(line, 'n1'), kv(line, 'n2')])) {
        expect(stderr).toMatch(/(n2|n3|:\d+) runs? an older version of kv/);
        expect(stderr).toContain('kv cluster upgrade');
        expect(code).toBe(6);
      }
    },
  );

  it('reads the audit log of a new node through an old one', async () => {
    await kv('node resume n1', 'n1');
    const { stdout, stderr } = await kv('events --audit', 'n2');
    expect(stdout).toContain('node.resume (by admin');
    expect(stderr).toContain('n3: its older version of kv has no audit log');
  });

  it('lets the old command line use a new node', async () => {
    const status = await upgrade.oldCommand(['status', '-e', upgrade.at('n1')]);
    expect(status.stdout).toContain('3 up');
    expect(
      await upgrade.oldCommand(['namespace', 'create', 'plain', '-e', upgrade.at('n1')]),
    ).toMatchObject({
      code: 0,
    });
  });

  it('does not guess the version of a node that is down', async () => {
    await upgrade.stop('n2');
    const view = await upgrade.progress('n3');
    await upgrade.start('n2');
    expect(formats(view)).toEqual([CURRENT_FORMATS, '?/?', '4/1']);
    expect(view.features[0]).toMatchObject({ waitsFor: ['n3'], unconfirmed: ['n2'] });
  });

  it('lets a node go back to metadata format 5 while no newer entry exists', async () => {
    await upgrade.stop('n2');
    await upgrade.start('n2', PREVIOUS);
    expect(formats(await upgrade.progress('n2'))).toEqual([CURRENT_FORMATS, '5/2', '4/1']);
    await upgrade.stop('n2');
    await upgrade.start('n2');
  });

  it('fails no operation and loses nothing', async () => {
    await upgrade.stop('n3');
    await upgrade.start('n3');
    await upgrade.expectNoLoss();
    expect(await upgrade.progress('n3')).toMatchObject({ complete: true, code: 0 });
  });

  it('then offers every feature, which closes the way back', async () => {
    for (const line of WAITING) {
      const { code, stderr } = await kv(line, 'n1');
      expect(code, stderr).toBe(0);
    }
    expect((await kv('events --audit --by admin --outcome ok', 'n1')).stdout).toMatch(
      /backup.create \S+backups [^]* security.stage optional/,
    );
    const live = [...upgrade.expected.values()].filter((value) => value !== undefined);
    expect(await upgrade.client.scan().count()).toBe(live.length + upgrade.load.keys().length);
    expect(
      (await upgrade.progress('n2')).downgrades.slice(-2).map(({ possible }) => possible),
    ).toEqual(['no', 'no']);
    for (const command of ['status', 'events'])
      expect(await upgrade.oldCommand([command, '-e', upgrade.at('n1')])).toMatchObject({
        code: 0,
      });
  });
});
