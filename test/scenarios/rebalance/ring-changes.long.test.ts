import { beforeEach, describe, expect, it } from 'vitest';
import { ChangingCluster, KEYS, MOVE_MS } from '../../support/cluster/changing-cluster.js';

let cluster: ChangingCluster;

beforeEach(async () => {
  cluster = await ChangingCluster.of(3, 5);
});

async function expectAll(name: string, level = 'all'): Promise<void> {
  for (const key of KEYS) expect(await cluster.get(name, key, level)).toBe(`v ${key}`);
}

describe('a node that joins a cluster with data', () => {
  it('is staged, and owns its ranges and their data after the plan', async () => {
    await cluster.join('n4');
    expect(cluster.members('n2')).toContain('n4 joining');
    const { plan, preview } = await cluster.change('n2', { action: 'commit' });
    expect(plan?.changes.map((one) => one.text)).toEqual(['n4 joins']);
    expect(preview?.nodes.find(({ node }) => node === 'n4')?.holdsAfter).toBeCloseTo(0.75, 1);
    await cluster.planEnds();
    expect(cluster.members('n1')).toEqual(['n1 normal', 'n2 normal', 'n3 normal', 'n4 normal']);
    expect(cluster.keysOn('n4').length).toBeGreaterThan(20);
    await expectAll('n4');
  });

  it('causes the previous owners to delete the moved data', async () => {
    await cluster.join('n4');
    await cluster.change('n1', { action: 'commit' });
    await cluster.planEnds();
    await cluster.until(() => cluster.isInPlace(), MOVE_MS);
    expect(cluster.keysOn('n1').length).toBeLessThan(KEYS.length);
  });

  it('is removed without data loss if the plan is cancelled', async () => {
    await cluster.join('n4');
    await cluster.change('n1', { action: 'commit' });
    await cluster.stepped('n1', 'write-both');
    const { plan } = cluster.view('n1').metadata;
    await cluster.change('n1', { action: 'cancel', plan: plan?.id ?? 0 });
    await cluster.until(() => cluster.find('n4') === undefined, MOVE_MS);
    expect(cluster.members('n1')).toEqual(['n1 normal', 'n2 normal', 'n3 normal', 'n4 removed']);
    await expectAll('n1');
  });

  it('exits if its join is discarded, and can join again', async () => {
    await cluster.join('n4');
    const run = cluster.at('n4');
    await cluster.change('n1', { action: 'discard', node: 'n4' });
    await cluster.until(() => run.ended() !== undefined);
    expect(cluster.reasonOf(run).code).toBe('KV_JOIN_REFUSED');
    await cluster.join('n4');
    expect(cluster.members('n1')).toContain('n4 joining');
  });
});

it('commit and discard fail if the staged changes differ from the preview', async () => {
  await cluster.join('n4');
  await cluster.join('n5');
  const commit = { action: 'commit' } as const;
  for (const change of [commit, { action: 'discard', node: undefined } as const])
    expect(await cluster.refusal('n1', change, { expected: ['n4 joins'] })).toBe(
      'the plan has changed: "n5 joins" was staged',
    );
  await cluster.change('n1', { action: 'discard', node: 'n5' }, { expected: ['n5 joins'] });
  expect(await cluster.refusal('n2', commit, { expected: ['n4 joins', 'n5 joins'] })).toBe(
    'the plan has changed: "n5 joins" was discarded',
  );
  const { plan } = await cluster.change('n2', commit, { expected: ['n4 joins'] });
  expect(plan?.changes.map(({ text }) => text)).toEqual(['n4 joins']);
});

describe('a node that leaves', () => {
  it('hands over all its data first', async () => {
    await cluster.join('n4');
    await cluster.change('n1', { action: 'commit' });
    await cluster.planEnds();
    await cluster.change('n1', { action: 'leave', node: 'n2' }, { commit: true });
    await cluster.planEnds();
    expect(cluster.members('n1')).toEqual(['n1 normal', 'n2 removed', 'n3 normal', 'n4 normal']);
    await expectAll('n1');
  });

  it('causes no warnings and reports its own success', async () => {
    await cluster.join('n4');
    await cluster.change('n1', { action: 'commit' });
    await cluster.planEnds();
    const nodes = cluster.running().map(({ node }) => ({ node, from: node.events.sequence() }));
    const n2 = cluster.at('n2');
    await cluster.change('n1', { action: 'leave', node: 'n2' }, { commit: true });
    await cluster.until(() => n2.ended() !== undefined, MOVE_MS);
    await cluster.scheduler.advance(5_000);
    const events = nodes.flatMap(({ node, from }) => node.events.after(from));
    expect(events.filter(({ severity }) => severity !== 'info')).toEqual([]);
    expect(n2.node.events.after(0).map(({ message }) => message)).toContain(
      `n2 has left cluster ${cluster.view('n1').metadata.clusterName}: the other nodes have all its data, and you can delete its directory`,
    );
  });

  it('can share a plan with joining nodes', async () => {
    await cluster.join('n4');
    await cluster.join('n5');
    await cluster.change('n1', { action: 'leave', node: 'n2' });
    await cluster.change('n3', { action: 'commit' });
    await cluster.planEnds();
    expect(cluster.members('n4')).toEqual([
      'n1 normal',
      'n2 removed',
      'n3 normal',
      'n4 normal',
      'n5 normal',
    ]);
    await expectAll('n5');
    await cluster.until(() => cluster.isInPlace(), MOVE_MS);
  });

  it('is refused by strict checks if the replica count would drop', async () => {
    expect(await cluster.refusal('n1', { action: 'leave', node: 'n2' }, { commit: true })).toBe(
      'the plan was not started: namespace default would have 2 replicas, not 3',
    );
    await cluster.change(
      'n1',
      { action: 'leave', node: 'n2' },
      { commit: true, checks: 'enabled' },
    );
    await cluster.planEnds();
    await expectAll('n1');
  });
});

