import { afterAll, beforeAll, expect, it } from 'vitest';
import { earlierBuild, LAST_RELEASE, RELEASES } from '../../support/processes/earlier-build.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { WarmStage } from '../../support/processes/warm-stage.js';

const FINISH = 'kv cluster upgrade --finish';
const NAMES = ['n1', 'n2', 'n3'];

const stage = new WarmStage();
const cluster = new RealCluster(stage);
const at = (name: string): string => cluster.node(name).ready.listen;
const kv = (line: string) => stage.command([...line.split(' '), '-e', at('n2')]);
let launcher: string;

// An earlier release creates the cluster, and nobody finishes its upgrade to the last.
beforeAll(async () => {
  const first = await earlierBuild(RELEASES['0.9.0']);
  launcher = await earlierBuild(RELEASES[LAST_RELEASE]);
  await (await cluster.startNode('n1', ['--init'], first)).process.stop();
  await cluster.restart('n1', [], launcher);
  for (const name of NAMES.slice(1)) await cluster.startNode(name, ['--join', at('n1')], launcher);
  await cluster.settled();
  expect(await kv('put k old --consistency all --timeout 30s')).toMatchObject({ code: 0 });
});

afterAll(() => stage.clear());

it('the commands name the finish of the last upgrade, and restart no node', async () => {
  expect((await kv('cluster upgrade')).stdout).toContain(FINISH);
  const { code, stderr } = await kv('cluster restart --dry-run');
  expect(stderr).toContain(FINISH);
  expect(code).toBe(78);
});

it('a new node does not join', async () => {
  const ports = ['--listen', '127.0.0.1:0', '--http-listen', '127.0.0.1:0'];
  const flags = ['--data-dir', `${stage.dir}/n4`, '--join', at('n1'), ...ports];
  const node = stage.kv(['node', 'start', ...flags]);
  expect(await node.ended).toMatchObject({ code: 78 });
  expect(node.stderr).toContain(FINISH);
  expect((await kv('node list')).stdout).not.toContain('joining');
});

it('an upgraded node exits, goes back with its data, and rolls after the finish', async () => {
  await cluster.node('n1').process.stop();
  const upgraded = cluster.respawn('n1');
  expect(await upgraded.ended).toMatchObject({ code: 78 });
  expect(upgraded.stderr).toContain(FINISH);

  await cluster.restart('n1', [], launcher);
  await cluster.settled();
  expect(await kv('storage verify --node n1')).toMatchObject({ code: 0 });
  expect(await kv('cluster upgrade --finish')).toMatchObject({ code: 0 });

  await cluster.node('n1').process.stop();
  await cluster.restart('n1');
  await cluster.settled();
  expect((await kv('get k --consistency all --timeout 30s')).stdout).toContain('old');
});
