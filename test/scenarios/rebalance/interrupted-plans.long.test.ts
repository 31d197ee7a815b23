import { describe, expect, it } from 'vitest';
import type { TopologyChange } from '../../../src/core/rebalance/topology-views.js';
import { DEFAULT_SETTINGS } from '../../../src/core/settings.js';
import { ChangingCluster, KEYS, MOVE_MS } from '../../support/cluster/changing-cluster.js';
import { fill, heldBytes, limit, slotKeys, StreamCounter } from './streaming-cluster.js';

const NOW = { commit: true } as const;
const LARGE = slotKeys(24, 60);
const GRACE_MS = 30_000;

let cluster: ChangingCluster;
let counter: StreamCounter;

function plan() {
  return cluster.view('n1').metadata.plan;
}

function ended(): readonly string[] {
  const plans = cluster.view('n1').metadata.ended ?? [];
  return plans.map(({ end, changes }) => `${end}: ${changes.join(', ')}`);
}

async function boot(size: number, keys: readonly string[] = []): Promise<void> {
  counter = new StreamCounter();
  cluster = await ChangingCluster.of(size, 1, (one) => {
    one.observer = counter;
    one.settings = { ...DEFAULT_SETTINGS, graceMs: GRACE_MS, hintWindowMs: 1_000 };
  });
  await fill(cluster, keys);
}

/** Starts a plan, and pauses it once `isFarEnough`. Returns its id. */
async function begin(change: TopologyChange, isFarEnough = () => true): Promise<number> {
  await limit(cluster, 256 * 1024);
  const id = (await cluster.change('n1', change, NOW)).plan?.id ?? 0;
  await cluster.stepped('n1', 'write-both');
  await cluster.until(isFarEnough, MOVE_MS);
  await cluster.change('n1', { action: 'pause', plan: id });
  await limit(cluster);
  return id;
}

async function beginJoin(bytes = 0): Promise<number> {
  await cluster.join('new');
  return await begin({ action: 'commit' }, () => counter.bytesTo('new') >= bytes);
}

async function resume(id: number): Promise<void> {
  await cluster.until(() => plan()?.id === id, MOVE_MS);
  await cluster.change('n1', { action: 'resume', plan: id });
  await cluster.planEnds();
}

async function expectInPlace(keys: readonly string[] = KEYS): Promise<void> {
  await cluster.until(() => cluster.isInPlace(keys), MOVE_MS);
}

describe('a node that dies during a join', () => {
  it('is removed first, and the join resumes without copying again', async () => {
    await boot(5, LARGE);
    const id = await beginJoin(5_000_000);
    await cluster.lose('n3');
    const { plan: urgent, preview } = await cluster.change(
      'n1',
      { action: 'remove', node: 'n3' },
      { ...NOW, dryRun: true },
    );
    expect(urgent?.interrupted).toMatchObject({ id, changes: [{ text: 'new joins' }] });
    expect(preview?.checks[0]?.message).toMatch(`interrupts plan p-${id}`);
    await cluster.change('n1', { action: 'remove', node: 'n3' }, NOW);
    const written = Array.from({ length: 24 }, (_, slot) => `{t${slot}}live`);
    for (const key of written) await cluster.put('n1', key, 'x');
    cluster.kill('new');
    await cluster.start('new');
    await resume(id);
    expect(ended()).toEqual(['done: n3 is removed', 'done: new joins']);
    await expectInPlace([...KEYS, ...LARGE, ...written]);

    expect(counter.bytesTo('new') / heldBytes(cluster, 'new')).toBeLessThan(1.2);
  });

  it('does not bring back keys that were deleted while the join waited', async () => {
    await boot(5, slotKeys(24, 10));
    const id = await beginJoin(600_000);
    const copied = cluster.keysOn('new');
    await cluster.lose('n3');
    const urgent =
      (await cluster.change('n1', { action: 'remove', node: 'n3' }, NOW)).plan?.id ?? 0;
    await cluster.change('n1', { action: 'pause', plan: urgent });
    for (const key of copied) await cluster.execute('n1', { kind: 'delete', key });
    await cluster.scheduler.advance(6 * GRACE_MS);
    // Every owner keeps the tombstones, as it would for an owner that is down.
    for (const key of copied)
      for (const name of cluster.replicas('n1', key).filter((one) => one !== 'n3'))
        expect(cluster.keysOn(name)).toContain(key);
    await cluster.change('n1', { action: 'resume', plan: urgent });
    await resume(id);
    for (const key of copied) expect(await cluster.get('n1', key, 'all')).toBeUndefined();
  });

  it('is replaced by a node that starts during the join, while another one waits', async () => {
    await boot(4);
    const id = await beginJoin();
    await cluster.lose('n3');
    for (const name of ['spare', 'later']) await cluster.join(name);
    expect(await cluster.refusal('n1', { action: 'replace', node: 'n3', by: 'new' }, NOW)).toMatch(
      `new is already joining in plan p-${id}`,
    );
    await cluster.change('n1', { action: 'replace', node: 'n3', by: 'spare' }, NOW);
    await resume(id);
    await cluster.change('n1', { action: 'commit' });
    await cluster.planEnds();
    expect(ended()).toEqual(['done: spare replaces n3', 'done: new joins', 'done: later joins']);
    await expectInPlace();
  });

  it('is followed by a second one, which the removal takes on', async () => {
    await boot(6);
    await cluster.change(
      'n1',
      { action: 'replicate', namespace: 'default', replication: { dc1: 4 } },
      NOW,
    );
    await cluster.planEnds();
    const id = await beginJoin();
    await cluster.lose('n3');
    const urgent = await begin({ action: 'remove', node: 'n3' });
    await cluster.lose('n4');
    const { plan: both } = await cluster.change('n1', { action: 'remove', node: 'n4' }, NOW);
    expect(both).toMatchObject({ id: urgent, paused: false, interrupted: { id } });
    await resume(id);
    expect(ended().slice(1)).toEqual(['done: n3 is removed, n4 is removed', 'done: new joins']);
    await expectInPlace();
  });
});

