import { describe, expect, it } from 'vitest';
import type { GetResult } from '../../../../src/client/get-result.js';
import { Dispatcher } from '../../../../src/client/operations/dispatcher.js';
import type { ClientResult } from '../../../../src/core/operations.js';
import { routedCaller } from '../../../../src/core/security/routed-caller.js';
import { SeededRandom } from '../../../../src/sim/seeded-random.js';
import { get } from '../../../support/coordinator/requests.js';
import { acknowledged, ScriptedNodes, type ScriptedOptions } from '../scripted-nodes.js';

/** A client whose key `k` is marked. Each value is the number of its request. */
async function marked(options: ScriptedOptions = {}, valueBytes = 1): Promise<ScriptedNodes> {
  const nodes = new ScriptedNodes(
    ({ node }, number): ClientResult => ({
      kind: 'read',
      found: true,
      value: new Uint8Array(valueBytes).fill(number),
      version: undefined,
      expiresAtMs: undefined,
      isHot: number === 0 || node === 'hot' || undefined,
      coordinator: node,
      tookMs: 1,
      trace: undefined,
    }),
    { hedge: false, ...options },
  );
  await nodes.end(nodes.client.get('k'));
  return nodes;
}

async function requestNumbers(nodes: ScriptedNodes, reads: Promise<GetResult>[]): Promise<unknown> {
  const results = await nodes.scheduler.settle(Promise.all(reads), 60_000);
  return results.map((result) => result.bytes()?.[0]);
}

describe('the reads of a key that a node has marked as hot', () => {
  it('share a request that starts after they did, for ten seconds', async () => {
    const nodes = await marked();
    const three = (): Promise<GetResult>[] => [1, 2, 3].map(() => nodes.client.get('k'));
    expect(await requestNumbers(nodes, three())).toEqual([1, 2, 2]);
    expect(nodes.client.stats().sharedReads).toBe(1);
    await nodes.scheduler.advance(10_000);
    expect(await requestNumbers(nodes, three())).toEqual([3, 4, 5]);
  });

  it('share nothing with another key, level or a traced read', async () => {
    const nodes = await marked();
    const { client } = nodes;
    const reads = [client.get('k'), client.get('k'), client.get('k', { level: 'all' })];
    await requestNumbers(nodes, [...reads, client.get('k', { trace: true }), client.get('j')]);
    expect(nodes.requests).toHaveLength(6);
  });

  it("share nothing between a router's callers", async () => {
    const nodes = await marked();
    const dispatcher = new Dispatcher({
      endpoints: [{ host: 'hot', port: 1 }],
      transport: nodes.transport,
      clock: nodes.process,
      random: new SeededRandom(1),
      routing: 'any',
      clusterChoice: 'first',
    });
    const readAs = async (user: string): Promise<unknown> => {
      const caller = routedCaller({ kind: 'password', user, salt: 's' }, 'address');
      const result = await dispatcher.run(get('k', 'quorum', { caller }), {});
      return result.kind === 'read' && nodes.requests[result.value?.[0] ?? 0]?.request.caller?.key;
    };
    await nodes.end(readAs('ada'));
    const users = ['ada', 'ada', 'bob', 'ada', 'bob', 'bob'];
    const sentFor = await nodes.end(Promise.all(users.map(readAs)));
    expect(sentFor).toEqual(users.map((user): unknown => expect.stringContaining(user)));
    expect(dispatcher.stats().sharedReads).toBe(2);
  });

  it('each get their own bytes, also of a large value', async () => {
    const nodes = await marked({}, 6 * 1024 * 1024);
    const reads = Array.from({ length: 6 }, async () => {
      const bytes = (await nodes.client.get('k')).bytes();
      const first = bytes?.[0];
      bytes?.fill(99, 0, 1);
      return first;
    });
    expect(await nodes.end(Promise.all(reads))).toEqual([1, 2, 2, 2, 2, 2]);
  });

  it('keep their own timeouts and cancellation', async () => {
    let responseMs = 1;
    const nodes = await marked({ responseMs: () => responseMs });
    const { client, scheduler } = nodes;
    responseMs = 500;
    const startMs = scheduler.nowMs();
    const controller = new AbortController();
    const first = client.get('k');
    const cancelled = nodes.end(client.get('k', { signal: controller.signal }));
    const [hurried, patient] = [client.get('k', { timeoutMs: 100 }), client.get('k')];
    scheduler.after(30, () => controller.abort());
    expect(await cancelled).toMatchObject({ code: 'KV_CANCELLED' });
    expect(await nodes.end(hurried)).toMatchObject({ code: 'KV_READ_TIMEOUT' });
    expect(scheduler.nowMs() - startMs).toBeCloseTo(100);
    expect(await requestNumbers(nodes, [first, patient])).toEqual([1, 2]);
  });
});

describe('a merged write', () => {
  it("puts the client's next write above the version that overwrote it", async () => {
    const nodes: ScriptedNodes = new ScriptedNodes((request) => ({
      ...acknowledged(request),
      overwrittenBy: { ms: aheadMs, logical: 0, writerHi: 0, writerLo: 1 },
    }));
    const aheadMs = nodes.process.wallMs() + 5_000;
    expect(await nodes.end(nodes.client.put('k', 'a'))).toHaveProperty('overwrittenBy.ms', aheadMs);
    await nodes.end(nodes.client.put('k', 'b'));
    expect(nodes.stamps()[1]).toMatchObject({ ms: aheadMs, logical: 1 });
  });
});
