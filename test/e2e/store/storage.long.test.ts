import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ERRORS } from '../../../src/core/errors.js';
import { LOG_FOLDER, SHARD_FOLDER } from '../../../src/store/format.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { nodeArguments } from '../../support/processes/real-node.js';
import { WarmStage } from '../../support/processes/warm-stage.js';

let stage: WarmStage;
let cluster: RealCluster;
let at: readonly string[];

beforeAll(async () => {
  stage = new WarmStage();
  cluster = await RealCluster.start(stage, 3);
  at = ['-e', cluster.node('n1').ready.listen];
  for (let i = 0; i < 5; i++) await stage.command(['put', `k${i}`, `v${i}`, '-c', 'all', ...at]);
  await stage.command(['delete', 'k0', '-c', 'all', ...at]);
});

afterAll(async () => {
  await stage.clear();
});

describe('the stores of a cluster', () => {
  it('are flushed, and shown with their tables', async () => {
    const flushed = await stage.json(['storage', 'flush', ...at]);
    expect(flushed.code).toBe(0);
    expect(flushed.document.result).toMatchObject({
      jobs: ['n1', 'n2', 'n3'].map((node) => ({ node, kind: 'flush', state: 'done' })),
    });
    const shown = await stage.json(['storage', 'show', '--node', 'n2', ...at]);
    expect(shown.document.result).toMatchObject({
      nodes: [{ node: 'n2', shards: [{ name: SHARD_FOLDER, gridComplete: true }] }],
    });
    const text = await stage.command(['storage', 'show', ...at]);
    expect(text.stdout).toMatch(/^NODE .* W AMP .*\nn1 .*\nn2 .*\nn3 .*\n$/);
  });

  it('pass verification with exit code 0 when the hashes match', async () => {
    const verified = await stage.command(['storage', 'verify', ...at]);
    expect(verified).toMatchObject({ code: 0 });
    expect(verified.stdout).toMatch(/^(n\d intact: \d+ pages compared in .*\n){3}$/);
  });

  it('report how many tombstones they keep, and why', async () => {
    const { document } = await stage.json(['storage', 'tombstones', '--node', 'n3', ...at]);
    expect(document.result).toMatchObject({
      nodes: [
        { node: 'n3', namespaces: [{ namespace: 'default', tombstones: 1, isCounted: true }] },
      ],
    });
    const text = await stage.command(['storage', 'tombstones', ...at]);
    expect(text.stdout).toMatch(/^NODE .* HELD BACK BY\n(n\d +default +1 .*\n){3}$/);
  });

  it('are compacted, and report the compaction status', async () => {
    const none = await stage.command(['compact', 'status', ...at]);
    expect(none.stdout).toBe('no compaction has been requested since these nodes started\n');
    const range = ['--range', '0x00000000..0x80000000'];
    const one = await stage.command(['compact', '--node', 'n2', ...range, ...at]);
    expect(one).toMatchObject({ code: 0 });
    expect(one.stdout).toMatch(/\nn2 +done +0x00000000\.\.0x80000000 +100%/);
    const all = await stage.json(['compact', ...at]);
    expect(all.document.result).toMatchObject({
      detached: false,
      jobs: ['n1', 'n2', 'n3'].map((node) => ({ node, state: 'done' })),
    });
    const stop = await stage.command(['compact', 'cancel', ...at]);
    expect(stop).toMatchObject({ code: 0, stdout: 'no compaction is running\n' });
    expect((await stage.command(['compact', 'status', ...at])).stdout).toMatch(/\nn3 +done/);
  });

  it.each([
    [['storage', 'show', '--node', 'n9'], /node n9 does not exist: the cluster has n1, n2, n3/],
    [['compact', '--range', 'here'], /"here" is not a token range/],
  ])('reject an unknown node or an invalid range: %s', async (args, message) => {
    const end = await stage.command([...args, ...at]);
    expect(end.code).toBe(2);
    expect(end.stderr.split('\n')[0]).toMatch(message);
  });
});

describe('a node whose index is damaged', () => {
  it('rebuilds it from the record log without losing data', async () => {
    const { process } = cluster.node('n3');
    process.signal('SIGTERM');
    await process.ended;
    const folder = join(stage.dir, 'n3', SHARD_FOLDER);
    for (const name of readdirSync(folder))
      if (/^MANIFEST|\.ldb$/.test(name)) rmSync(join(folder, name));
    const { process: again, ready } = await cluster.startNode('n3');
    await again.line(/the index is damaged; rebuilding it from the record log/);
    const found = await stage.command(['get', 'k3', '-c', 'one', '-e', ready.listen]);
    expect(found.stdout.trim()).toBe('v3');
  });
});

describe('a node whose store is damaged', () => {
  const accept = ['--accept-loss'];

  beforeAll(async () => {
    const { process } = cluster.node('n2');
    process.signal('SIGTERM');
    await process.ended;
    const folder = join(stage.dir, 'n2', LOG_FOLDER);
    for (const name of readdirSync(folder)) rmSync(join(folder, name));
  });

  it('refuses to start and explains how to recover', async () => {
    const end = await stage.command(nodeArguments(stage, 'n2', []));
    expect(end.code).toBe(74);
    const [first = ''] = end.stderr.split('\n');
    expect(first).toMatch(/^Error: Segment 1 of the log .* this node has lost acknowledged writes/);
    expect(end.stderr).toMatch(
      /\n +kv node start --name n2 .*--data-dir \S+ .*--listen 127\.0\.0\.1:0.*\n.*\n  add +--accept-loss\n/,
    );
    expect(end.stderr).not.toMatch(/^ {4}at /m);
  });

  it('makes kv compact cancel exit as unavailable', async () => {
    const stop = await stage.command(['compact', 'cancel', '-e', cluster.endpoints()]);
    expect(stop).toMatchObject({ code: ERRORS.KV_UNAVAILABLE.exit });
    expect(stop.stderr).toContain('n2');
  });

  it.each([
    ['it cannot prompt', accept],
    ['--confirm names another node', [...accept, '--confirm', 'n3']],
  ])('does not accept the data loss when %s', async (_, extra) => {
    const end = await stage.command(nodeArguments(stage, 'n2', extra));
    expect(end.code).toBe(7);
    expect(end.stderr).toContain('--confirm n2');
  });

  it('starts once the data loss is confirmed, and recovers the data from its peers', async () => {
    await cluster.startNode('n2', [...accept, '--confirm', 'n2']);
    const own = ['-e', cluster.node('n2').ready.listen];
    await expect
      .poll(async () => (await stage.command(['get', 'k3', '-c', 'all', ...own])).stdout.trim(), {
        timeout: 60_000,
      })
      .toBe('v3');
    const gone = await stage.command(['get', 'k0', ...own]);
    expect(gone.code).toBe(3);
    const { process } = cluster.node('n2');
    process.signal('SIGTERM');
    expect((await process.ended).code).toBe(0);
    await cluster.startNode('n2');
  });

  it('cannot accept data loss in an empty directory', async () => {
    const end = await stage.command(nodeArguments(stage, 'n7', [...accept, '--confirm', 'n7']));
    expect(end.code).toBe(2);
    expect(end.stderr).toContain('there is no data loss to accept');
  });
});
