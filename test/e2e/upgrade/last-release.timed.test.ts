import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { FeedCopy } from '../../../bench/faults/availability/feed-copy.js';
import { EARLIER_RELEASES } from '../../../src/core/releases.js';
import { RELEASES } from '../../support/processes/earlier-build.js';
import { WarmStage } from '../../support/processes/warm-stage.js';
import { CURRENT_FORMATS, formats, RollingUpgrade } from './rolling-upgrade.js';

const [{ release, metadata }] = EARLIER_RELEASES;
/** The metadata and data formats of the old nodes. */
const format = `${metadata}/2`;

let stage: WarmStage;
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

/** Restarts a node, which misses some writes and one transaction across hash tags. */
async function restart(name: string, commit?: string): Promise<void> {
  await upgrade.stop(name);
  await kv('txn --add counter=1 --add debt=-1 -n locks', name === 'n3' ? 'n1' : 'n3');
  additions += 1;
  await upgrade.start(name, commit);
}

describe('a rolling upgrade from the last release under load', () => {
  const commit = RELEASES[release];
  const following = new AbortController();
  let copy: FeedCopy;

  beforeAll(async () => {
    stage = new WarmStage();
    backups = join(stage.dir, 'backups');
    additions = 0;
    upgrade = await RollingUpgrade.from(commit, stage);
    await old('namespace create locks --mode serial', 'n1');
    await old('namespace create carts --mode siblings', 'n1');
    await kv('put cart milk -n carts', 'n1');
    return () => upgrade.close();
  });

  afterAll(() => stage.clear());

  it('shows the same progress through a new and an old node', async () => {
    await restart('n1');
    for (const view of await Promise.all([upgrade.progress('n1'), upgrade.progress('n2')])) {
      expect(formats(view)).toEqual([CURRENT_FORMATS, format, format]);
      expect(view.nodes.map((node) => node.upgrade === 'done')).toEqual([true, false, false]);
      expect(view.code).toBe(5);
    }
    expect(await old('status', 'n1')).toContain('3 up');
  });

  it.each(['n1', 'n2'])('does not let %s finish the upgrade yet', async (name) => {
    const end = await stage.command(['cluster', 'upgrade', '--finish', '-e', upgrade.at(name)]);
    expect(end.stderr).toContain('n2 n3 run an older version');
    expect(end.code).toBe(6);
  });

  it('turns a change feed on while both releases run', async () => {
    await kv('namespace alter default --changes 1h', 'n1');
    copy = new FeedCopy(upgrade.client, 'default', following);
    await expect.poll(() => copy.changes, { timeout: 60_000 }).toBeGreaterThan(0);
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

  it('shows that the upgrade is unfinished, until it is finished under load', async () => {
    expect(await kv('status', 'n1')).toContain('kv cluster upgrade --finish');
    await kv('cluster upgrade --finish', 'n2');
    expect(await upgrade.progress('n2')).toMatchObject({ finished: true });
    expect(await kv('status', 'n2')).not.toContain('upgrade');
  });

  it('fails no operation and loses nothing', async ({ annotate }) => {
    await annotate(`none failed of ${await upgrade.expectNoLoss()}`);
    expect(await upgrade.progress('n3')).toMatchObject({ complete: true, code: 0 });
    expect((await kv('get counter -n locks', 'n3')).trim()).toBe(String(additions));
    expect((await kv('get debt -n locks', 'n3')).trim()).toBe(String(-additions));
    expect(await kv('get cart -n carts', 'n3')).toContain('milk');
    await kv('storage verify', 'n1');
    const { code, stderr } = await stage.command(['backup', 'verify', backups]);
    expect(code, stderr).toBe(0);
  });

  it('gives a consumer every change through all restarts', async () => {
    expect(await copy.differences()).toEqual([]);
    expect(following.signal.reason).toBeUndefined();
  });
});
