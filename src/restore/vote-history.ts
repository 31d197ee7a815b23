import { isAbove } from '../core/serial/paxos-rules.js';
import type { Vote } from '../core/serial/serial-messages.js';
import { compareVersions } from '../core/version/version.js';

/** One node's votes. `head` and `open` are what it stores at the current point of its log. */
interface NodeVotes<V> {
  head?: V | undefined;
  open?: V | undefined;
  /** The highest of the votes that are not recent. The cut never looks further. */
  settled?: V | undefined;
  recent: V[];
}

/**
 * Follows the Paxos state of one partition through the logs, and finds the votes that still count.
 *
 * A running node gives up a vote only for one with a higher ballot. A restore by node takes votes
 * back, and they stay in the segments. So a vote no longer counts once a removal has left its node
 * with nothing that high.
 */
export class VoteHistory<V extends Vote> {
  readonly #settledMs: number;
  readonly #nodes = new Map<number, NodeVotes<V>>();

  /** A ballot up to `settledMs` was issued before any log was sealed. */
  constructor(settledMs: number) {
    this.#settledMs = settledMs;
  }

  /** Adds a write, or without `vote` a removal. Each node's changes must arrive in log order. */
  add(source: number, kind: 'head' | 'open', vote: V | undefined): void {
    const node = this.#nodes.getOrInsert(source, { recent: [] });
    const before = node[kind];
    node[kind] = vote;
    if (vote === undefined) {
      const held = higher(node.head, node.open);
      const stands = (one: V): boolean => !isAbove(one.ballot, held?.ballot);
      // Every commit removes a proposal, so only a real loss may cost a pass over the list.
      if (before !== undefined && !stands(before)) node.recent = node.recent.filter(stands);
      if (node.settled !== undefined && !stands(node.settled)) node.settled = undefined;
      if (held !== undefined && held.ballot.ms <= this.#settledMs) node.settled = held;
    } else if (vote.ballot.ms > this.#settledMs) node.recent.push(vote);
    else node.settled = higher(node.settled, vote);
  }

  /** Returns the votes in the order of a `PartitionCut`. */
  standing(): V[] {
    return [...this.#nodes.values()]
      .flatMap(({ settled, recent }) => (settled === undefined ? recent : [settled, ...recent]))
      .sort(highestFirst);
  }
}

/** A restore by node gives its last decision the ballot of a later proposal that it cuts off. */
function highestFirst(a: Vote, b: Vote): number {
  return compareVersions(b.ballot, a.ballot) || compareVersions(a.version, b.version);
}

function higher<V extends Vote>(a: V | undefined, b: V | undefined): V | undefined {
  return a === undefined || (b !== undefined && highestFirst(b, a) < 0) ? b : a;
}
