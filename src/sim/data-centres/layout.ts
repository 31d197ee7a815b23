import type { Random } from '../../env/random.js';
import { dcOf } from '../faults/machine-list.js';
import type { NetworkOptions } from '../network.js';
import { chanceOf } from '../run/world.js';
import { pick } from '../workload/key-space.js';

/** The size of a cluster with several data centres. */
export interface Shape {
  readonly dcs: number;
  readonly nodes: number;
}

/** Nodes go to the data centres in turn, so these are 3+2, 3+3, 4+3, 2+2+2, 3+2+2 and 3+3+3. */
const SHAPES: readonly Shape[] = [
  { dcs: 2, nodes: 5 },
  { dcs: 2, nodes: 6 },
  { dcs: 2, nodes: 7 },
  { dcs: 3, nodes: 6 },
  { dcs: 3, nodes: 7 },
  { dcs: 3, nodes: 9 },
];

/** The delay between two data centres, in each direction. */
const LINK_MS = 40;

/** The shape that `--dcs random` gives a seed. */
export function shapeOf(seed: number): Shape {
  return pick(SHAPES, chanceOf(seed, 'shape'));
}

/** The replicas of a key in each data centre that has enough nodes: three, or sometimes two. */
export function replicationOf(random: Random): number {
  return pick([3, 3, 3, 2], random);
}

/** Adds the delay of the links between data centres to a network. */
export function withLinks(network: NetworkOptions, dcs: number): NetworkOptions {
  return {
    ...network,
    latencyMs: (from, to) =>
      network.latencyMs(from, to) + (dcOf(from, dcs) === dcOf(to, dcs) ? 0 : LINK_MS),
  };
}
