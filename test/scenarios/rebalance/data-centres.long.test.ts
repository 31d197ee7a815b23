import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { NamespaceSpec } from '../../../src/core/metadata/cluster-metadata.js';
import { DEFAULT_NAMESPACE } from '../../../src/core/metadata/namespaces.js';
import type { PeerHandler } from '../../../src/env/transport.js';
import { eachTurn } from '../../../src/host/turn.js';
import { replacing } from '../../../src/sim/run/replacing.js';
import { Scheduler } from '../../../src/sim/scheduler.js';
import { text } from '../../support/cluster/booted-cluster.js';
import { ChangingCluster, MOVE_MS } from '../../support/cluster/changing-cluster.js';
import { faultyLinks, type LinkFault } from '../../support/cluster/link-faults.js';

const DC1 = ['n1', 'n2', 'n3'];
const DC2 = ['n4', 'n5'];
const KEYS = Array.from({ length: 16 }, (_, i) => `k${i}`);
const SERIAL = { mode: 'serial', defaultLevel: 'serial' } as const;

/** Fails the repairs of a node that has no ranges to move in a plan. */
const onlyPlansRepair: LinkFault = (link, run) => ({
  repair: async (request, remainingMs) => {
    if ((run.node.plan().report?.streams.length ?? 0) > 0)
      return await link.repair(request, remainingMs);
    throw new KvError('KV_UNREACHABLE', 'the test allows no other repair');
  },
});

/** Three nodes in dc1, which has the majority of the voters, and two in dc2. */
class TwoDcs extends ChangingCluster {
  static async open(size = 5, prepare?: (cluster: TwoDcs) => void): Promise<TwoDcs> {
    const cluster = new TwoDcs(new Scheduler(eachTurn), 1);
    prepare?.(cluster);
    cluster.startOptions = { vnodes: 4 };
    cluster.locationOf = (host) => ({ host, rack: 'r1', dc: DC2.includes(host) ? 'dc2' : 'dc1' });
    await cluster.boot(size);
    await cluster.until(() => cluster.view('n1').metadata.voters.length === size);
    await cluster.write('n1', 'default', 'first');
    return cluster;
  }

  async create(name: string, spec: Partial<NamespaceSpec>, via = 'n1'): Promise<void> {
    const { id: _, ...defaults } = DEFAULT_NAMESPACE;
    const namespace = { ...defaults, name, ...spec };
    await this.run(
      this.at(via).node.admin.namespaces.change({ action: 'create', namespace }, 5_000),
    );
  }

  async write(via: string, namespace: string, value: string): Promise<void> {
    const level = namespace === 'default' ? 'local-quorum' : '';
    for (const key of KEYS) await this.execute(via, { kind: 'put', namespace, key, value, level });
  }

  /** Returns the distinct values of all keys. */
  async values(via: string, namespace: string): Promise<readonly (string | undefined)[]> {
    const values = new Set<string | undefined>();
    for (const key of KEYS) {
      const result = await this.execute(via, { kind: 'get', namespace, key, level: '' });
      values.add(result.kind === 'read' ? text(result) : result.kind);
    }
    return [...values];
  }

  async partition(): Promise<void> {
    for (const one of DC1)
      for (const other of DC2) {
        this.network.cut(one, other);
        this.network.cut(other, one);
      }
    const isDown = (a: string, b: string): boolean => this.sees(a, b) === 'down';
    await this.until(() => DC1.every((a) => DC2.every((b) => isDown(a, b) && isDown(b, a))));
  }

  /** Waits until only these nodes are left, and nothing names another node or data centre. */
  async expectOnly(names: readonly string[], gone: string): Promise<void> {
    const isSettled = (name: string): boolean =>
      this.view(name).metadata.plan === undefined &&
      this.at(name)
        .node.hints.report()
        .every(({ count }) => count === 0);
    await this.until(() => names.every(isSettled), MOVE_MS);
    const { members, voters, namespaces, staged } = this.view(names[0]!).metadata;
    const left = members.filter(({ state }) => state !== 'removed');
    expect(left.map(({ name, state }) => `${name} ${state}`)).toEqual(
      names.map((name) => `${name} normal`),
    );
    expect(voters.filter((id) => left.every(({ nodeId }) => nodeId !== id))).toEqual([]);
    expect(JSON.stringify([namespaces, staged])).not.toContain(gone);
  }
}

