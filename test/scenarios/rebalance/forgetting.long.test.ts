import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { MetadataChange } from '../../../src/core/metadata/cluster-metadata.js';
import type { TopologyChange } from '../../../src/core/rebalance/topology-views.js';
import type { SerialOutcome } from '../../../src/sim/serial/check-serial.js';
import { createNamespace, perform } from '../../../src/sim/serial/serial-calls.js';
import { ChangingCluster, KEYS } from '../../support/cluster/changing-cluster.js';

const LOST = ['n2', 'n3'];
const NOW = { commit: true, checks: 'enabled' } as const;
const FINAL = /^plan \d+ can no longer be cancelled: it forgets n2 n3/;

let cluster: ChangingCluster;

function planId(): number {
  return cluster.view('n1').metadata.plan?.id ?? 0;
}

function about(action: 'cancel' | 'pause' | 'resume'): TopologyChange {
  return { action, plan: planId() };
}

async function beginForgetting(lost = LOST): Promise<void> {
  for (const node of lost) await cluster.lose(node);
  for (const node of lost) await cluster.change('n1', { action: 'forget', node });
  await cluster.change('n1', { action: 'commit' }, { checks: 'enabled' });
}

async function pauseInWriteBoth(): Promise<void> {
  await cluster.stepped('n1', 'write-both');
  await cluster.change('n1', about('pause'));
  await cluster.scheduler.advance(5_000);
}

async function finish(): Promise<void> {
  await cluster.change('n1', about('resume'));
  await cluster.planEnds();
}

/** Proposes an entry without the checks of the admin service. */
async function propose(change: MetadataChange): Promise<unknown> {
  return await cluster.at('n1').node.metadata.change(() => change, 5_000);
}

function keyOn(...owners: readonly string[]): string {
  return cluster.keyWhere('n1', (replicas) => owners.every((name) => replicas.includes(name)));
}

function present(): readonly string[] {
  return cluster.members('n1').filter((one) => !one.endsWith('removed'));
}

/** Writes to a key in each mode, and returns a function that checks the writes. */
async function writeInEachMode(key: string): Promise<() => Promise<void>> {
  const { client } = cluster.client('c1');
  const serial = async (request: object): Promise<SerialOutcome> =>
    await cluster.run(perform(client, { partition: key, ...request }));
  const lock = (holder: string): object => ({
    tests: [{ cell: 'note', is: '' }],
    changes: [
      { cell: 'note', set: holder },
      { cell: 'a', add: 5 },
    ],
  });
  await cluster.put('n1', key, 'new');
  await cluster.run(client.put(key, 'new', { namespace: 'carts' }));
  expect(await serial(lock('first'))).toMatchObject({ kind: 'applied' });
  return async () => {
    expect(await cluster.get('n1', key)).toBe('new');
    expect((await cluster.run(client.get(key, { namespace: 'carts' }))).found).toBe(true);
    expect(await serial(lock('second'))).toMatchObject({ kind: 'saw', value: 'first' });
    expect(await serial({ get: 'a' })).toMatchObject({ value: '5' });
  };
}

async function boot(size = 5): Promise<void> {
  cluster = await ChangingCluster.of(size);
  await createNamespace(cluster);
  const namespace = { name: 'carts', mode: 'siblings', defaultLevel: 'quorum' } as const;
  const defaults = { replication: undefined, defaultTtlMs: undefined };
  await cluster.run(
    propose({ kind: 'create-namespace', namespace: { ...namespace, ...defaults } }),
  );
}

describe('a plan that forgets two owners', () => {
  it('cannot be cancelled once it takes writes, and keeps them in every mode', async () => {
    await boot();
    const key = keyOn('n2', 'n3', 'n4');
    await beginForgetting();
    await pauseInWriteBoth();
    const check = await writeInEachMode(key);
    expect(await cluster.refusal('n5', about('cancel'))).toMatch(FINAL);
    const entry = { kind: 'step-plan', plan: planId(), to: 'cancelled' } as const;
    expect((await cluster.failure(propose(entry))).message).toMatch(FINAL);
    await cluster.lose('n4');
    const refusals = await Promise.all(LOST.map((name) => cluster.startRefused(name)));
    expect(refusals.map(({ code }) => code)).toEqual(LOST.map(() => 'KV_IDENTITY_REMOVED'));
    await cluster.start('n4');
    await finish();
    await check();
  });

  it('never counts a forgotten node that starts again', async () => {
    await boot();
    await beginForgetting();
    await pauseInWriteBoth();
    expect((await cluster.startRefused('n2')).message).toMatch(/^n2 \(\w+\) was forgotten by /);
  });

  it('can be cancelled before it takes writes, and the nodes can then return', async () => {
    await boot();
    await beginForgetting();
    await cluster.change('n1', about('cancel'));
    for (const name of LOST) await cluster.start(name);
    await cluster.until(() => cluster.isSettled(5));
    for (const key of KEYS) expect(await cluster.get('n2', key, 'all')).toBe(`v ${key}`);
  });

  it('waits if one of them returns before it takes writes', async () => {
    await boot();
    await beginForgetting();
    await cluster.change('n1', about('pause'));
    await cluster.start('n2');
    await cluster.scheduler.advance(5_000);
    await cluster.change('n1', about('resume'));
    await cluster.scheduler.advance(10_000);
    const { plan } = await cluster.run(cluster.at('n1').node.admin.topology.view());
    expect(plan).toMatchObject({
      step: 'prepare',
      waitsFor:
        'n2 to stop: a node that is alive cannot be forgotten, so stop it or cancel the plan',
    });
  });

  it.each([1_990, 2_000, 2_004, 2_008, 2_500])(
    'is either cancelled or final when a cancellation races with its step, after %i ms',
    async (delayMs) => {
      await boot();
      await beginForgetting();
      const request = { change: about('cancel'), ...NOW, commit: false, dryRun: false };
      await cluster.scheduler.advance(delayMs - 1_000);
      const cancel = cluster.at('n5').node.admin.topology.change(request, 5_000);
      const end = await cluster.run(cancel.catch((error: unknown) => error));
      await cluster.planEnds();
      const { members, ended } = cluster.view('n1').metadata;
      const isRefused = end instanceof KvError;
      expect(ended?.at(-1)?.end).toBe(isRefused ? 'done' : 'cancelled');
      expect(members.some((member) => 'isForgotten' in member)).toBe(isRefused);
    },
  );
});