describe('a dead node', () => {
  it('can be removed, and its data is re-replicated from live nodes', async () => {
    await cluster.join('n4');
    await cluster.change('n1', { action: 'commit' });
    await cluster.planEnds();
    await cluster.lose('n2');
    await cluster.change('n1', { action: 'remove', node: 'n2' }, { commit: true });
    await cluster.planEnds();
    expect(cluster.members('n1')).toEqual(['n1 normal', 'n2 removed', 'n3 normal', 'n4 normal']);
    await expectAll('n1');
  });

  it('can be restaged from leave to remove, and from remove to forget', async () => {
    await cluster.join('n4');
    await cluster.change('n1', { action: 'commit' });
    await cluster.planEnds();
    await cluster.change('n1', { action: 'leave', node: 'n2' });
    await cluster.lose('n2');
    const { staged } = await cluster.change('n3', { action: 'remove', node: 'n2' });
    expect(staged.map(({ text }) => text)).toEqual(['n2 is removed']);
    expect(await cluster.refusal('n3', { action: 'remove', node: 'n2' })).toContain(
      'n2 is already staged to leave or be replaced (n2 is removed)',
    );
    const forgotten = await cluster.change('n3', { action: 'forget', node: 'n2' });
    expect(forgotten.staged.map(({ text }) => text)).toEqual(['n2 is forgotten']);
    await cluster.change('n1', { action: 'commit' });
    await cluster.planEnds();
    await expectAll('n3');
  });

  it('cannot be removed if it is actually alive', async () => {
    expect(await cluster.refusal('n1', { action: 'remove', node: 'n2' }, { commit: true })).toMatch(
      /^the plan was not started: n2 is alive according to /,
    );
  });

  it('can be replaced by a node that takes exactly its tokens', async () => {
    await cluster.lose('n2');
    const dead = cluster.view('n1').metadata.members.find(({ name }) => name === 'n2');
    await cluster.join('n4');
    await cluster.change('n1', { action: 'replace', node: 'n2', by: 'n4' }, { commit: false });
    await cluster.change('n1', { action: 'commit' });
    await cluster.planEnds();
    expect(cluster.members('n3')).toEqual(['n1 normal', 'n2 removed', 'n3 normal', 'n4 normal']);
    const { members } = cluster.view('n3').metadata;
    expect(members.find(({ name }) => name === 'n4')?.tokens).toEqual(dead?.tokens);
    expect(dead?.tokens).not.toEqual([]);
    await expectAll('n4');
  });

  it('is refused with KV_IDENTITY_REMOVED if it returns after removal', async () => {
    await cluster.lose('n2');
    await cluster.change(
      'n1',
      { action: 'remove', node: 'n2' },
      { commit: true, checks: 'enabled' },
    );
    await cluster.planEnds();
    expect((await cluster.startRefused('n2')).code).toBe('KV_IDENTITY_REMOVED');
  });

  it('does not report a complete handover if it returns during its replacement', async () => {
    await cluster.lose('n2');
    await cluster.join('n4');
    await cluster.change('n1', { action: 'replace', node: 'n2', by: 'n4' });
    await cluster.change('n1', { action: 'commit' });
    const dead = await cluster.run(cluster.start('n2'));
    await cluster.until(() => dead.ended() !== undefined, MOVE_MS);
    expect(cluster.reasonOf(dead).code).toBe('KV_IDENTITY_REMOVED');
    expect(cluster.reasonOf(dead).message).not.toContain('the other nodes have all its data');
  });

  it('cannot be decommissioned', async () => {
    await cluster.lose('n2');
    const how = { commit: true, checks: 'skip' } as const;
    expect(await cluster.refusal('n1', { action: 'leave', node: 'n2' }, how)).toBe(
      'the plan was not started: n2 is down and cannot hand over data: remove it, or start it first',
    );
  });
});

