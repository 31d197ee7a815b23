import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { nodeArguments } from '../../support/processes/real-node.js';
import { SmallDisk } from '../../support/processes/small-disk.js';
import { Stage } from '../../support/processes/stage.js';

const MIB = 1024 * 1024;
const RESERVE_BYTES = 24 * MIB;
const stage = new Stage();

afterEach(() => stage.clear());

it("a backup stops above the reserve of another node's disk, and counts as that node's pinned space", async () => {
  const disk = await SmallDisk.mount(stage, 'disk', 128 * MIB);
  const cluster = new RealCluster(stage);
  const start = (name: string, flags: readonly string[]) =>
    cluster.adopt(name, disk.kv(nodeArguments(stage, name, flags)));
  const { ready } = await start('n1', ['--init', '--data-dir', join(disk.dir, 'n1')]);
  await start('n2', ['--join', ready.listen]);
  await cluster.settled();
  const client = cluster.client();
  for (let key = 0; key < 200; key++)
    await client.put(`k${key}`, randomBytes(100_000), { level: 'all' });
  const dir = join(disk.dir, 'backups');
  const backUp = () => stage.command(['backup', 'create', dir, '-e', ready.listen]);

  disk.leaveFree(RESERVE_BYTES + 10 * MIB);
  const failed = await backUp();
  expect(failed.stderr).toContain('is on the data disk of a node');
  await expect.poll(() => disk.freeBytes).toBeGreaterThan(RESERVE_BYTES + 9 * MIB);
  await client.put('after', 'v', { level: 'all' });

  disk.leaveFree(RESERVE_BYTES + 40 * MIB);
  expect(await backUp()).toMatchObject({ code: 0 });
  const copiedBytes = async (): Promise<number | undefined> => {
    const { pinned } = await client.askNode(cluster.node('n1').client, (node, ms) =>
      node.storage(ms),
    );
    return pinned.find(({ path }) => path === dir)?.bytes;
  };
  await expect.poll(copiedBytes, { timeout: 90_000 }).toBeGreaterThan(19 * MIB);
  await client.close();
});
