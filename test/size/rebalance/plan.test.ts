import { describe, expect, it } from 'vitest';
import { descriptorOf, largeCluster, VNODES } from '../../../bench/size/large-cluster.js';
import { measurePlanSizes } from '../../../bench/size/plan.js';
import { GOSSIP_LIMITS } from '../../../src/core/gossip-limits.js';
import { LIMITS } from '../../../src/core/limits.js';
import { clusterViewOf } from '../../../src/core/metadata/cluster-view.js';
import { awaitNodes } from '../../../src/core/metadata/initial-nodes.js';
import { checkTokens } from '../../../src/core/metadata/member-rules.js';
import { chooseTokens } from '../../../src/node/metadata/token-choice.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { allSteps } from '../../../src/stdx/steps.js';

describe('a cluster of 300 and of 1,200 members', () => {
  const rows = measurePlanSizes(10);
  const costs = (operation: string, unit: string): readonly number[] =>
    rows.filter((row) => row.operation === operation).map((row) => row.costs[unit] ?? NaN);

  it("builds only a node's own repair groups, once for all namespaces", () => {
    for (const built of costs('repair groups', 'groups built'))
      expect(built).toBeLessThan(3.5 * VNODES);
  });

  it('gossips all heartbeats in one message', () => {
    const [small = NaN, large = NaN] = costs('gossip exchange', 'largest message bytes');
    expect(large).toBeLessThan(GOSSIP_LIMITS.messageBytes);
    expect(large / small).toBeCloseTo(4, 0);
  });

  it('has entries of constant size, and a snapshot that releases with a lower limit accept', () => {
    for (const bytes of costs('metadata', 'entry bytes')) expect(bytes).toBeLessThan(2_000);
    for (const bytes of costs('metadata', 'snapshot bytes'))
      expect(bytes).toBeLessThan(LIMITS.grpcReceiveBytes);
  });

  it('can wait for all members before it opens', () => {
    expect(awaitNodes({ ...largeCluster(3), opened: false }, 1_200).initialNodes).toBe(1_200);
  });
});

describe('a new epoch', () => {
  it('keeps the owners of a namespace unless a token has moved', () => {
    const state = largeCluster(30);
    const before = clusterViewOf(state);
    const members = structuredClone(state.members);
    const view = clusterViewOf({ ...state, members, placementEpoch: state.epoch + 1 }, before);
    const [first, last] = [state.namespaces[0]!, state.namespaces[9]!];
    expect(view.ownersOf(last, 0)).toBe(before.ownersOf(first, 0));
  });
});

describe('token allocation', () => {
  it('gives up balancing the first node of a rack, whose ranges span the whole ring', () => {
    const { members, settings } = largeCluster(120);
    const state = { members: members.filter(({ rack }) => rack !== 'rack0') };
    const random = new SeededRandom(1);
    let draws = 0;
    const nextFloat = random.nextFloat.bind(random);
    random.nextFloat = () => {
      draws += 1;
      return nextFloat();
    };
    const joiner = { state, settings, member: descriptorOf(0), vnodes: VNODES };
    checkTokens(allSteps(chooseTokens(joiner, random)), state.members);
    expect(draws).toBeLessThan(2 * VNODES);
  });

  it('refuses a node for which the ring has no room', () => {
    const state = largeCluster(LIMITS.ringTokens / 256, 256);
    const joiner = { state, settings: state.settings, member: descriptorOf(5_000), vnodes: 1 };
    expect(() => allSteps(chooseTokens(joiner, new SeededRandom(1)))).toThrow(
      expect.objectContaining({ code: 'KV_JOIN_REFUSED' }),
    );
  });
});
