import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';

/**
 * Average number of rounds between exchanges with a seed. Seeds reconnect two halves of a cluster
 * that lost track of each other.
 */
const SEED_EVERY = 10;

export interface Candidates {
  /** Up or suspect. */
  readonly live: readonly NodeId[];
  readonly down: readonly NodeId[];
  /** Well-known nodes, regardless of liveness. */
  readonly seeds: readonly NodeId[];
}

/** Returns a uniform random integer in [0, bound). */
export type Draw = (bound: number) => number;

/**
 * Selects distinct peers for one round: up to `fanout` random live nodes, and sometimes a down node
 * or a seed. The more nodes are down, the more likely it is to pick one. If several are down and
 * fewer than `fanout` are live, down nodes fill the free places. Otherwise it would take many
 * rounds to find, among the dead, the one that is reachable again.
 */
export function selectPeers(
  { live, down, seeds }: Candidates,
  fanout: number,
  draw: Draw,
): readonly NodeId[] {
  const chosen = new Set(sample(live, fanout, draw));
  // Above `downLinks`, a few more tries would rarely find a live node, and each would keep a link
  // dialling.
  if (down.length > 1 && down.length <= GOSSIP_LIMITS.downLinks && live.length < fanout)
    for (const peer of sample(down, fanout - live.length, draw)) chosen.add(peer);
  else if (down.length > 0 && draw(live.length + 1) < down.length)
    chosen.add(down[draw(down.length)]!);
  if (seeds.length > 0 && (chosen.size === 0 || draw(SEED_EVERY) === 0))
    chosen.add(seeds[draw(seeds.length)]!);
  return [...chosen];
}

/**
 * Samples `count` distinct items uniformly with Floyd's algorithm. Returns all items if there are
 * no more than `count`.
 */
export function sample<T>(items: readonly T[], count: number, draw: Draw): readonly T[] {
  if (items.length <= count) return items;
  const chosen = new Set<number>();
  for (let last = items.length - count; last < items.length; last++) {
    const index = draw(last + 1);
    chosen.add(chosen.has(index) ? last : index);
  }
  return [...chosen].map((index) => items[index]!);
}
