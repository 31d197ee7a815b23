import { expect, it, onTestFinished } from 'vitest';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { Stage } from '../../support/processes/stage.js';

it(
  'a mirror goes on after the only endpoint of both sides has left',
  { timeout: 180_000 },
  async () => {
    const stage = new Stage();
    onTestFinished(() => stage.clear());
    const cluster = await RealCluster.start(stage, 2);
    const client = cluster.client();
    onTestFinished(() => client.close());
    const { listen } = cluster.node('n2').ready;
    const kv = async (line: string): Promise<void> =>
      expect(await stage.command([...line.split(' '), '-e', listen])).toMatchObject({ code: 0 });
    const arrives = async (key: string): Promise<void> => {
      await client.put(key, 'v', { namespace: 'shop' });
      await expect.poll(async () => (await client.get(key)).found, { timeout: 60_000 }).toBe(true);
    };
    await kv('namespace create shop --changes 1h');
    const mirror = `mirror -n shop --to-namespace default -f --cursor-file c -e ${listen} --to ${listen}`;
    stage.kv(mirror.split(' '), { cwd: stage.dir });
    await arrives('before');
    await kv('node decommission n2 --confirm n2 --checks skip');
    await cluster.node('n2').process.ended;
    await arrives('after');
  },
);
