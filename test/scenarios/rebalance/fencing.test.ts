import { beforeEach, describe, expect, it } from 'vitest';
import { BootedCluster, text } from '../../support/cluster/booted-cluster.js';

let cluster: BootedCluster;

beforeEach(async () => {
  // With four nodes and three replicas, removing a node moves every range that it held.
  cluster = await BootedCluster.of(4, 5);
  await cluster.execute('n1', { kind: 'put', key: 'first', value: 'v' });
  await cluster.scheduler.advance(5_000);
  expect(cluster.view('n1').metadata.voters).toHaveLength(3);
});

/** Picks a voter to isolate, a voter to propose and a non-voter to remove. */
function roles(): { readonly cutOff: string; readonly proposer: string; readonly gone: string } {
  const { voters, members } = cluster.view('n1').metadata;
  const nameOf = (id: string | undefined): string =>
    members.find((member) => member.nodeId === id)?.name ?? '';
  const gone = members.find((member) => !voters.includes(member.nodeId));
  return { cutOff: nameOf(voters[0]), proposer: nameOf(voters[1]), gone: gone?.name ?? '' };
}

/**
 * Removes a node while another is isolated, and waits until no message about the removal is in
 * flight.
 */
async function removeUnheard(): Promise<void> {
  const { cutOff, proposer, gone } = roles();
  cluster.isolate(cutOff);
  await cluster.remove(proposer, gone);
  await cluster.scheduler.advance(500);
  expect(cluster.epoch(cutOff)).toBeLessThan(cluster.epoch(proposer));
}

describe('fencing', () => {
  it('makes a stale coordinator catch up and write to the current owners', async () => {
    const { cutOff, proposer, gone } = roles();
    const key = cluster.keyWhere(cutOff, (replicas) => replicas.includes(gone));
    await removeUnheard();
    // The removed node may not have heard of it either, and would complete a stale quorum.
    if (cluster.find(gone) !== undefined) cluster.kill(gone);
    cluster.network.healAll();
    const put = await cluster.execute(cutOff, { kind: 'put', key, value: 'new' });
    expect(cluster.at(cutOff).metrics.value('kv_coordinator_replans_total')).toBe(1);
    expect(cluster.epoch(cutOff)).toBe(cluster.epoch(proposer));
    expect(cluster.replicas(cutOff, key)).not.toContain(gone);
    if (put.kind === 'written')
      expect(cluster.replicas(cutOff, key)).toEqual(expect.arrayContaining([...put.acks]));
    const got = await cluster.execute(proposer, { kind: 'get', key });
    expect(got.kind === 'read' ? text(got) : undefined).toBe('new');
  });

  it('lets an isolated stale coordinator neither read nor write', async () => {
    const { cutOff, proposer, gone } = roles();
    const key = cluster.keyWhere(cutOff, (replicas) => replicas.includes(gone));
    await cluster.execute(proposer, { kind: 'put', key, value: 'old', level: 'all' });
    await removeUnheard();
    for (const kind of ['put', 'get'] as const) {
      const failure = await cluster.failure(cluster.execute(cutOff, { kind, key, value: 'stale' }));
      expect(failure.code).toMatch(/^KV_(WRITE_TIMEOUT|READ_TIMEOUT|UNAVAILABLE)$/);
    }
    const got = await cluster.execute(proposer, { kind: 'get', key });
    expect(got.kind === 'read' ? text(got) : undefined).toBe('old');
  });

  it('makes a stale replica catch up before it acknowledges', async () => {
    const { cutOff, proposer } = roles();
    // In its stale view, the node is not a replica of this key.
    const key = cluster.keyWhere(cutOff, (replicas) => !replicas.includes(cutOff));
    await removeUnheard();
    expect(cluster.replicas(proposer, key)).toContain(cutOff);

    cluster.network.healAll();
    const put = await cluster.execute(proposer, { kind: 'put', key, value: 'new', level: 'all' });
    expect(put.kind === 'written' ? put.acks : []).toContain(cutOff);
    expect(cluster.epoch(cutOff)).toBe(cluster.epoch(proposer));
    expect(cluster.at(proposer).metrics.value('kv_coordinator_replans_total')).toBe(0);
  });
});
