import type { NodeId } from '../metadata/cluster-metadata.js';
import { stateAfter } from '../rebalance/planned-state.js';
import { type LayoutMember, ringOf, type RingLayout } from './ring-layout.js';
import { allocateTokens } from './token-allocation.js';
import type { Place } from './topology.js';

/** A hypothetical membership change. */
export interface WhatIf {
  readonly remove: readonly NodeId[];
  readonly add: readonly (Place & { readonly name: string })[];
  /** Tokens per added node. */
  readonly vnodes: number;
}

/**
 * Returns the layout after a hypothetical change. Removals come first; then nodes join one at a
 * time, with tokens allocated as in a real cluster. A new node's name is also its id. `random`
 * returns numbers in [0, 1).
 */
export function layoutAfter(
  layout: RingLayout,
  { remove, add, vnodes }: WhatIf,
  random: () => number,
): RingLayout {
  const leaves = remove.map((nodeId) => ({ kind: 'leave', nodeId, isDead: false }) as const);
  const left = stateAfter(layout, leaves);
  return add.reduce<RingLayout>((state, joiner) => {
    const replication = { [joiner.dc]: state.settings.defaultReplicationFactor };
    const ring = ringOf(state);
    const tokens = allocateTokens({ ring, joiner, count: vnodes, replication, random });
    const member: LayoutMember = { ...joiner, nodeId: joiner.name, state: 'normal', tokens };
    return { ...state, members: [...state.members, member] };
  }, left);
}
