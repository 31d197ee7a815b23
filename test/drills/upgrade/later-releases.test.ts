import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RELEASES } from '../../support/processes/earlier-build.js';
import { Stage } from '../../support/processes/stage.js';
import { formats, RollingUpgrade } from './rolling-upgrade.js';

/** Each release, and the metadata and data formats of its nodes. */
const FORMATS = [
  ['0.2.0', '6/2'],
  ['0.3.0', '7/2'],
  ['0.4.0', '8/2'],
] as const;

let stage: Stage;
let backups: string;
let upgrade: RollingUpgrade;
let additions: number;

async function old(line: string, through: string): Promise<string> {
  const end = await upgrade.oldCommand([...line.split(' '), '-e', upgrade.at(through)]);
  expect(end.code, `${line}: ${end.stderr}`).toBe(0);
  return end.stdout;
}

async function kv(line: string, through: string): Promise<string> {
  const end = await stage.command([...line.split(' '), '-e', upgrade.at(through)]);
  expect(end.code, `${line}: ${end.stderr}`).toBe(0);
  return end.stdout;
}

/** Restarts a node, which misses some writes and one addition in serial mode. */
async function restart(name: string, commit?: string): Promise<void> {
  await upgrade.stop(name);
  await kv('add counter 1 -n locks', name === 'n3' ? 'n1' : 'n3');
  additions += 1;
  await upgrade.start(name, commit);
}

describe.each(FORMATS)('a rolling upgrade from release %s under load', (release, format) => {
  const commit = RELEASES[release];

  beforeAll(async () => {
    stage = new Stage();
    backups = join(stage.dir, 'backups');
    additions = 0;
    upgrade = await RollingUpgrade.from(commit, stage);
    await old('namespace create locks --mode serial', 'n1');
    await old('namespace create carts --mode siblings', 'n1');
    await kv('put cart milk -n carts', 'n1');
    return () => upgrade.client.close();
  });

  afterAll(() => stage.clear());

  it('shows the same progress through a new and an old node', async () => {
    await restart('n1');
    for (const view of await Promise.all([upgrade.progress('n1'), upgrade.progress('n2')])) {
      expect(formats(view)).toEqual(['9/2', format, format]);
      expect(view.code).toBe(5);
    }
    expect(await old('status', 'n1')).toContain('3 up');
  });

  it('turns no change feed on while an older node runs', async () => {
    const line = `namespace alter default --changes 1h -e ${upgrade.at('n1')}`;
    const end = await stage.command(line.split(' '));
    expect(end.code).not.toBe(0);
    expect(end.stderr).toMatch(/upgrade/);
  });

  it.each(['n1', 'n2'])('lets %s drive a repair and a backup of both releases', async (driver) => {
    expect(await kv('repair -n default', driver)).toMatch(/ 0 failed; 0 partial/);
    expect(await kv(`backup create ${backups}`, driver)).toContain('every write acknowledged');
  });

  it('lets a node go back with what the new release stored', async () => {
    await restart('n1', commit);
    expect(formats(await upgrade.progress('n1'))).toEqual([format, format, format]);
    await old('storage verify --node n1', 'n1');
  });

  it.each(['n1', 'n2', 'n3'])('upgrades %s', async (name) => {
    await restart(name);
  });

  it('fails no operation and loses nothing', async () => {
    await upgrade.expectNoLoss();
    expect(await upgrade.progress('n3')).toMatchObject({ complete: true, code: 0 });
    expect((await kv('get counter -n locks', 'n3')).trim()).toBe(String(additions));
    expect(await kv('get cart -n carts', 'n3')).toContain('milk');
    await kv('storage verify', 'n1');
    const { code, stderr } = await stage.command(['backup', 'verify', backups]);
    expect(code, stderr).toBe(0);
  });
});
