import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { MemberCaller } from '../../../../src/cli/member-caller.js';
import { followPlan } from '../../../../src/cli/rebalance/plan-follower.js';
import { KvError } from '../../../../src/core/errors.js';
import { ChangingCluster } from '../../../support/cluster/changing-cluster.js';

describe('an aborted plan watch', () => {
  it('reports nothing more, even for a response in flight', async () => {
    const cluster = await ChangingCluster.of(3);
    await cluster.join('n4');
    const { plan } = await cluster.change('n1', { action: 'commit' });
    if (plan === undefined) throw new Error('expected a plan to start');
    const { client } = cluster.client('c1');
    const caller = new MemberCaller(client, await cluster.run(client.describe()));
    const leaving = new AbortController();
    const messages: string[] = [];
    const followed = followPlan(
      {
        query: async (query) => {
          const response = await caller.query(query);
          leaving.abort(new Error('left'));
          return response;
        },
      },
      plan,
      {
        seen: async () => void messages.push('seen'),
        lost: async () => void messages.push('lost'),
        signal: leaving.signal,
      },
    );
    await expect(cluster.run(followed)).rejects.toThrow();
    expect(messages).toEqual([]);
  });
});

describe('a cancelled rebalance', () => {
  it('is reported as cancelled, although membership does not show it', async () => {
    const cluster = await ChangingCluster.of(3);
    const member = cluster.view('n1').metadata.members.find(({ name }) => name === 'n1');
    const moves = (member?.tokens ?? []).slice(0, 1).map((token) => ({ token, to: 'n2' }));
    const { plan } = await cluster.change('n1', { action: 'rebalance', moves }, { commit: true });
    if (plan === undefined) throw new Error('expected a plan to start');
    await cluster.change('n1', { action: 'cancel', plan: plan.id });
    const { client } = cluster.client('c1');
    const caller = new MemberCaller(client, await cluster.run(client.describe()));
    const followed = followPlan(caller, plan, {
      seen: async () => undefined,
      lost: async () => undefined,
      signal: new AbortController().signal,
    });
    await expect(cluster.run(followed)).resolves.toMatchObject({ end: 'cancelled' });
  });
});

describe('a watch whose node leaves', () => {
  it.each(['KV_USAGE', 'KV_ANSWER_LOST'] as const)(
    'moves to another member after %s',
    async (code) => {
      const cluster = await ChangingCluster.of(2);
      const { client } = cluster.client('c1');
      const described = await cluster.run(client.describe());
      // The simulator forwards no admin calls, so this stands in for the node that would.
      const askNode: typeof client.askNode = (endpoint, query) =>
        'node' in endpoint && endpoint.node === described.nodeId
          ? Promise.reject(new KvError(code, 'no such node'))
          : client.askNode(endpoint, query);
      const caller = new MemberCaller({ askNode }, described);
      const { viewedFrom } = await cluster.run(caller.query((node, ms) => node.topology(ms)));
      expect(viewedFrom).not.toBe(described.name);
    },
  );
});

it('the watch of a plan that a rollback has removed ends with a code', async () => {
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const query = async <T>(): Promise<T> => {
    nowMs += 40_000;
    if (nowMs > 120_000) throw new Error('still watching');
    return { epoch: 3 } as T;
  };
  const observer = { seen: vi.fn(), lost: vi.fn(), signal: new AbortController().signal };
  const followed = followPlan({ query }, { id: 9, changes: [] }, observer);
  await expect(followed).rejects.toMatchObject({ code: 'KV_UNAVAILABLE' });
});
