import { afterAll, beforeAll, expect, it } from 'vitest';
import { startNode } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';

const stage = new Stage();
const HOST = ['--host', 'm1'];
let address: string;

const kv = (line: string) => stage.command(['-e', address, ...line.split(' ')]);

beforeAll(async () => {
  address = (await startNode(stage, 'n1', ['--init', ...HOST])).ready.listen;
  await startNode(stage, 'n2', ['--join', address, ...HOST]);
});

afterAll(() => stage.clear());

it('takes connection and output flags before the command', async () => {
  expect(await kv('put -- -k v')).toMatchObject({ code: 0 });
  const get = await stage.command([`--endpoint=${address}`, '-n', 'default', 'get', '--', '-k']);
  expect(get).toMatchObject({ code: 0, stdout: 'v' });
  const list = await stage.command(['--json', '--endpoint', address, 'node', 'list']);
  expect(JSON.parse(list.stdout)).toMatchObject({ command: 'node list' });
});

it('shows the examples before the flags', async () => {
  const { stdout } = await stage.command(['get', '--help']);
  expect(stdout.match(/^[A-Z]+$/gm)?.slice(0, 3)).toEqual(['USAGE', 'EXAMPLES', 'ARGUMENTS']);
});

it('names the confirmation that a command takes', async () => {
  expect(await kv('node decommission n2 --yes')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('--confirm NAME') as string,
  });
  expect((await kv('node join n2 --confirm n2')).stderr).toContain('confirmed with --yes');
});

it('marks a drained node', async () => {
  expect(await kv('node drain n2')).toMatchObject({ code: 0 });
  expect((await kv('node list')).stdout).toMatch(/^! n2 +drained /m);
  expect(await kv('node resume n2')).toMatchObject({ code: 0 });
});

it('lists a dropped namespace once, by its name', async () => {
  await kv('namespace create orders');
  await kv('namespace drop orders --confirm orders');
  expect((await kv('events')).stdout.match(/namespace \S+ is dropped/g)).toEqual([
    'namespace orders is dropped',
  ]);
  expect((await kv('events --node n2')).stdout).toContain('namespace orders is dropped');
});

it('warns when a node joins a cluster of one host', async () => {
  const flags = ['--join', address, ...HOST];
  // With fewer nodes than replicas, the node would not wait.
  await kv('namespace alter default --replication 2 --yes');
  const waiting = stage.kv([
    'node',
    'start',
    '--name',
    'n3',
    '--listen',
    '127.0.0.1:0',
    ...flags,
    '--data-dir',
    `${stage.dir}/n3`,
  ]);
  await waiting.line(/kv node join/);
  const plan = await kv('node join n3 --dry-run');
  expect(plan.code).toBe(0);
  expect(plan.stdout).toMatch(/all nodes are on host m1/);
});
