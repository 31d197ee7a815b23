import { beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { REPAIR_LIMITS } from '../../../src/core/repair/repair-limits.js';
import type {
  RepairCall,
  RepairJobView,
  RepairScope,
} from '../../../src/core/repair/repair-views.js';
import { SLOT_SIZE } from '../../../src/core/ring/token.js';
import { assert } from '../../../src/stdx/assert.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { unsealRuns } from '../../../src/store/sealed-runs.js';
import { repairTimesKey } from '../../../src/store/system-keys.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';
import { faultyLinks, loseHints, type LinkFault } from '../../support/cluster/link-faults.js';

let cluster: BootedCluster;
/** Runs before a node sends a repair request, and may delay or fail it. */
let beforeRequest: ((from: string, kind: string) => Promise<void>) | undefined;

const steerRepairs: LinkFault = (link, { machine }) => ({
  repair: async (request, remainingMs) => {
    await beforeRequest?.(machine.name, request.body.kind);
    return await link.repair(request, remainingMs);
  },
});

beforeEach(async () => {
  beforeRequest = undefined;
  cluster = await BootedCluster.of(4, 5, faultyLinks(loseHints, steerRepairs));
  await put('before');
});

async function put(key: string): Promise<void> {
  await cluster.execute('n1', { kind: 'put', key, value: `v ${key}` });
}

async function send(name: string, call: RepairCall): ReturnType<typeof callNode> {
  return await cluster.run(callNode(name, call));
}

function callNode(
  name: string,
  call: RepairCall,
): ReturnType<ReturnType<typeof cluster.at>['node']['admin']['repair']> {
  return cluster.at(name).node.admin.repair(call);
}

async function job(name: string, id: string): Promise<RepairJobView> {
  const [found] = (await callNode(name, { action: 'jobs', job: id })).jobs;
  if (found === undefined) throw new Error('job not found');
  return found;
}

/** Starts a repair and waits for it to finish. */
async function repaired(name: string, scope: RepairScope = {}): Promise<RepairJobView> {
  const [begun] = (await send(name, { action: 'start', scope })).jobs;
  if (begun === undefined) throw new Error('no job started');
  let last = begun;
  for (let i = 0; i < 600 && last.state === 'running'; i++) {
    await cluster.scheduler.advance(500);
    last = await job(name, begun.id);
  }
  return last;
}

async function lose(name: string): Promise<void> {
  cluster.kill(name);
  const others = cluster.running().map(({ node }) => node.name);
  await cluster.until(() => others.every((one) => cluster.sees(one, name) === 'down'));
}

describe('a repair job', () => {
  it('covers every range, including those that its driver does not own', async () => {
    const { plan } = await send('n1', { action: 'plan', scope: {} });
    expect(plan).toMatchObject({ ranges: 64, slots: 2 ** 20, partial: 0, blocked: 0 });
    expect(plan?.owners.map(({ node }) => node)).toEqual(['n1', 'n2', 'n3', 'n4']);

    const end = await repaired('n1');
    expect(end).toMatchObject({ state: 'done', node: 'n1', ranges: 64, done: 64, failed: 0 });
    expect(end).toMatchObject({ scope: 'every range', partial: 0, problem: '', at: '', step: '' });
    const events = cluster.at('n1').node.events.after(0);
    expect(events.filter(({ kind }) => kind === 'repair').map(({ message }) => message)).toEqual([
      `repair ${end.id} of every range started`,
      `repair ${end.id} done: 64 ranges, 0 partial, 0 failed`,
    ]);
  });

  it('stays within its scope', async () => {
    const key = utf8Encode('k');
    const slot = await send('n2', { action: 'plan', scope: { key } });
    expect(slot.plan).toMatchObject({ ranges: 1, slots: 1, owners: [{}, {}, {}] });
    const half = { start: 0, end: 0x8000_0000 };
    const range = await send('n2', { action: 'plan', scope: { range: half } });
    expect(range.plan?.slots).toBe(2 ** 19);
    const around = await send('n2', { action: 'plan', scope: { range: { start: 1, end: 0 } } });
    expect(around.plan?.slots).toBe(2 ** 20);
    const almost = await send('n2', { action: 'plan', scope: { range: { start: 20, end: 10 } } });
    expect(almost.plan?.slots).toBe(2 ** 20);
    const node = await send('n2', { action: 'plan', scope: { node: 'n4' } });
    const { owners = [], ranges } = node.plan ?? {};
    expect(owners.find((one) => one.node === 'n4')?.ranges).toBe(ranges);
    const named = await send('n2', { action: 'plan', scope: { namespace: 'default' } });
    expect(named.plan?.ranges).toBe(64);
    for (const [scope, code] of [
      [{ node: 'n9' }, 'KV_USAGE'],
      [{ namespace: 'no' }, 'KV_NAMESPACE_UNKNOWN'],
    ] as const) {
      const refused = await cluster.failure(callNode('n2', { action: 'plan', scope }));
      expect(refused).toMatchObject({ code });
    }
  });

  it('restores a missing record and reports the range as done', async () => {
    const key = cluster.keyWhere('n1', (replicas) => !replicas.includes('n1'));
    const [owner = ''] = cluster.replicas('n1', key);
    await lose(owner);
    await put(key);
    await cluster.start(owner);
    await cluster.until(() => cluster.sees('n1', owner) === 'up');
    const end = await repaired('n1', { key: utf8Encode(key) });
    // Background repair may deliver the record first.
    expect(end).toMatchObject({ state: 'done', done: 1, partial: 0, failed: 0 });
    expect(await cluster.heldBy(owner, key)).toBe(`v ${key}`);
  });

  it('reports transfers within a range and keeps the counts if the range fails', async () => {
    const key = cluster.keyWhere('n1', (replicas) => !replicas.includes('n1'));
    const [owner = ''] = cluster.replicas('n1', key);
    const outage = Promise.withResolvers<void>();
    // Only n1 can repair, and its last request waits for the outage.
    beforeRequest = async (from, kind) => {
      if (from === 'n1' && kind !== 'complete') return;
      if (from === 'n1') await outage.promise;
      throw new KvError('KV_UNAVAILABLE', 'the owner is gone');
    };
    await lose(owner);
    await put(key);
    await cluster.start(owner);
    await cluster.until(() => cluster.sees('n1', owner) === 'up');
    const [begun] = (await send('n1', { action: 'start', scope: { key: utf8Encode(key) } })).jobs;
    const id = begun?.id ?? '';
    await cluster.scheduler.advance(20_000);
    const { sentBytes, ...running } = await job('n1', id);
    expect(running).toMatchObject({ state: 'running', done: 0, differing: 1, sent: 1 });
    expect(sentBytes).toBeGreaterThan(0);
    outage.resolve();
    await cluster.scheduler.advance(500);
    expect(await job('n1', id)).toMatchObject({
      state: 'failed',
      differing: 1,
      sent: 1,
      sentBytes,
    });
  });

  it('reports partial ranges and the missing owner', async () => {
    await lose('n4');
    const { plan } = await send('n1', { action: 'plan', scope: {} });
    expect(plan?.partial).toBeGreaterThan(0);
    expect(plan?.blocked).toBe(0);
    expect(plan?.owners.find(({ node }) => node === 'n4')?.alive).toBe(false);
    const end = await repaired('n1');
    expect(end).toMatchObject({ state: 'done', partial: plan?.partial, away: ['n4'] });
  });

  it('skips and names an owner that is up but cannot take part', async () => {
    cluster.machine('n4').disk.failWrites(SHARD_FOLDER);
    await put(cluster.keyWhere('n1', (replicas) => replicas.includes('n4')));
    await cluster.until(() => cluster.at('n4').node.readiness.notReady() !== undefined);
    const end = await repaired('n1');
    expect(end).toMatchObject({ state: 'done', failed: 0, problem: '', away: ['n4'] });
    expect(end.partial).toBeGreaterThan(0);
    expect(cluster.sees('n1', 'n4')).toBe('up');
    // A failed store does not recover, so there are no retries. Each of the four groups is compared
    // once.
    expect(end.tookMs).toBeLessThan(REPAIR_LIMITS.againMs);
    expect(cluster.at('n1').metrics.value('kv_node_repair_ranges_total')).toBe(4);
  });

  it('fails for ranges with only one live owner', async () => {
    await lose('n3');
    await lose('n4');
    const { plan } = await send('n1', { action: 'plan', scope: {} });
    const end = await repaired('n1');
    expect(plan?.blocked).toBeGreaterThan(0);
    expect(end).toMatchObject({ state: 'failed', done: 64, failed: plan?.blocked });
    expect(end.problem).toContain('only one of the owners is alive');
  });

  it('fails for single-replica ranges only if their owner is down', async () => {
    const r1 = { name: 'r1', mode: 'lww', replication: { dc1: 1 } } as const;
    const namespace = { ...r1, defaultTtlMs: undefined, defaultLevel: 'one' } as const;
    const { namespaces } = cluster.at('n1').node.admin;
    await cluster.run(namespaces.change({ action: 'create', namespace }, 5_000));
    await lose('n3');
    const { plan } = await send('n1', { action: 'plan', scope: { namespace: 'r1' } });
    const blocked = plan?.owners.find(({ node }) => node === 'n3')?.ranges ?? 0;
    expect(blocked).toBeGreaterThan(0);
    expect(plan).toMatchObject({ ranges: 64, partial: blocked, blocked });

    const end = await repaired('n1', { namespace: 'r1' });
    const failed = { state: 'failed', done: 64, repaired: 0, partial: 0, failed: blocked };
    expect(end).toMatchObject({ ...failed, away: ['n3'] });
    expect(end.problem).toMatch(/^0x[0-9a-f]{8} n3: no owner is alive$/);
    const whole = await repaired('n1', { namespace: 'r1', node: 'n2' });
    expect(whole).toMatchObject({ state: 'done', failed: 0, problem: '', away: [] });
    const none = await repaired('n1', { namespace: 'r1', node: 'n3' });
    expect(none).toMatchObject({ state: 'failed', done: blocked, failed: blocked });
    // Background repair must not record those ranges as repaired either.
    await cluster.scheduler.advance(60_000);
    const view = cluster.at('n1').node.metadata.current();
    const r1Now = view?.metadata.namespaces.find(({ name }) => name === 'r1');
    assert(view !== undefined && r1Now !== undefined, 'the namespace exists');
    const away = view.metadata.members.find(({ name }) => name === 'n3')?.nodeId;
    const timesKey = repairTimesKey(r1Now.id);
    const owners = cluster.running().flatMap(({ machine }) => {
      const sealed = machine.disk.valueOf(SHARD_FOLDER, timesKey);
      const runs = (sealed && unsealRuns(timesKey, sealed)) ?? [];
      const noted = runs.filter(({ value }) => value > 0);
      return noted.map(({ from }) => view.ownersOf(r1Now, from * SLOT_SIZE).write);
    });
    expect(owners.length).toBeGreaterThan(0);
    expect(owners.flat()).not.toContain(away);
  });

  it('can be cancelled, and an unknown id matches no job', async () => {
    const [begun] = (await send('n1', { action: 'start', scope: {} })).jobs;
    const { jobs } = await send('n1', { action: 'cancel', job: begun?.id ?? '' });
    expect(jobs).toMatchObject([{ state: 'cancelled' }]);
    expect((await send('n1', { action: 'cancel', job: 'r-none' })).jobs).toEqual([]);
    expect((await send('n2', { action: 'jobs', job: undefined })).jobs).toEqual([]);
  });

  it('is subject to limits on concurrent and retained jobs', async () => {
    const start = { action: 'start', scope: {} } as const;
    for (let i = 0; i < REPAIR_LIMITS.jobs; i++) await send('n1', start);
    expect(await cluster.failure(callNode('n1', start))).toMatchObject({ code: 'KV_OVERLOADED' });
    await cluster.scheduler.advance(30_000);
    const scope = { key: utf8Encode('k') };
    for (let i = 0; i < REPAIR_LIMITS.jobsKept; i++) await repaired('n1', scope);
    const { jobs } = await send('n1', { action: 'jobs', job: undefined });
    expect(jobs).toHaveLength(REPAIR_LIMITS.jobsKept);
    expect(new Set(jobs.map((one) => one.scope)).size).toBe(1);
  });
});
