import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { factOf, type EndpointState } from './endpoint-state.js';
import { FACT } from './fact-names.js';

/**
 * A boot number that no node reaches. The higher boot wins a merge, so a tombstone overrides all
 * other gossip about the node.
 */
const DEPARTED_BOOT = 0xffff_ffff;

/**
 * Builds the gossip tombstone for a node removed at `epoch`. `wallMs` is when this node learnt of
 * the removal.
 */
export function tombstoneOf(
  nodeId: NodeId,
  { epoch, wallMs }: { readonly epoch: number; readonly wallMs: number },
): EndpointState {
  return {
    nodeId,
    boot: DEPARTED_BOOT,
    nonce: '',
    heartbeat: 0,
    facts: [
      { name: FACT.departed, value: String(wallMs), version: 1 },
      { name: FACT.epoch, value: String(epoch), version: 2 },
    ],
  };
}

/** Whether the state marks the node as removed from the cluster. */
export function isTombstone(state: Pick<EndpointState, 'boot'>): boolean {
  return state.boot === DEPARTED_BOOT;
}

/**
 * Whether a tombstone has been gossiped long enough for every node to have seen it or its epoch.
 */
export function isTombstoneSpent(tombstone: EndpointState, wallMs: number): boolean {
  const departedMs = Number(factOf(tombstone, FACT.departed));
  // This form also expires tombstones with an invalid or far-future time.
  return !(Math.abs(wallMs - departedMs) <= GOSSIP_LIMITS.departedGossipMs);
}
