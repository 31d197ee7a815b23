import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { nodeArguments } from '../../support/processes/real-node.js';
import { SmallDisk } from '../../support/processes/small-disk.js';
import { Stage, type CommandEnd } from '../../support/processes/stage.js';

const MIB = 1024 * 1024;
const RESERVE_BYTES = 24 * MIB;
const stage = new Stage();
const cluster = new RealCluster(stage);
let disk: SmallDisk;

beforeAll(async () => {
  disk = await SmallDisk.mount(stage, 'disk', 128 * MIB);
  const flags = ['--init', '--data-dir', join(disk.dir, 'n1')];
  await cluster.adopt('n1', disk.kv(nodeArguments(stage, 'n1', flags)));
  await cluster.settled();
  const client = cluster.client();
  for (let key = 0; key < 200; key++) await client.put(`k${key}`, randomBytes(100_000));
  await client.close();
});

afterAll(() => stage.clear());

const backUp = (...args: string[]): Promise<CommandEnd> =>
  stage.command(['backup', 'create', ...args, '-e', cluster.endpoints()]);

it('a backup fails while its mount is gone, and writes nothing beneath it', async () => {
  disk.leaveFree(RESERVE_BYTES + 60 * MIB);
  const [links, mount] = [join(disk.dir, 'links'), join(disk.dir, 'nfs')];
  mkdirSync(join(disk.outside, 'nfs'));
  disk.run(['mount', '-t', 'tmpfs', 'tmpfs', mount]);
  expect(await backUp(links, '--to', mount)).toMatchObject({ code: 0 });
  disk.run(['umount', mount]);
  for (const args of [[links, '--to', mount], [mount]])
    expect((await backUp(...args)).stderr).toContain('is no longer on the mount');
  expect(readdirSync(join(disk.outside, 'nfs'))).toEqual([]);
  rmSync(join(disk.outside, 'n1', 'BACKUP-MOUNTS'));
  expect(await backUp(mount)).toMatchObject({ code: 0 });
});

it('a copy keeps the reserve of the data disk under another device number', async () => {
  const names = ['lower', 'upper', 'work', 'overlay'];
  for (const name of names) mkdirSync(join(disk.outside, name));
  const options = names.slice(0, 3).map((name) => `${name}dir=${join(disk.dir, name)}`);
  const overlay = join(disk.dir, 'overlay');
  disk.run(['mount', '-t', 'overlay', 'overlay', '-o', options.join(), overlay]);
  disk.leaveFree(RESERVE_BYTES + 10 * MIB);
  expect((await backUp(overlay)).stderr).toContain('is on the data disk of a node');
  await expect.poll(() => disk.freeBytes).toBeGreaterThan(RESERVE_BYTES + 9 * MIB);
});

it('a node below its reserve still backs up to another disk', async () => {
  disk.leaveFree(RESERVE_BYTES - 4 * MIB);
  expect(await backUp(join(stage.dir, 'elsewhere'))).toMatchObject({ code: 0 });
});
