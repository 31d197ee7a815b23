import { describe, expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import type {
  ClusterMetadata,
  MetadataChange,
  NamespaceSpec,
} from '../../../../src/core/metadata/cluster-metadata.js';
import {
  decodeEntry,
  encodeEntry,
  decodeSnapshot,
  encodeSnapshot,
} from '../../../../src/core/metadata/metadata-codec.js';
import { DEFAULT_NAMESPACE, namespaceNamed } from '../../../../src/core/metadata/namespaces.js';
import { targetVoters } from '../../../../src/core/metadata/voters.js';
import { afterStaged } from '../../../../src/core/rebalance/later-changes.js';
import { blockersOf } from '../../../../src/core/rebalance/plan-blockers.js';
import type {
  TopologyChange,
  TopologyChangeRequest,
  TopologyView,
} from '../../../../src/core/rebalance/topology-views.js';
import type { NodeReport } from '../../../../src/core/views/node-views.js';
import { SystemClock } from '../../../../src/host/system-clock.js';
import { checkReplicasExist } from '../../../../src/node/rebalance/check-replicas-remain.js';
import { TopologyAdmin } from '../../../../src/node/rebalance/topology-admin.js';
import {
  changeRequestFromMessage,
  changeRequestToMessage,
  topologyFromMessage,
  topologyToMessage,
} from '../../../../src/rpc/wire/topology-message.js';
import { after, clusterOf, idOf, nextEntry, nodeOf } from '../../../support/metadata/states.js';
import { ViewsUnderTest } from '../cleanup/views-under-test.js';

type How = Partial<Omit<TopologyChangeRequest, 'change'>>;

/** The admin service of n1. Requests, responses and entries pass through their codecs. */
class Cluster extends ViewsUnderTest {
  readonly down = new Set<string>();
  readonly entries: string[] = [];
  /** Changes that commit just before the request's next entry. */
  readonly meanwhile: MetadataChange[] = [];

  /** @param sizes the nodes in dc1, dc2 and so on, numbered in that order */
  static of(sizes: readonly number[], opened = true): Cluster {
    const dcs = sizes.flatMap((size, at) => Array<string>(size).fill(`dc${at + 1}`));
    const joined = clusterOf(dcs.map((dc, at) => nodeOf(at + 1, { dc })));
    const state = { ...joined, voters: targetVoters(joined.members) };
    return new Cluster(opened ? after(state, { kind: 'open' }) : state);
  }

  get state(): ClusterMetadata {
    return this.now.metadata;
  }

  create(name: string, spec: Partial<NamespaceSpec> = {}): this {
    this.change(creation(name, spec));
    return this;
  }

  stage(dc: string, ...nodes: readonly number[]): this {
    for (const n of nodes) {
      const join = { member: nodeOf(n, { dc }), tokens: [4096 * (n + 1)], replaces: undefined };
      this.change({ kind: 'stage-join', ...join });
    }
    return this;
  }

  lose(dc: string): this {
    for (const one of this.state.members) if (one.dc === dc) this.down.add(one.nodeId);
    return this;
  }

  /** Carries out a request and its plan, and passes the result through a snapshot. */
  async finish(change: TopologyChange, how: How = {}): Promise<void> {
    const plan = (await this.request(change, how)).plan?.id ?? 0;
    for (const to of ['write-both', 'read-new', 'done'] as const)
      this.change({ kind: 'step-plan', plan, to });
    expect(decodeSnapshot(encodeSnapshot(this.state))).toEqual(this.state);
  }

  /** The settings of a namespace once everything planned is done. */
  planned(name: string): Pick<NamespaceSpec, 'replication' | 'home' | 'defaultLevel'> {
    const { replication, home, defaultLevel } = namespaceNamed(
      afterStaged(this.state).namespaces,
      name,
    );
    return { replication, home, defaultLevel };
  }

  async request(change: TopologyChange, how: How = {}): Promise<TopologyView> {
    const sent = {
      change,
      checks: 'enabled',
      commit: true,
      dryRun: false,
      decisions: {},
      ...how,
    } as const;
    const request = changeRequestFromMessage(changeRequestToMessage(sent));
    return topologyFromMessage(topologyToMessage(await this.#admin().change(request, 1_000)));
  }

  async refusal(change: TopologyChange, how: How = {}): Promise<string> {
    const end: unknown = await this.request(change, how).catch((error: unknown) => error);
    if (end instanceof KvError) return [end.message, ...end.hints].join(' | ');
    throw new Error('the request was not refused', { cause: end });
  }

  #commit(change: MetadataChange): void {
    this.entries.push(change.kind);
    this.change(decodeEntry(encodeEntry(nextEntry(this.state, change))).change);
  }

  #admin(): TopologyAdmin {
    const live = this.state.members.filter(({ nodeId }) => !this.down.has(nodeId));
    // The checks read only these fields of a node that has just started.
    const reports = live.map(
      ({ nodeId, name }) => ({ nodeId, name, uptimeMs: 0, loadBytes: 0 }) as NodeReport,
    );
    return new TopologyAdmin({
      ...{ ownId: idOf(1), clock: new SystemClock(), name: 'n1' },
      metadata: {
        current: () => this.current(),
        subscribe: (listener) => this.subscribe(listener),
        syncWithVoters: () => Promise.resolve(),
        catchUp: async () => this.now,
        open: async () => this.now,
        change: async (decide) => {
          this.change(...this.meanwhile.splice(0));
          const change = await decide(this.now);
          if (change !== undefined) this.#commit(change);
          return this.now;
        },
      },
      liveness: { stateOf: (nodeId) => (this.down.has(nodeId) ? 'down' : 'up') },
      peers: { linkTo: () => undefined, nameOf: (nodeId) => nodeId },
      fetch: async () => new Map(reports.map((report) => [report.nodeId, report])),
      recover: async ({ voters }) => this.#commit({ kind: 'recover', voters }),
    });
  }
}

function creation(name: string, spec: Partial<NamespaceSpec> = {}): MetadataChange {
  const { id: _, ...defaults } = DEFAULT_NAMESPACE;
  return { kind: 'create-namespace', namespace: { ...defaults, name, ...spec } };
}

const failed = ({ preview }: TopologyView): readonly string[] =>
  (preview?.checks ?? [])
    .filter(({ passed, message }) => !passed && !/disk|stay only/.test(message))
    .map(({ message }) => message);

const SERIAL = { mode: 'serial', defaultLevel: 'serial' } as const;
const COMMIT = { action: 'commit' } as const;
const ADD = { action: 'add-dc', dc: 'dc2' } as const;
const RETIRE = { action: 'retire-dc', dc: 'dc2' } as const;
const ABANDON = { action: 'abandon-dc', dc: 'dc2' } as const;

describe('a plan that reaches a new data centre', () => {
  const waiting = (): Cluster => Cluster.of([3]).stage('dc2', 4, 5);

  it('lists the replicas of each namespace, and what needs a decision', async () => {
    const view = await waiting()
      .create('audit', { replication: { dc1: 2 } })
      .request(COMMIT, { dryRun: true });
    expect(view.preview?.namespaces).toMatchObject([
      {
        replicas: { dc1: 3 },
        replicasAfter: { dc1: 3, dc2: 2 },
        newDcs: ['dc2'],
        needsLinkIn: ['dc1', 'dc2'],
      },
      { name: 'audit', replicasAfter: { dc1: 2 }, newDcs: [], needsLinkIn: [] },
    ]);
    expect(failed(view)).toEqual([
      'namespace default would be copied to dc2: decide with --keep, --copy or --copy-local',
      'namespace default would depend on the link between data centres: cut off from the others, dc1 fails requests once it also loses 1 node, because quorum needs 3 of 5 replicas, and dc1 has 3',
    ]);
  });

  it.each([COMMIT, ADD])('is refused without one: $action', async (change) => {
    for (const decisions of [{}, { acceptsLink: true }])
      expect(await waiting().refusal(change, { decisions })).toContain('would be copied to dc2');
  });

  it('is refused for a program that sends no decisions', async () => {
    const how = { decisions: undefined };
    expect(await waiting().refusal(COMMIT, how)).toContain('would be copied to dc2');
    expect(await Cluster.of([3, 2]).refusal({ action: 'leave', node: 'n3' }, how)).toContain(
      '--accept-link',
    );
    expect(await waiting().refusal(ADD, how)).toContain('would be copied to dc2');
  });

  it('is refused when a replacement is in another data centre', async () => {
    const cluster = Cluster.of([4]).stage('dc2', 5);
    cluster.down.add(idOf(4));
    const replace = { action: 'replace', node: 'n4', by: 'n5' } as const;
    expect(await cluster.refusal(replace)).toContain('would be copied to dc2');
    await cluster.request(replace, { decisions: { others: 'keep' } });
    expect(cluster.planned('default').replication).toEqual({ dc1: 3 });
  });

  it('is refused if a namespace without a decision appears at the last moment', async () => {
    const cluster = waiting();
    cluster.meanwhile.push(creation('late'));
    expect(await cluster.refusal(ADD, { decisions: { copy: ['default'] } })).toContain(
      'late would be copied',
    );
  });

  it('starts with skipped checks, and accepts staged replication as the decision', async () => {
    expect((await waiting().request(COMMIT, { checks: 'skip' })).plan).toBeDefined();
    const cluster = waiting();
    const pin = { action: 'replicate', namespace: 'default', replication: { dc1: 3 } } as const;
    await cluster.request(pin, { commit: false });
    expect((await cluster.request(COMMIT)).plan).toBeDefined();
  });

  it('applies each decision with one entry, and recognises a repeat', async () => {
    const cluster = waiting().create('kept').create('global').create('money', SERIAL);
    cluster
      .create('pinned', { replication: { dc1: 2 } })
      .create('named', { replication: { dc1: 2 } });
    const decisions = { keep: ['kept'], copy: ['global', 'named'], others: 'copy-local' } as const;
    await cluster.request(ADD, { decisions });
    expect(
      ['default', 'kept', 'global', 'money', 'pinned', 'named'].map((name) =>
        cluster.planned(name),
      ),
    ).toEqual([
      { defaultLevel: 'local-quorum' },
      { defaultLevel: 'quorum', replication: { dc1: 3 } },
      { defaultLevel: 'quorum' },
      { defaultLevel: 'serial', replication: { dc1: 3, dc2: 3 }, home: 'dc1' },
      { defaultLevel: 'quorum', replication: { dc1: 2 } },
      { defaultLevel: 'quorum', replication: { dc1: 2, dc2: 2 } },
    ]);
    expect((await cluster.request(ADD, { decisions })).repeats).toBe('running');
    expect(await cluster.refusal(ADD, { decisions: { keep: ['global'] } })).toContain('is running');
    cluster.step('write-both', 'read-new', 'done');
    expect((await cluster.request(ADD, { decisions })).repeats).toBe('done');
    expect(await cluster.refusal(ADD, { decisions: { keep: ['global'] } })).toContain(
      'already has replicas',
    );
    expect(cluster.entries).toEqual(['alter-and-begin']);
    await cluster.request(ADD, { decisions: { copy: ['kept'], replicas: 1 } });
    expect(cluster.planned('kept').replication).toEqual({ dc1: 3, dc2: 1 });
  });

  it.each([
    [{ keep: ['default'], copy: ['default'] }, 'has two decisions'],
    [{ keep: ['defualt'] }, 'did you mean default?'],
    [{ others: 'copy', replicas: 0 }, 'asks for 0 replicas'],
  ] as const)('refuses the decisions %j', async (decisions, message) => {
    expect(await waiting().refusal(ADD, { decisions })).toContain(message);
  });

  it('can take a namespace back before the first write', async () => {
    const cluster = Cluster.of([3, 2], false).create('both');
    await cluster.request(ADD, { decisions: { others: 'keep', copyLocal: ['both'] } });
    expect(cluster.planned('default').replication).toEqual({ dc1: 3 });
    expect(cluster.planned('both')).toEqual({ defaultLevel: 'local-quorum' });
  });
});

describe('a default level that begins to need the link', () => {
  const spread = {
    action: 'replicate',
    namespace: 'one',
    replication: { dc1: 3, dc2: 3 },
  } as const;
  const home = (spec: Partial<NamespaceSpec>, opened = true): Cluster =>
    Cluster.of([3, 3], opened).create('one', { replication: { dc1: 3 }, ...spec });

  it.each(['quorum', 'all', 'each-quorum', 'serial'])(
    'needs a decision: %s',
    async (defaultLevel) => {
      const cluster = home(defaultLevel === 'serial' ? SERIAL : { defaultLevel });
      expect(await cluster.refusal(spread)).toContain('one would depend on the link');
      expect(
        (await cluster.request(spread, { decisions: { acceptsLink: true } })).plan,
      ).toBeDefined();
    },
  );

  it.each([
    { defaultLevel: 'one' },
    { defaultLevel: 'three' },
    { defaultLevel: 'local-quorum' },
    { ...SERIAL, home: 'dc1' },
  ])('does not apply to %j', async (spec) => {
    expect(failed(await home(spec).request(spread, { dryRun: true }))).toEqual([]);
  });

  it('is only a warning in a cluster without data', async () => {
    const { preview } = await home({}, false).request(spread, { dryRun: true });
    expect(blockersOf(preview?.checks ?? [], 'strict')).toEqual([]);
  });

  it('needs a decision when a remote data centre grows, or the local one shrinks', async () => {
    const grown = Cluster.of([3, 2]).stage('dc2', 6);
    expect(await grown.refusal(COMMIT)).toContain('quorum needs 4 of 6 replicas, and dc1 has 3');
    await grown.request(COMMIT, { decisions: { others: 'keep' } });
    expect(grown.planned('default').replication).toEqual({ dc1: 3, dc2: 2 });
    expect(await Cluster.of([3, 2]).refusal({ action: 'leave', node: 'n3' })).toContain(
      '--accept-link',
    );
  });

  it('does not hold up the removal of a dead node, or the move of a home', async () => {
    const cluster = Cluster.of([3, 2]);
    cluster.down.add(idOf(3));
    expect((await cluster.request({ action: 'remove', node: 'n3' })).plan).toBeDefined();
    const homed = home({ ...SERIAL, home: 'dc1' });
    expect((await homed.request({ ...spread, home: 'dc2' })).plan).toBeDefined();
  });
});

describe('a data centre that is retired or abandoned', () => {
  const two = (): Cluster =>
    Cluster.of([3, 2])
      .create('both', { replication: { dc1: 2, dc2: 2 } })
      .create('homed', { ...SERIAL, home: 'dc2' })
      .create('voted', SERIAL);
  const mentions = (cluster: Cluster): boolean =>
    JSON.stringify(afterStaged(cluster.state).namespaces).includes('dc2');

  it.each([RETIRE, ABANDON])('leaves no namespace naming it: $action', async (change) => {
    const cluster = change === ABANDON ? two().lose('dc2') : two();
    const { preview } = await cluster.request(change, { dryRun: true });
    expect(blockersOf(preview?.checks ?? [], 'strict')).toEqual([]);
    const lost = change === ABANDON ? 'recent-writes' : undefined;
    expect(preview?.namespaces?.map(({ mayLose }) => mayLose)).toEqual([
      lost,
      lost,
      lost,
      undefined,
    ]);
    expect(preview?.namespaces?.[2]).toMatchObject({ home: 'dc2', homeAfter: 'dc1' });
    await cluster.request(change);
    expect(mentions(cluster)).toBe(false);
    expect((await cluster.request(change)).repeats).toBe('running');
    expect(cluster.entries).toEqual(['remove-dc']);
    const late = { name: 'late', replication: { dc1: 1, dc2: 1 } };
    expect(() => checkReplicasExist(cluster.state, late)).toThrow('dc2 is leaving');
  });

  it('never moves or empties a namespace that is only there without being asked', async () => {
    const cluster = two().create('only', { replication: { dc2: 2 } });
    expect(await cluster.refusal(RETIRE)).toMatch(/only is stored only in dc2.*--to dc1/);
    const moved = await cluster.request({ ...RETIRE, to: 'dc1' }, { dryRun: true });
    expect(moved.preview?.namespaces?.at(-1)?.replicasAfter).toEqual({ dc1: 2 });
    cluster.lose('dc2');
    expect(await cluster.refusal({ ...ABANDON, to: 'dc1' })).toContain('--lose only');
    expect(await cluster.refusal({ ...ABANDON, lose: ['only', 'both'] })).toContain(
      'both has replicas outside',
    );
    const { preview } = await cluster.request({ ...ABANDON, lose: ['only'] });
    expect(preview?.namespaces?.at(-1)).toMatchObject({ mayLose: 'everything', newDcs: ['dc1'] });
  });

  it('holds the only copy of a namespace until a plan has filled the new replicas', async () => {
    const cluster = two().create('only', { replication: { dc2: 2 } });
    const replication = { dc1: 3, dc2: 2 };
    await cluster.request(
      { action: 'replicate', namespace: 'only', replication },
      { checks: 'skip' },
    );
    cluster.lose('dc2');
    for (const next of ['write-both', 'read-new'] as const) {
      expect(await cluster.refusal(ABANDON)).toContain('--lose only');
      cluster.step(next);
    }
    await cluster.request(ABANDON);
    expect(cluster.planned('only').replication).toEqual({ dc1: 3 });
  });

  it('refuses the wrong command for its state, at any strictness', async () => {
    const cluster = two();
    cluster.down.add(idOf(4));
    expect(await cluster.refusal(ABANDON, { checks: 'skip' })).toContain('n5 is alive');
    expect(await cluster.refusal(RETIRE, { checks: 'skip' })).toContain('without n4');
    expect(await cluster.refusal({ ...RETIRE, dc: 'dc9' })).toContain('no data centre named dc9');
    expect(await cluster.refusal({ ...RETIRE, to: 'dc2' })).toContain('--to must name');
    expect(await Cluster.of([3]).refusal({ ...RETIRE, dc: 'dc1' })).toContain(
      'no data centre would remain',
    );
    expect(cluster.entries).toEqual([]);
  });

  it.each([
    [1, 'n3 n4'],
    [2, 'n4 n5'],
  ])('recovers the voters only with most other nodes, not %i up and 2 down', async (up, down) => {
    const cluster = Cluster.of([up, 1, 2]);
    cluster.change({ kind: 'recover', voters: [idOf(up + 1)] });
    cluster.lose('dc2').lose('dc3');
    expect(await cluster.refusal(ABANDON, { checks: 'skip' })).toContain(`start ${down}`);
    cluster.down.clear();
    await cluster.lose('dc2').request(ABANDON);
    expect(cluster.entries).toEqual(['recover', 'remove-dc']);
  });

  it('is cleared from a replication that outlived its nodes', async () => {
    const cluster = Cluster.of([5, 1]).create('both', { replication: { dc1: 2, dc2: 1 } });
    cluster.change({ kind: 'remove', nodeId: idOf(6) }, { kind: 'recover', voters: [idOf(1)] });
    await cluster.request(RETIRE);
    cluster.step('write-both', 'read-new', 'done');
    expect(mentions(cluster)).toBe(false);
    expect((await cluster.request(RETIRE)).repeats).toBe('done');
  });

  it('takes its waiting nodes and staged replication with it, and leaves the rest staged', async () => {
    const cluster = two().stage('dc1', 6).stage('dc2', 7);
    const change = {
      action: 'replicate',
      namespace: 'both',
      replication: { dc1: 3, dc2: 1 },
    } as const;
    await cluster.request(change, { commit: false });
    const { staged } = await cluster.lose('dc2').request(ABANDON);
    expect(staged.map(({ text }) => text)).toEqual(['n6 joins', 'namespace both has dc1=3 copies']);
  });

  it.each([
    { namespace: 'both', replication: { dc2: 2 } },
    { namespace: 'moving', replication: { dc1: 3, dc2: 2 }, home: 'dc2' },
  ])('discards a staged change that depends on it: %j', async (change) => {
    const cluster = two().create('moving', { ...SERIAL, home: 'dc1' });
    await cluster.request({ action: 'replicate', ...change }, { commit: false });
    expect(cluster.state.staged).toHaveLength(1);
    expect((await cluster.lose('dc2').request(ABANDON)).staged).toEqual([]);
  });

  it('takes one entry and a few checks at 150 + 150 nodes', async () => {
    const cluster = Cluster.of([150, 150]).lose('dc1');
    const change = { ...ABANDON, dc: 'dc1' };
    const view = await cluster.request(change, { dryRun: true });
    expect(view.preview?.checks.length).toBeLessThan(12);
    expect(failed(view).join()).toMatch(/partition looks the same.*held 3 of 5 voters/);
    expect(cluster.entries).toEqual([]);
    expect((await cluster.request(change)).plan?.changes).toHaveLength(150);
    expect(cluster.entries).toEqual(['recover', 'remove-dc']);
  });
});

describe('a data centre that is added again', () => {
  const fresh = (): Cluster =>
    Cluster.of([3])
      .create('accounts', SERIAL)
      .create('homed', { ...SERIAL, home: 'dc1' })
      .create('audit', { ...SERIAL, home: 'dc1', replication: { dc1: 3 } })
      .stage('dc2', 4, 5, 6);
  const settings = (cluster: Cluster): unknown[] =>
    cluster.state.namespaces.map(({ name }) => {
      const planned = cluster.planned(name);
      return { ...planned, replication: planned.replication ?? { dc1: 3, dc2: 3 } };
    });
  const ENDS: Record<string, (cluster: Cluster, how: How) => Promise<unknown>> = {
    abandoned: (cluster, how) =>
      cluster.finish(ADD, how).then(() => cluster.lose('dc2').finish(ABANDON)),
    retired: (cluster, how) => cluster.finish(ADD, how).then(() => cluster.finish(RETIRE)),
    cancelled: async (cluster, how) => {
      const { plan } = await cluster.request(ADD, how);
      await cluster.request({ action: 'cancel', plan: plan?.id ?? 0 }, { commit: false });
    },
    'made a home, and abandoned': async (cluster, how) => {
      await cluster.finish(ADD, how);
      const { replication = { dc1: 3, dc2: 3 } } = cluster.planned('homed');
      const move = { action: 'replicate', namespace: 'homed', replication, home: 'dc2' } as const;
      await cluster.finish(move, { decisions: undefined });
      await cluster.lose('dc2').finish(ABANDON);
    },
  };

  it.each(Object.keys(ENDS))('gets the same namespaces after it was %s', async (end) => {
    for (const decisions of [{ others: 'copy-local' }, { others: 'copy', replicas: 2 }] as const) {
      const [first, again] = [fresh(), fresh()];
      await first.request(ADD, { decisions });
      await ENDS[end]!(again, { decisions });
      again.stage('dc2', 7, 8, 9);
      const partly = { decisions: { copy: ['default'] }, dryRun: true };
      expect(failed(await again.request(ADD, partly)).join()).toMatch(
        /accounts.* be copied to dc2/,
      );
      await again.request(ADD, { decisions });
      expect(settings(again)).toEqual(settings(first));
    }
  });

  it('is like a third one, whose plan names what stays in one', async () => {
    const [cluster, how] = [fresh(), { decisions: { others: 'copy-local' } } as const];
    await cluster.finish(ADD, how);
    const third = { ...ADD, dc: 'dc3' };
    const { preview } = await cluster.stage('dc3', 7).request(third, { ...how, dryRun: true });
    const warning = preview?.checks.find(({ code }) => code === 'KV_ONE_DATA_CENTRE');
    expect(warning?.message).toContain('audit will stay only in dc1');
    await cluster.request(third, how);
    expect(cluster.planned('accounts').replication).toEqual({ dc1: 3, dc2: 3, dc3: 3 });
  });

  it.each([{ ...ADD, dc: 'dc3' }, { action: 'commit' } as const])(
    'needs a decision also for a namespace that would not be copied: $action',
    async (change) => {
      const cluster = fresh();
      await cluster.finish(ADD, { decisions: { others: 'copy-local' } });
      const how = { decisions: { copyLocal: ['default', 'homed'] } };
      const { preview } = await cluster.stage('dc3', 7).request(change, { ...how, dryRun: true });
      const warning = preview?.checks.find(({ code }) => code === 'KV_UNDECIDED');
      expect(warning?.message).toContain('accounts would not be copied to dc3');
      await expect(cluster.request(change, how)).rejects.toMatchObject({ code: 'KV_PLAN_REFUSED' });
      await cluster.request(change, { decisions: { ...how.decisions, others: 'keep' } });
      expect(cluster.planned('accounts').replication).toEqual({ dc1: 3, dc2: 3 });
    },
  );

  it('does not get a namespace that an operator has taken out of it', async () => {
    const [cluster, how] = [fresh(), { decisions: { others: 'copy-local' } } as const];
    await cluster.finish(ADD, how);
    await cluster.finish({ action: 'replicate', namespace: 'accounts', replication: { dc1: 3 } });
    await cluster.finish(RETIRE);
    await cluster.stage('dc2', 7).request(ADD, how);
    expect(cluster.planned('accounts').replication).toEqual({ dc1: 3 });
  });
});
