import { beforeEach, describe, expect, it } from 'vitest';
import { DEFAULT_SETTINGS } from '../../../src/core/settings.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';

let cluster: BootedCluster;

beforeEach(async () => {
  cluster = await BootedCluster.of(3, 1, withLittleUpkeep);
  // The first write opens the cluster.
  await write('n1', 'before');
});

const NAMES = ['n1', 'n2', 'n3'] as const;

/** Returns the number of hints that a node stores. */
function hintsOf(name: string): number {
  return cluster.at(name).metrics.value('kv_node_hints');
}

function delivered(name: string): number {
  return cluster.at(name).metrics.value('kv_node_hints_delivered_total');
}

async function write(
  coordinator: string,
  key: string,
  level = 'quorum',
): Promise<readonly string[]> {
  const result = await cluster.execute(coordinator, { kind: 'put', key, value: `v ${key}`, level });
  if (result.kind !== 'written') throw new Error('not a write');
  return result.acks;
}

/** Crashes a node and waits until the others mark it down. */
async function lose(name: string): Promise<void> {
  cluster.kill(name);
  const others = NAMES.filter((one) => one !== name && cluster.find(one) !== undefined);
  await cluster.until(() => others.every((other) => cluster.sees(other, name) === 'down'));
}

describe('a node that was down', () => {
  it('receives the writes it missed, and the hints are deleted', async () => {
    await lose('n3');
    for (let i = 0; i < 20; i++) await write(i % 2 === 0 ? 'n1' : 'n2', `k${i}`);
    expect([hintsOf('n1'), hintsOf('n2')]).toEqual([10, 10]);

    await cluster.start('n3');
    await cluster.until(() => hintsOf('n1') + hintsOf('n2') === 0);

    for (let i = 0; i < 20; i++) expect(await cluster.heldBy('n3', `k${i}`)).toBe(`v k${i}`);
    expect([delivered('n1'), delivered('n2')]).toEqual([10, 10]);
    await cluster.scheduler.advance(1_000);
    const reported = cluster
      .at('n1')
      .node.events.after(0)
      .filter(({ kind }) => kind === 'hint');
    expect(reported.map(({ message }) => message)).toContain('replayed 10 hints to n3, none left');
  });

  it('receives its hints even if their holder crashed and restarted', async () => {
    await lose('n3');
    for (let i = 0; i < 5; i++) await write('n1', `k${i}`);
    await lose('n1');
    await cluster.start('n1');
    await cluster.start('n3');

    await cluster.until(() => delivered('n1') === 5);
    expect(hintsOf('n1')).toBe(0);
    for (let i = 0; i < 5; i++) expect(await cluster.heldBy('n3', `k${i}`)).toBe(`v k${i}`);
  });

  it('keeps records that are newer than its hints', async () => {
    await lose('n3');
    await write('n1', 'k');
    cluster.at('n1').node.hints.pause(undefined);
    await cluster.start('n3');
    await cluster.until(() => NAMES.every((name) => cluster.sees('n2', name) === 'up'));
    await cluster.execute('n2', { kind: 'put', key: 'k', value: 'newer', level: 'all' });
    expect(hintsOf('n1')).toBe(1);

    cluster.at('n1').node.hints.resume(undefined);
    await cluster.until(() => hintsOf('n1') === 0);
    expect(await cluster.heldBy('n3', 'k')).toBe('newer');
  });

  it('has its ranges marked for repair when its hints are purged', async () => {
    await lose('n3');
    for (let i = 0; i < 5; i++) await write('n1', `k${i}`);
    const { hints } = cluster.at('n1').node;
    const [report] = hints.report();
    expect(report).toMatchObject({ count: 5, state: 'waiting', bytesPerSecond: 0 });

    expect(await cluster.run(hints.purge(report?.target ?? ''))).toBe(5);

    expect(hintsOf('n1')).toBe(0);
    expect(cluster.at('n1').metrics.value('kv_node_repair_marked_slots')).toBe(5);
  });
});