describe('an interrupted plan', () => {
  it.each<TopologyChange>([
    { action: 'leave', node: 'n5' },
    { action: 'replicate', namespace: 'default', replication: { dc1: 4 } },
  ])('resumes with $action, and its gainers keep what they have', async (change) => {
    await boot(6, LARGE);
    const total = (): number =>
      ['n1', 'n2', 'n4', 'n6'].reduce((sum, one) => sum + counter.bytesTo(one), 0);
    const id = await begin(change, () => total() > 1_500_000);
    await cluster.lose('n3');
    const held = new Map(['n1', 'n2', 'n4', 'n6'].map((name) => [name, cluster.keysOn(name)]));
    await cluster.change('n1', { action: 'remove', node: 'n3' }, NOW);
    await cluster.stepped('n1', 'write-both');
    for (const [name, keys] of held)
      expect(keys.filter((key) => !cluster.keysOn(name).includes(key)).slice(0, 1)).toEqual([]);
    await resume(id);
    await expectInPlace([...KEYS, ...LARGE]);
  });

  it('is done if the node that it decommissions dies and is removed', async () => {
    await boot(5);
    await begin({ action: 'leave', node: 'n5' });
    await cluster.lose('n5');
    await cluster.change('n1', { action: 'remove', node: 'n5' }, NOW);
    await cluster.planEnds();
    expect(ended()).toEqual(['done: n5 is removed', 'done: n5 leaves']);
    await expectInPlace();
  });

  it('can be cancelled, but not paused', async () => {
    await boot(5);
    const id = await beginJoin();
    await cluster.lose('n3');
    await cluster.change('n1', { action: 'remove', node: 'n3' }, NOW);
    expect(await cluster.refusal('n1', { action: 'pause', plan: id })).toMatch('is interrupted');
    await cluster.change('n1', { action: 'cancel', plan: id });
    await cluster.planEnds();
    expect(ended()).toEqual(['cancelled: new joins', 'done: n3 is removed']);
  });

  it('resumes if the urgent plan is cancelled', async () => {
    await boot(5);
    const id = await beginJoin();
    await cluster.lose('n3');
    const urgent = await begin({ action: 'remove', node: 'n3' });
    await cluster.change('n1', { action: 'cancel', plan: urgent });
    await cluster.start('n3');
    await resume(id);
    expect(ended()).toEqual(['cancelled: n3 is removed', 'done: new joins']);
    await expectInPlace();
  });
});

describe('a replacement', () => {
  it.each([
    [6, [expect.stringMatching(/^removing n3 restores the replicas about \d times faster/)]],
    [3, []],
  ])('among %i nodes advises removal only if that is faster', async (size, advice) => {
    await boot(size);
    await cluster.lose('n3');
    await cluster.join('spare');
    const change = { action: 'replace', node: 'n3', by: 'spare' } as const;
    const { preview } = await cluster.change('n1', change, { ...NOW, dryRun: true });
    const warnings = preview?.checks.filter(({ message }) => message.includes('faster'));
    expect(warnings?.map(({ message }) => message)).toEqual(advice);
  });
});