describe('a further node that dies while a plan forgets', () => {
  it('is forgotten too, and the writes on the new owners survive', async () => {
    await boot();
    const key = keyOn('n2', 'n3', 'n4');
    await cluster.join('n6');
    await beginForgetting();
    await pauseInWriteBoth();
    const check = await writeInEachMode(key);
    expect(await cluster.refusal('n1', { action: 'forget', node: 'n4' }, NOW)).toMatch(
      /^n4 is alive according to /,
    );
    await cluster.lose('n4');
    expect(await cluster.refusal('n1', { action: 'forget', node: 'n4' })).toMatch(/omit --stage/);
    for (let i = 0; i < 2; i++) await cluster.change('n1', { action: 'forget', node: 'n4' }, NOW);
    await check();
    await finish();
    expect(present()).toEqual(['n1 normal', 'n5 normal', 'n6 normal']);
    await check();
    expect(await cluster.get('n1', key, 'all')).toBe('new');
  });

  it('is forgotten after the reads have moved', async () => {
    await boot();
    const key = keyOn('n2', 'n3', 'n4');
    await beginForgetting();
    await cluster.stepped('n1', 'read-new');
    await cluster.change('n1', about('pause'));
    await cluster.lose('n4');
    await cluster.change('n1', { action: 'forget', node: 'n4' }, NOW);
    const check = await writeInEachMode(key);
    await finish();
    expect(present()).toEqual(['n1 normal', 'n5 normal']);
    await check();
  });

  it('leaves their ranges with the old owners if it was joining', async () => {
    await boot();
    const single = { name: 'single', mode: 'lww', replication: { dc1: 1 } } as const;
    const namespace = { ...single, defaultLevel: 'quorum', defaultTtlMs: undefined };
    await cluster.run(propose({ kind: 'create-namespace', namespace }));
    const kept = KEYS.filter((key) => !LOST.includes(cluster.replicas('n1', key)[0]!));
    for (const key of kept)
      await cluster.execute('n1', { kind: 'put', key, value: key, namespace: 'single' });
    const key = keyOn('n2', 'n3');
    const joiners = ['n6', 'n7'];
    for (const name of joiners) await cluster.join(name);
    await beginForgetting();
    await pauseInWriteBoth();
    const check = await writeInEachMode(key);
    await cluster.change('n1', about('resume'));
    for (const name of joiners) cluster.kill(name);
    await cluster.scheduler.advance(30_000);
    expect(cluster.view('n1').metadata.plan?.pausedFor).toBeDefined();
    for (const node of joiners) await cluster.change('n1', { action: 'forget', node }, NOW);
    await cluster.planEnds();
    expect(present()).toEqual(['n1 normal', 'n4 normal', 'n5 normal']);
    await check();
    for (const one of kept)
      expect(
        await cluster.execute('n1', { kind: 'get', key: one, namespace: 'single' }),
      ).toMatchObject({ found: true });
  });
});

describe('a stored plan that reached write-both before it forgot its nodes', () => {
  it('cannot be cancelled, and ends', async () => {
    await boot();
    const key = keyOn('n2', 'n3');
    for (const node of LOST) await cluster.lose(node);
    for (const { name, nodeId } of cluster.view('n1').metadata.members)
      if (LOST.includes(name))
        await cluster.run(
          propose({ kind: 'stage-leave', nodeId, isDead: true, isForgotten: true }),
        );
    await cluster.run(propose({ kind: 'begin-plan' }));
    await cluster.run(propose({ kind: 'step-plan', plan: planId(), to: 'write-both' }));
    expect(await cluster.refusal('n1', about('cancel'))).toMatch(FINAL);
    await cluster.planEnds();
    await cluster.put('n1', key, 'new');
  });
});
