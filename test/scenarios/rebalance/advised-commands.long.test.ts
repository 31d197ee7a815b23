import { describe, expect, it } from 'vitest';
import { certsSinceOf } from '../../../src/core/security/security-state.js';
import { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { peerAddressOf } from '../../../src/sim/sim-machine.js';
import { text } from '../../support/cluster/booted-cluster.js';
import { ChangingCluster, KEYS } from '../../support/cluster/changing-cluster.js';

const COMMIT = { commit: true };
const COUNTERS = KEYS.slice(0, 12);
const IN_SERIAL = { namespace: 'counters' };

const boot = (size: number): Promise<ChangingCluster> =>
  ChangingCluster.of(size, 1, (cluster) => (cluster.startOptions = { vnodes: 8 }));

/** Restores n2 from an image while n3 is dead, and recovers the voters. */
async function rolledBackBesideDead(size: number, mode: 'serial' | 'lww' = 'serial') {
  const cluster = await boot(size);
  const defaults = { replication: undefined, defaultTtlMs: undefined };
  const defaultLevel = mode === 'serial' ? 'serial' : 'quorum';
  const namespace = { name: 'counters', mode, defaultLevel, ...defaults } as const;
  const { namespaces } = cluster.at('n1').node.admin;
  await cluster.run(namespaces.change({ action: 'create', namespace }, 5_000));
  const { client } = cluster.client('c1');
  const image = cluster.machine('n2').disk.copy();
  for (const key of COUNTERS) await cluster.run(client.put(key, '1', IN_SERIAL));
  await cluster.scheduler.advance(3_000);
  for (const name of ['n2', 'n3']) cluster.kill(name);
  cluster.addMachine('n2', image);
  cluster.acceptingRollback.add('n2');
  await cluster.run(cluster.launch('n2').up());
  await cluster.scheduler.advance(30_000);
  if (size === 3) await cluster.change('n1', { action: 'recover', isMinorityMeant: false });
  await cluster.join('n9');
  const expectServes = async (): Promise<void> => {
    await cluster.planEnds();
    await cluster.until(() => cluster.at('n2').node.awaitedData() === undefined, 120_000);
    cluster.kill('n1');
    for (const key of COUNTERS)
      expect(text(await cluster.run(client.get(key, { ...IN_SERIAL, timeoutMs: 20_000 })))).toBe(
        '1',
      );
  };
  return { cluster, expectServes };
}

describe('a dead node beside one that was rolled back', () => {
  const replace = { action: 'replace', node: 'n3', by: 'n9' } as const;

  it.each([3, 5])('of %i is replaced with the flag that the refusal names', async (size) => {
    const { cluster, expectServes } = await rolledBackBesideDead(size);
    expect(await cluster.refusal('n1', replace, COMMIT)).toMatch(
      /n2 is recovering lost data: start n3, or replace it with --forget/,
    );
    const { preview } = await cluster.change(
      'n1',
      { ...replace, isForgotten: true },
      { ...COMMIT, dryRun: true },
    );
    expect(preview?.checks).toContainEqual(
      expect.objectContaining({ name: 'quorum', code: 'KV_IRREVERSIBLE' }),
    );
    await cluster.change('n1', { ...replace, isForgotten: true }, COMMIT);
    await expectServes();
  });

  it('can be forgotten by a plan that already waits for it', async () => {
    const { cluster, expectServes } = await rolledBackBesideDead(3);
    await cluster.change('n1', replace, { ...COMMIT, checks: 'skip' });
    await cluster.scheduler.advance(15_000);
    const { plan, alerts } = await cluster.run(cluster.at('n1').node.admin.status());
    expect(plan?.waitsFor).toContain(
      '(cannot reach n3): bring that one back, or remove it with --forget',
    );
    expect(alerts.find(({ code }) => code === 'KV_RECOVERING')?.hints).toContain('kv node show n3');
    await cluster.change('n1', { action: 'forget', node: 'n3' }, COMMIT);
    await expectServes();
  });

  it('is replaced without a serial namespace, with a warning of the loss', async () => {
    const { cluster, expectServes } = await rolledBackBesideDead(3, 'lww');
    const { preview } = await cluster.change('n1', replace, { ...COMMIT, dryRun: true });
    expect(preview?.checks.find(({ name }) => name === 'quorum')?.message).toContain(
      'only n2 n3 will be lost',
    );
    await cluster.change('n1', replace, COMMIT);
    await expectServes();
  });
});

describe('two of three volumes that are lost', () => {
  const LOST = ['n2', 'n3'];
  const inPlace = (node: string) => ({ action: 'replace', node, by: node }) as const;

  it.each([
    ['replacing with --forget', true, (name: string) => ({ ...inPlace(name), isForgotten: true })],
    [
      'replacing with --forget at once',
      false,
      (name: string) => ({ ...inPlace(name), isForgotten: true }),
    ],
    [
      'forgetting the old members',
      true,
      (name: string) => ({ action: 'forget', node: `${name}.old` }) as const,
    ],
  ])('return by %s', async (_, isStaged, changeOf) => {
    const cluster = await boot(3);
    await cluster.scheduler.advance(1_000);
    const clusterId = cluster.at('n1').node.clusterId();
    for (const name of LOST) {
      cluster.kill(name);
      cluster.addMachine(name, new MemoryDisk());
      cluster.launch(name, { kind: 'join', clusterId, seeds: [peerAddressOf('n1')] });
    }
    await cluster.scheduler.advance(25_000);
    await cluster.change('n1', { action: 'recover', isMinorityMeant: true });
    await cluster.scheduler.advance(10_000);
    if (isStaged) {
      for (const name of LOST) await cluster.change('n1', inPlace(name));
      await cluster.scheduler.advance(25_000);
      expect(await cluster.refusal('n1', { action: 'commit' })).toContain(
        'start n2 n3, or replace them with --forget --stage',
      );
    } else
      expect(await cluster.refusal('n1', inPlace('n2'), COMMIT)).toContain(
        'replace n2 and remove n3 with --forget --stage',
      );
    for (const name of LOST) await cluster.change('n1', changeOf(name));
    await cluster.scheduler.advance(25_000);
    await cluster.change('n1', { action: 'commit' });
    await cluster.planEnds();
    for (const name of LOST) {
      expect(cluster.keysOn(name)).toEqual(KEYS.toSorted());
      expect(certsSinceOf(cluster.view('n1').metadata, 'node', name)).toBe(0);
    }
  });
});

describe('a staged change that a check refuses', () => {
  it.each([
    { action: 'remove', node: 'n4' },
    { action: 'replace', node: 'n4', by: 'n9' },
  ] as const)('gives way to a decommission if its dead node returns: $action', async (change) => {
    const cluster = await boot(4);
    await cluster.join('n9');
    await cluster.change('n1', change);
    expect(await cluster.refusal('n1', { action: 'commit' })).toContain('decommission it');
    await cluster.change('n1', { action: 'leave', node: 'n4' });
    const { plan } = await cluster.change('n1', { action: 'commit' });
    expect(plan?.changes.map((one) => one.text)).toEqual(['n9 joins', 'n4 leaves']);
  });

  it('is to be discarded if its new node is dead', async () => {
    const cluster = await boot(3);
    await cluster.join('n4');
    await cluster.lose('n4');
    expect(await cluster.refusal('n1', { action: 'commit' })).toContain('discard the join of n4');
  });
});
