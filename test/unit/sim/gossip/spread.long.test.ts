import { describe, expect, it } from 'vitest';
import { GOSSIP_LIMITS } from '../../../../src/core/gossip-limits.js';
import { FullExchange } from '../../../../src/sim/gossip/full-exchange.js';
import { roundsToReachAll } from '../../../../src/sim/gossip/spread.js';

describe('an update', () => {
  it.each([
    { nodes: 2, max: 2 },
    { nodes: 300, max: 6 },
    { nodes: 1000, max: 7 },
  ])('reaches all $nodes nodes within $max rounds at 5 % loss', ({ nodes, max }) => {
    for (const seed of [1, 2, 3]) {
      const rounds = roundsToReachAll({ nodes, loss: 0.05, seed });
      expect(rounds).toBeGreaterThan(0);
      expect(rounds).toBeLessThanOrEqual(max);
    }
  });

  it('takes the same rounds for the same seed, and more at higher loss', () => {
    const rounds = (loss: number): number => roundsToReachAll({ nodes: 200, loss, seed: 5 });
    expect(rounds(0.2)).toBe(rounds(0.2));
    expect(rounds(0.7)).toBeGreaterThan(rounds(0));
  });
});

describe('an exchange between full tables', () => {
  it('updates both peers, so the next exchange is smaller', () => {
    const exchange = new FullExchange(100);
    exchange.pass();
    const first = exchange.exchange(1);
    const again = exchange.exchange(2);
    expect(first.last).toBeGreaterThan(1000);
    expect(again.digests).toBe(first.digests);
    expect(again.response).toBeLessThan(first.response / 10);
    exchange.pass();
    expect(exchange.exchange(3).response).toBeGreaterThan(first.response / 2);
  });

  it('has no message over 64 KiB at any cluster size', () => {
    const exchange = new FullExchange(5000);
    exchange.pass();
    const { digests, response, last } = exchange.exchange(1);
    expect(Math.max(digests, response, last)).toBeLessThanOrEqual(GOSSIP_LIMITS.messageBytes);
  });
});
