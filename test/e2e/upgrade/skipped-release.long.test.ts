import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connect } from '../../../src/client/grpc/connect.js';
import { earlierBuild, libraryFor, RELEASES } from '../../support/processes/earlier-build.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { WarmStage } from '../../support/processes/warm-stage.js';

const REFUSAL = /runs a release before kv [\d.]+, .* or stop them all and upgrade them together/;
const NAMES = ['n1', 'n2', 'n3'];

// The first shares this release's wire version, and the second does not.
describe.each(['0.9.0', '0.4.0'] as const)('a cluster of release %s', (release) => {
  const stage = new WarmStage();
  const cluster = new RealCluster(stage);
  const at = (name: string): string => cluster.node(name).ready.listen;
  let launcher: string;

  beforeAll(async () => {
    launcher = await earlierBuild(RELEASES[release]);
    await cluster.startNode('n1', ['--init'], launcher);
    for (const name of NAMES.slice(1))
      await cluster.startNode(name, ['--join', at('n1')], launcher);
    await using kv = await (await libraryFor(release)).connect(at('n1'), { timeoutMs: 30_000 });
    await kv.put('k', 'old', { level: 'all' });
  });

  afterAll(() => stage.clear());

  it("is refused by this release's library", async () => {
    await expect(connect(cluster.endpoints())).rejects.toMatchObject({
      code: 'KV_FORMAT_UNKNOWN',
      message: expect.stringMatching(REFUSAL) as unknown,
    });
  });

  it.each(['get k', 'put k new', 'scan', 'hot', 'status', 'namespace create a', 'cluster upgrade'])(
    'is refused by kv %s',
    async (line) => {
      const { code, stderr } = await stage.command([...line.split(' '), '-e', at('n1')]);
      expect(stderr).toMatch(REFUSAL);
      expect(code).toBe(78);
    },
  );

  it('is refused by a router, and by a node that would join it', async () => {
    const flags = ['--listen', '127.0.0.1:0', '--http-listen', '127.0.0.1:0', '--join', at('n1')];
    const router = stage.kv(['router', ...flags]);
    await router.line(REFUSAL);
    await router.kill();
    const node = stage.kv(['node', 'start', '--data-dir', `${stage.dir}/n4`, ...flags]);
    expect(await node.ended).toMatchObject({ code: 78 });
    expect(node.stderr).toMatch(REFUSAL);
  });

  it('stops a rolling upgrade at its first node, which can go back', async () => {
    await cluster.node('n1').process.stop();
    const upgraded = cluster.respawn('n1');
    expect(await upgraded.ended).toMatchObject({ code: 78 });
    expect(upgraded.stderr).toMatch(REFUSAL);
    await cluster.restart('n1', [], launcher);
  });

  it('upgrades with its nodes stopped, and tells one that was left behind', async () => {
    await Promise.all(NAMES.map((name) => cluster.node(name).process.stop()));
    await Promise.all(['n1', 'n2'].map((name) => cluster.restart(name)));
    const behind = cluster.respawn('n3', [], launcher);
    await behind.line(REFUSAL);
    await cluster.node('n2').process.stop();
    await cluster.restart('n2');
    await using kv = await connect([at('n3'), at('n1'), at('n2')], { timeoutMs: 30_000 });
    expect((await kv.get('k')).text()).toBe('old');

    await behind.stop();
    await cluster.restart('n3');
    await cluster.settled();
  });

  it("then refuses that release's router", async () => {
    const flags = ['--listen', '127.0.0.1:0', '--http-listen', '127.0.0.1:0', '--join', at('n1')];
    await stage.run([process.execPath, launcher, 'router', ...flags]).line(REFUSAL);
  });
});
