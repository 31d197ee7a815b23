import { Flags } from '@oclif/core';
import { LIMITS } from '../../core/limits.js';
import type { RingPlan } from './measure-ring.js';
import { seedRange } from './sim-flags.js';
import { wholeWithin } from './within.js';

const NODES = [1, 2_000] as const;
const MAX_SEEDS = 100;

export const RING_FLAGS = {
  nodes: Flags.string({ char: 'n', summary: 'number of nodes, 1 to 2000', default: '300' }),
  vnodes: Flags.string({ summary: 'tokens per node, 1 to 256', default: '128' }),
  rf: Flags.string({ summary: 'replication factor, at most the number of nodes [default: 3]' }),
  racks: Flags.string({ summary: 'number of racks; nodes are distributed evenly', default: '1' }),
  seed: Flags.string({ summary: 'random seed [default: 1]', exclusive: ['seeds'] }),
  seeds: Flags.string({ summary: 'range of seeds, A..B; reports medians' }),
};

interface GivenFlags {
  readonly nodes: string;
  readonly vnodes: string;
  readonly rf: string | undefined;
  readonly racks: string;
  readonly seed: string | undefined;
  readonly seeds: string | undefined;
}

/** Builds the measurement plan from the flags. @throws KvError KV_USAGE */
export function ringPlan(flags: GivenFlags): RingPlan {
  const nodes = wholeWithin('--nodes', flags.nodes, NODES);
  const range = seedRange(flags.seed, flags.seeds) ?? { from: 1, to: 1 };
  const count = wholeWithin('--seeds', range.to - range.from + 1, [1, MAX_SEEDS]);
  return {
    nodes,
    vnodes: wholeWithin('--vnodes', flags.vnodes, [LIMITS.vnodesMin, LIMITS.vnodesMax]),
    replicationFactor: wholeWithin('--rf', flags.rf ?? Math.min(3, nodes), [1, nodes]),
    racks: wholeWithin('--racks', flags.racks, [1, nodes]),
    seeds: Array.from({ length: count }, (_, i) => range.from + i),
  };
}
