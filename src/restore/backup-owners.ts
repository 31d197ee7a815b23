import type { Namespace, NodeId } from '../core/metadata/cluster-metadata.js';
import { clusterViewOf, type ClusterView } from '../core/metadata/cluster-view.js';
import { ownerQuorums } from '../core/rebalance/owner-quorums.js';
import { ownedRanges } from '../core/rebalance/owner-ranges.js';
import { distanceBetween, RING_SIZE } from '../core/ring/token.js';
import type { BackupLogs } from './backup-log.js';

/** The owners of a token, as indexes of their logs. */
interface TokenOwners {
  /** The owners that take writes and have a log. */
  readonly writers: readonly number[];
  /** The owners that serve reads and form quorums; undefined for one without a log. */
  readonly voters: readonly (number | undefined)[];
  /** The number of voters that intersect every majority. */
  readonly needed: number;
}

/** Maps tokens to the logs of the nodes that owned them when a backup was taken. */
export class BackupOwners {
  readonly #view: ClusterView;
  readonly #sources: ReadonlyMap<NodeId, number>;
  readonly #dcs: ReadonlyMap<NodeId, string>;

  constructor({ metadata, logs }: BackupLogs) {
    this.#view = clusterViewOf(metadata);
    this.#sources = new Map(logs.map(({ nodeId }, source) => [nodeId, source]));
    this.#dcs = new Map(metadata.members.map(({ nodeId, dc }) => [nodeId, dc]));
  }

  of(namespace: Namespace, token: number): TokenOwners {
    const { write, read } = this.#view.ownersOf(namespace, token);
    const { home } = namespace;
    const voters = home === undefined ? read : read.filter((id) => this.#dcs.get(id) === home);
    return {
      writers: write.map((id) => this.#sources.get(id)).filter((source) => source !== undefined),
      voters: voters.map((id) => this.#sources.get(id)),
      needed: Math.ceil(voters.length / 2),
    };
  }

  /** Returns the share of the ring in which the logs may lack writes that a quorum acknowledged. */
  uncoveredShare(namespace: Namespace): number {
    let tokens = 0;
    const quorumsOf = ownerQuorums(this.#view.metadata);
    for (const { start, end, owners } of ownedRanges(this.#view, namespace)) {
      const isUncovered = quorumsOf(namespace, owners)
        .filter((quorum) => quorum.owners === owners.read)
        .some(
          ({ nodeIds, needed }) => nodeIds.filter((id) => !this.#sources.has(id)).length >= needed,
        );
      if (isUncovered) tokens += distanceBetween(start, end) || RING_SIZE;
    }
    return tokens / RING_SIZE;
  }
}