describe('dead nodes that leave some ranges with one owner', () => {
  const lost = ['n2', 'n3'];

  beforeEach(async () => {
    cluster = await ChangingCluster.of(5);
    for (const name of lost) await cluster.lose(name);
  });

  it('cannot be removed, because that owner may lack writes', async () => {
    for (const node of lost) await cluster.change('n1', { action: 'remove', node });
    expect(await cluster.refusal('n1', { action: 'commit' })).toMatch(
      /^the plan was not started: \d+ of \d+ moving ranges have too few live owners: start n\d( n\d)*, or remove them with --forget --stage if permanently lost$/,
    );
  });

  it('can be forgotten, and the remaining data is re-replicated', async () => {
    for (const node of lost) await cluster.change('n1', { action: 'forget', node });
    const { preview, plan } = await cluster.change('n4', { action: 'commit' });
    expect(plan?.changes.map(({ text }) => text)).toEqual(['n2 is forgotten', 'n3 is forgotten']);
    expect(preview?.nodes).toHaveLength(5);
    await cluster.planEnds();
    expect(cluster.members('n5').filter((one) => one.endsWith('removed'))).toHaveLength(2);
    await expectAll('n1');
    await cluster.put('n1', 'after', 'v');
    expect(await cluster.get('n5', 'after', 'all')).toBe('v');
  });

  it('cause a data loss warning before they are forgotten', async () => {
    for (const node of lost) await cluster.change('n1', { action: 'forget', node });
    const { preview } = await cluster.change('n4', { action: 'commit' }, { dryRun: true });
    const quorum = preview?.checks.find(({ name }) => name === 'quorum');
    expect(quorum).toMatchObject({ passed: true, code: 'KV_IRREVERSIBLE' });
    expect(quorum?.message).toMatch(
      /^\d+ of \d+ moving ranges have too few owners left: acknowledged writes that reached only n\d n\d will be lost for good$/,
    );
  });

  it('do not allow a live node to be forgotten', async () => {
    expect(await cluster.refusal('n1', { action: 'forget', node: 'n4' }, { commit: true })).toMatch(
      /^the plan was not started: n4 is alive according to /,
    );
  });
});

describe('vnodes', () => {
  beforeEach(async () => {
    cluster = await ChangingCluster.of(5);
  });

  const tokensOf = (name: string): readonly number[] =>
    cluster.view('n1').metadata.members.find((member) => member.name === name)?.tokens ?? [];

  it('move to another node with their data', async () => {
    const moves = tokensOf('n1')
      .slice(0, 4)
      .map((token) => ({ token, to: 'n2' }));
    const { plan, preview } = await cluster.change(
      'n3',
      { action: 'rebalance', moves },
      { commit: true },
    );
    expect(plan?.changes.map(({ text }) => text)).toEqual(['4 vnodes change hands']);
    expect(preview?.movingRanges).toBeGreaterThan(0);
    await cluster.planEnds();
    for (const { token } of moves) {
      expect(tokensOf('n1')).not.toContain(token);
      expect(tokensOf('n2')).toContain(token);
    }
    await expectAll('n4');
    await cluster.until(() => cluster.isInPlace(), MOVE_MS);
  });

  it('do not move if they were chosen for a stale ring or a node would have none left', async () => {
    const [token = 0] = tokensOf('n1');
    const moved = (...moves: readonly { readonly token: number; readonly to: string }[]) =>
      cluster.refusal('n3', { action: 'rebalance', moves }, { dryRun: true });
    const changed = 'the ring has changed since these vnodes were chosen';
    expect(await moved({ token, to: 'n1' })).toBe(changed);
    expect(await moved({ token: token + 4096, to: 'n2' })).toBe(changed);
    expect(await moved(...tokensOf('n1').map((one) => ({ token: one, to: 'n2' })))).toBe(
      'n1 would own no vnodes: have it leave instead',
    );
  });
});

describe('the replication factor of a namespace', () => {
  it('must be positive and name a known data centre, and a decrease is reported', async () => {
    const about = { action: 'replicate', namespace: 'default' } as const;
    const nowhere = { ...about, replication: { dc9: 3 } };
    expect(await cluster.refusal('n1', nowhere, { dryRun: true })).toBe(
      'the replication of default names an unknown data centre, dc9: the cluster has dc1',
    );
    const none = { ...about, replication: { dc1: 0 } };
    expect(await cluster.refusal('n1', none)).toContain('asks for 0 replicas in dc1');
    const fewer = { ...about, replication: { dc1: 1 } };
    const { preview } = await cluster.change('n1', fewer, { commit: true, dryRun: true });
    expect(preview?.checks).toContainEqual({
      name: 'copies',
      passed: true,
      message: 'namespace default will have 1 replica, not 3, as requested',
    });
  });

  it('can be lowered and raised by a plan', async () => {
    const fewer = { action: 'replicate', namespace: 'default', replication: { dc1: 2 } } as const;
    await cluster.change('n1', fewer, { commit: true });
    await cluster.planEnds();
    await expectAll('n1');
    await cluster.until(() => cluster.isInPlace(), MOVE_MS);
    expect(KEYS.every((key) => cluster.replicas('n1', key).length === 2)).toBe(true);
    const more = { ...fewer, replication: { dc1: 3 } };
    await cluster.change('n2', more, { commit: true });
    await cluster.planEnds();
    await expectAll('n3');
    expect(KEYS.every((key) => cluster.replicas('n1', key).length === 3)).toBe(true);
  });
});