describe('two data centres', () => {
  it('keep working apart after the second is added with local levels', async () => {
    const cluster = await TwoDcs.open(3);
    await cluster.create('money', SERIAL);
    await cluster.write('n1', 'money', 'first');
    for (const name of DC2) await cluster.join(name);
    await cluster.change(
      'n1',
      { action: 'add-dc', dc: 'dc2' },
      { decisions: { others: 'copy-local' } },
    );
    await cluster.planEnds();
    await cluster.partition();
    expect(await cluster.values('n4', 'default')).toEqual(['first']);
    await cluster.lose('n3');
    for (const name of ['default', 'money'])
      expect(await cluster.values('n1', name)).toEqual(['first']);
  });

  it('lose no write when the one with most voters retires', async () => {
    const cluster = await TwoDcs.open();
    await cluster.create('homed', { ...SERIAL, home: 'dc1' });
    await cluster.create('only', { replication: { dc1: 3 } });
    await cluster.partition();
    for (const name of ['default', 'homed', 'only']) await cluster.write('n1', name, 'alone');
    cluster.network.healAll();
    await cluster.until(() => cluster.isSettled(5));
    await cluster.change('n1', { action: 'retire-dc', dc: 'dc1', to: 'dc2' });
    await cluster.stepped('n4', 'prepare');
    await cluster.expectOnly(DC2, 'dc1');
    for (const name of ['default', 'homed', 'only'])
      expect(await cluster.values('n4', name)).toEqual(['alone']);
    await cluster.until(() => cluster.running().length === 2);
  });

  it('refuse an abandoned one that had most voters, and went on behind a partition', async () => {
    const cluster = await TwoDcs.open();
    await cluster.create('homed', { ...SERIAL, home: 'dc1' });
    await cluster.create('voted', SERIAL);
    await cluster.create('only', { replication: { dc1: 3 } });
    for (const name of ['homed', 'voted', 'only']) await cluster.write('n1', name, 'first');
    await cluster.scheduler.advance(1_000);
    await cluster.partition();
    await cluster.write('n4', 'default', 'hinted');
    await cluster.change('n4', { action: 'abandon-dc', dc: 'dc1', lose: ['only'] });
    await cluster.expectOnly(DC2, 'dc1');
    for (const name of ['default', 'homed', 'voted']) await cluster.write('n1', name, 'abandoned');
    await cluster.create('forked', {});
    cluster.network.healAll();
    await cluster.until(() => cluster.running().length === 2);
    for (const name of DC1)
      expect((await cluster.startRefused(name)).code).toBe('KV_IDENTITY_REMOVED');
    const names = ['default', 'homed', 'voted', 'only'];
    const found = [];
    for (const name of names) found.push(...(await cluster.values('n5', name)));
    expect(found).toEqual(['hinted', 'first', 'first', undefined]);
    for (const name of names) await cluster.write('n4', name, 'later');
    expect(cluster.view('n4').metadata.namespaces.map(({ name }) => name)).toEqual(names);
  });

  it('copy what only the retiring one has, also in the ranges of a node that is down', async () => {
    const cluster = await TwoDcs.open(5, faultyLinks(onlyPlansRepair));
    await cluster.partition();
    await cluster.write('n4', 'default', 'alone');
    await cluster.scheduler.advance(3_000);
    for (const { nodeId } of cluster.view('n4').metadata.members)
      await cluster.run(cluster.at('n4').node.hints.purge(nodeId));
    cluster.network.healAll();
    await cluster.until(() => cluster.isSettled(5));
    await cluster.lose('n2');
    const stale = await cluster.execute('n1', { kind: 'get', key: 'k0', level: 'local-one' });
    expect(stale.kind === 'read' && text(stale)).toBe('first');
    await cluster.change('n4', { action: 'retire-dc', dc: 'dc2' }, { checks: 'enabled' });
    await cluster.until(() => cluster.running().length === 2, MOVE_MS);
    expect(await cluster.values('n1', 'default')).toEqual(['alone']);
  });

  it('both survive if each abandons the other', async () => {
    const cluster = await TwoDcs.open();
    await cluster.partition();
    await cluster.change('n4', { action: 'abandon-dc', dc: 'dc1' });
    await cluster.change('n1', { action: 'abandon-dc', dc: 'dc2' });
    await cluster.stepped('n1', 'write-both');
    await cluster.stepped('n4', 'write-both');
    cluster.network.healAll();
    await cluster.scheduler.advance(30_000);
    await cluster.expectOnly(DC1, 'dc2');
    await cluster.expectOnly(DC2, 'dc1');
  });

  it('ignore a refusal without a hello from an abandoned node, as after a revocation', async () => {
    const handlers = new Map<string, PeerHandler>();
    const cluster = await TwoDcs.open(5, (prepared) => {
      prepared.observer = {
        launched: ({ machine }, env) => ({
          ...env,
          transport: replacing(env.transport, {
            start: (handler, hello) => {
              handlers.set(machine.name, handler);
              env.transport.start(handler, hello);
            },
          }),
        }),
        up: () => undefined,
        failed: () => undefined,
      };
    });
    const { nodeId } = cluster.view('n1').metadata.members[0]!;
    await cluster.partition();
    await cluster.change('n4', { action: 'abandon-dc', dc: 'dc1' });
    await cluster.stepped('n4', 'write-both');
    const removed = new KvError('KV_IDENTITY_REMOVED', 'this node was removed');
    handlers.get('n4')?.refused({ host: 'n1', port: 1, nodeId }, removed);
    await cluster.expectOnly(DC2, 'dc1');
    expect([handlers.size, cluster.running().length]).toEqual([5, 5]);
  });

  it('do not take one that responds with an untrusted certificate for lost', async () => {
    const error = new KvError('KV_UNREACHABLE', 'its certificate is from another authority', {
      reason: 'untrusted',
    });
    let isCut = false;
    const untrusted: LinkFault = (link, { machine }) => ({
      failure: () =>
        isCut && DC2.includes(machine.name) !== DC2.includes(link.address.host)
          ? { error, sinceMs: 0 }
          : link.failure(),
    });
    const cluster = await TwoDcs.open(5, faultyLinks(untrusted));
    await cluster.partition();
    isCut = true;
    const refusals = [
      await cluster.refusal('n1', { action: 'abandon-dc', dc: 'dc2' }),
      await cluster.refusal('n4', { action: 'abandon-dc', dc: 'dc1' }),
      await cluster.refusal('n4', { action: 'recover', isMinorityMeant: true }),
    ];
    for (const refusal of refusals) expect(refusal).toMatch(/is alive, but .* not trusted/);
  });

  it('continue in the retiring one if the other is lost with all the votes', async () => {
    const cluster = await TwoDcs.open();
    await cluster.change('n1', { action: 'retire-dc', dc: 'dc2' });
    const plan = cluster.view('n1').metadata.plan?.id ?? 0;
    await cluster.change('n1', { action: 'pause', plan });
    await cluster.until(() => cluster.view('n4').metadata.voters.length === DC1.length);
    for (const name of DC1) await cluster.lose(name);
    expect(await cluster.refusal('n4', { action: 'abandon-dc', dc: 'dc1' })).toMatch('cancel plan');
    await cluster.change('n4', { action: 'recover', isMinorityMeant: true });
    await cluster.change('n4', { action: 'cancel', plan });
    await cluster.change('n4', { action: 'abandon-dc', dc: 'dc1' });
    await cluster.expectOnly(DC2, 'dc1');
    expect(await cluster.values('n4', 'default')).toEqual(['first']);
  });

  describe.each(['prepare', 'write-both', 'read-new'])(
    'continue if one is lost in step %s',
    (step) => {
      const abandon = async (cluster: TwoDcs, left = DC1): Promise<void> => {
        await cluster.stepped('n1', step);
        const plan = cluster.view('n1').metadata.plan?.id ?? 0;
        await cluster.change('n1', { action: 'pause', plan });
        for (const name of DC2) await cluster.lose(name);
        expect(cluster.view('n1').metadata.plan?.step).toBe(step);
        await cluster.change('n1', { action: 'abandon-dc', dc: 'dc2' });
        await cluster.expectOnly(left, 'dc2');
        expect(await cluster.values('n1', 'default')).toEqual(['first']);
      };

      it('of its own addition', async () => {
        const cluster = await TwoDcs.open(3);
        for (const name of DC2) await cluster.join(name);
        const decisions = { others: 'copy', replicas: 2 } as const;
        await cluster.change('n1', { action: 'add-dc', dc: 'dc2' }, { decisions });
        await abandon(cluster);
      });

      it('of its own retirement', async () => {
        const cluster = await TwoDcs.open();
        await cluster.change('n1', { action: 'retire-dc', dc: 'dc2' });
        await abandon(cluster);
      });

      it('of a join in the other', async () => {
        const cluster = await TwoDcs.open();
        await cluster.join('n6');
        await cluster.change('n1', { action: 'commit' });
        await abandon(cluster, [...DC1, 'n6']);
        await cluster.until(() => cluster.isInPlace(KEYS), MOVE_MS);
      });
    },
  );
});
