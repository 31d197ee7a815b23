import { createHash } from 'node:crypto';
import { closeSync, openSync, readdirSync, readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import type { StatusView } from '../../../src/core/views/status-views.js';
import { eachAtOnce } from '../../../src/stdx/at-once.js';
import { earlierBuild, LAST_RELEASE, RELEASES } from '../../support/processes/earlier-build.js';
import { QuorumLoad } from '../../support/processes/quorum-load.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { FAST_GOSSIP } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';

const KEYS = Array.from({ length: 1_200 }, (_, i) => `key${i}`);
const DELETED = Array.from({ length: 100 }, (_, i) => `deleted${i}`);
const MB = 1_000_000;
const WAIT = { timeout: 90_000, interval: 200 };

let stage: Stage;
let cluster: RealCluster;
let client: KvClient;
let load: QuorumLoad;

/** 10 KB, of which Snappy keeps the first half as it is. */
function valueOf(key: string): Buffer {
  const noise = createHash('shake128', { outputLength: 5_000 }).update(key).digest();
  return Buffer.concat([noise, Buffer.alloc(5_000)]);
}

async function kv(line: string): Promise<void> {
  const end = await stage.command([...line.split(' '), '-e', cluster.node('n1').ready.listen]);
  expect(end.code, `${line}: ${end.stderr}`).toBe(0);
}

const bytesOn = (name: string, { nodes }: StatusView): number =>
  nodes.find((node) => node.name === name)?.report?.loadBytes ?? 0;

const planOf = async () => (await client.askAny((node, ms) => node.topology(ms))).plan;

/** Waits until n4 holds this much, and returns what it holds. */
async function copied(bytes: number): Promise<number> {
  return bytesOn('n4', await cluster.until('n4', (status) => bytesOn('n4', status) >= bytes));
}

/** Does not wait for the warm-up, during which the join would finish. */
async function killAndStart(name: string, flags: readonly string[] = []): Promise<void> {
  await cluster.node(name).process.kill();
  await cluster.respawn(name, flags).line(/serving clients on/);
}

/** Flips a byte in the values of these keys, in a node's log. */
function damage(name: string, keys: readonly string[]): void {
  const folder = join(stage.dir, name, 'log-0');
  let left = keys.length;
  for (const file of readdirSync(folder).filter((one) => one.endsWith('.seg'))) {
    const [bytes, descriptor] = [
      readFileSync(join(folder, file)),
      openSync(join(folder, file), 'r+'),
    ];
    for (const at of keys.map((key) => bytes.indexOf(valueOf(key).subarray(100, 132))))
      if (at >= 0) left -= writeSync(descriptor, Uint8Array.of(~bytes[at]!), 0, 1, at);
    closeSync(descriptor);
  }
  expect(left).toBe(0);
}

/** Checks each owner's own copy, with no help from read repair. */
async function expectWholeCopies(owners: RegExp): Promise<void> {
  await eachAtOnce([...KEYS, ...DELETED], 16, async (key) => {
    const query = { offline: false };
    const view = await client.askAny((node, ms) => node.owners(Buffer.from(key), query, ms));
    const checked = view.replicas.filter(({ node }) => owners.test(node));
    const wanted = DELETED.includes(key) ? 'tombstone' : 'present';
    expect(checked.filter(({ copy }) => copy !== wanted)).toEqual([]);
  });
}

beforeAll(async () => {
  stage = new Stage();
  cluster = new RealCluster(stage, FAST_GOSSIP);
  const launcher = await earlierBuild(RELEASES[LAST_RELEASE]);
  const seed = ['--join', (await cluster.startNode('n3', ['--init'], launcher)).ready.listen];
  await Promise.all(['n1', 'n2'].map((name) => cluster.startNode(name, seed)));
  await cluster.settled();
  await Promise.all([kv('namespace alter default --compression snappy'), kv('stream limit 1MiB')]);
  client = cluster.client();
  await eachAtOnce(KEYS, 32, async (key) => {
    await client.put(key, valueOf(key), { level: 'all' });
  });
  await client.deleteMany(DELETED, { level: 'all' });
  load = new QuorumLoad(client, 1);
  await cluster.startNode('n4', seed);
});

afterAll(async () => {
  await client.close();
  await stage.clear();
});

it(
  'a join under load outlasts kills, damaged values, a full disk and a source of the last release',
  { timeout: 180_000 },
  async () => {
    damage('n1', KEYS.slice(0, 40));
    await kv('node join n4 --yes --detach --checks enabled');
    await copied(1 * MB);
    await killAndStart('n2');
    const held = await copied(3 * MB);
    await killAndStart('n4', ['--disk-reserve', '1000TiB']);
    await vi.waitFor(async () => expect((await planOf())?.waitsFor).toContain('disk'), WAIT);
    expect(await copied(0)).toBeGreaterThanOrEqual(held);
    await killAndStart('n4');
    let movedBytes = 0;
    await vi.waitFor(async () => {
      const plan = await planOf();
      movedBytes = Math.max(movedBytes, plan?.progress?.movedBytes ?? 0);
      expect(plan).toBeUndefined();
    }, WAIT);
    expect(movedBytes).toBeLessThan((await copied(0)) + held / 2);
    const metrics = await fetch(`http://${cluster.node('n1').ready.http}/metrics`);
    expect(await metrics.text()).toMatch(/^kv_store_corrupt_records_total\S* [1-9]/m);
    await expectWholeCopies(/n4/);
  },
);

it('the node of the last release gets its share of a decommission, and no write is lost', async () => {
  await kv('stream limit 1GiB');
  await kv('node decommission n2 --confirm n2 --checks enabled');
  await expectWholeCopies(/n3|n4/);
  await load.stop();
  expect(await load.lost()).toEqual([]);
  await eachAtOnce(KEYS, 32, async (key) => {
    const { value } = await client.get(key);
    expect(value !== undefined && valueOf(key).equals(value)).toBe(true);
  });
});
