import { describe, expect, it } from 'vitest';
import { GOSSIP_LIMITS } from '../../../../src/core/gossip-limits.js';
import {
  isTombstone,
  isTombstoneSpent,
  tombstoneOf,
} from '../../../../src/node/membership/departed.js';
import {
  beat,
  factOf,
  mergeEndpoints,
  newEndpoint,
} from '../../../../src/node/membership/endpoint-state.js';

const ID = '00000000000000aa';
const NOW = 1_767_225_600_000;

describe('the tombstone of a departed node', () => {
  it('overrides any other state of the node, in either merge order', () => {
    const alive = beat(newEndpoint({ nodeId: ID, boot: 4_000_000_000, nonce: 'ffff' }));
    const tombstone = tombstoneOf(ID, { epoch: 7, wallMs: NOW });
    for (const merged of [mergeEndpoints(alive, tombstone), mergeEndpoints(tombstone, alive)]) {
      expect(isTombstone(merged)).toBe(true);
      expect(factOf(merged, 'epoch')).toBe('7');
    }
    expect(isTombstone(alive)).toBe(false);
  });

  it('expires after three days, or if its time is malformed or far in the future', () => {
    const tombstone = tombstoneOf(ID, { epoch: 7, wallMs: NOW });
    expect(isTombstoneSpent(tombstone, NOW + GOSSIP_LIMITS.departedGossipMs)).toBe(false);
    expect(isTombstoneSpent(tombstone, NOW + GOSSIP_LIMITS.departedGossipMs + 1)).toBe(true);
    expect(isTombstoneSpent(tombstone, NOW - GOSSIP_LIMITS.departedGossipMs - 1)).toBe(true);
    const garbled = { ...tombstone, facts: [{ name: 'departed', value: 'x', version: 1 }] };
    expect(isTombstoneSpent(garbled, NOW)).toBe(true);
  });
});