describe('hints', () => {
  it('are not replayed while paused', async () => {
    await lose('n3');
    await write('n1', 'k');
    cluster.at('n1').node.hints.pause(undefined);
    await cluster.start('n3');
    await cluster.scheduler.advance(30_000);
    expect([hintsOf('n1'), cluster.at('n1').node.hints.report()[0]?.state]).toEqual([1, 'paused']);
  });

  it('are replayed again if they were delivered but not deleted', async () => {
    await lose('n3');
    for (let i = 0; i < 5; i++) await write('n1', `k${i}`);
    let left = 2;
    cluster.buggify = (point) => point === 'hints.late-forget' && left-- > 0;
    await cluster.start('n3');
    await cluster.until(() => hintsOf('n1') === 0);
    expect(left).toBeLessThan(0);
    for (let i = 0; i < 5; i++) expect(await cluster.heldBy('n3', `k${i}`)).toBe(`v k${i}`);
  });

  it('preserve a write at level any across a crash of their holder', async () => {
    cluster = await BootedCluster.of(4, 1, withLittleUpkeep);
    await write('n1', 'before');
    const key = cluster.keyWhere('n1', (replicas) => !replicas.includes('n1'));
    for (const name of ['n2', 'n3', 'n4']) await lose(name);
    expect(await write('n1', key, 'any')).toEqual([]);
    cluster.kill('n1');

    for (const name of ['n1', 'n2', 'n3', 'n4']) await cluster.start(name);
    await cluster.until(() => delivered('n1') === 3);
    for (const name of ['n2', 'n3', 'n4']) expect(await cluster.heldBy(name, key)).toBe(`v ${key}`);
  });

  it('for a removed node go to the current owners', async () => {
    cluster = await BootedCluster.of(4, 1, withLittleUpkeep);
    await write('n1', 'before');
    const key = cluster.keyWhere('n1', (replicas) => replicas.includes('n4'));
    await lose('n4');
    await write('n1', key);
    await cluster.remove('n1', 'n4');

    await cluster.until(() => hintsOf('n1') === 0);
    for (const name of ['n1', 'n2', 'n3']) expect(await cluster.heldBy(name, key)).toBe(`v ${key}`);
  });

  it('for a removed node are not blocked by hints for an owner that is down', async () => {
    cluster = await BootedCluster.of(5, 1, withLittleUpkeep);
    await write('n1', 'before');
    const keys = Array.from({ length: 60 }, (_, i) => `k${i}`);
    const missed = keys.filter((key) => cluster.replicas('n1', key).includes('n5'));
    await lose('n5');
    for (const key of missed) await write('n1', key);
    cluster.at('n1').node.hints.pause(undefined);
    await cluster.remove('n1', 'n5');
    await lose('n4');
    const waiting = missed.filter((key) => cluster.replicas('n1', key).includes('n4'));
    expect(hintsOf('n1')).toBe(missed.length);
    // A hint that must wait is ahead of one that need not.
    expect(waiting).not.toEqual(missed.slice(missed.length - waiting.length));

    // Replay one hint at a time, oldest first.
    cluster.buggify = (point) => point === 'hints.small-batch';
    cluster.at('n1').node.hints.resume(undefined);
    await cluster.until(() => hintsOf('n1') === waiting.length);
    await cluster.start('n4');
    await cluster.until(() => hintsOf('n1') === 0);
  });

  it('expire after the hint window, and their slots are marked for repair', async () => {
    await lose('n3');
    await write('n1', 'k');
    for (const name of ['n1', 'n2'])
      cluster.stepClock(name, DEFAULT_SETTINGS.hintWindowMs - 60_000);
    await cluster.scheduler.advance(10_000);
    expect(hintsOf('n1')).toBe(1);
    expect(cluster.at('n1').node.hints.report()[0]?.windowLeftMs).toBeLessThanOrEqual(60_000);
    await cluster.scheduler.advance(62_000);
    expect(hintsOf('n1')).toBe(0);
    expect(cluster.at('n1').metrics.value('kv_node_repair_marked_slots')).toBe(1);
    expect(cluster.at('n1').metrics.value('kv_node_hints_expired_total')).toBe(1);
  });
});
