import type { Namespace, NodeId } from '../core/metadata/cluster-metadata.js';
import { clusterViewOf, type ClusterView } from '../core/metadata/cluster-view.js';
import { ownerQuorums } from '../core/rebalance/owner-quorums.js';
import { ownedRanges } from '../core/rebalance/owner-ranges.js';
import type { Owners } from '../core/rebalance/owners.js';
import { distanceBetween, RING_SIZE } from '../core/ring/token.js';
import { memoize } from '../stdx/memoize.js';
import type { BackupLogs } from './backup-log.js';

/** What a backup says about its ring, and whose logs it has. */
export interface BackupRing extends Pick<BackupLogs, 'upToMs' | 'metadata'> {
  readonly logs: readonly { readonly nodeId: NodeId }[];
}

/** The owners of a token, as indexes of their logs. */
interface TokenOwners {
  /**
   * The owners that take writes and have a log, ordered by data centre and rack. Of equal records
   * the first wins, so a restore reads large values again from only one rack's logs.
   */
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
  /** By the index of the log. */
  readonly #ranks: readonly number[];

  constructor({ metadata, logs }: BackupRing) {
    this.#view = clusterViewOf(metadata);
    this.#sources = new Map(logs.map(({ nodeId }, source) => [nodeId, source]));
    this.#dcs = new Map(metadata.members.map(({ nodeId, dc }) => [nodeId, dc]));
    const racks = new Map(
      metadata.members.map(({ nodeId, dc, rack }) => [nodeId, `${dc} ${rack}`]),
    );
    const places = logs.map(({ nodeId }) => racks.get(nodeId));
    this.#ranks = places.map((place, source) => places.indexOf(place) * places.length + source);
  }

  of(namespace: Namespace, token: number): TokenOwners {
    return this.#mapperOf(namespace)(this.#view.ownersOf(namespace, token));
  }

  readonly #mapperOf = memoize((namespace: Namespace) =>
    memoize((owners: Owners) => this.#map(namespace, owners)),
  );

  #map({ home }: Namespace, { write, read }: Owners): TokenOwners {
    const voters = home === undefined ? read : read.filter((id) => this.#dcs.get(id) === home);
    return {
      writers: write
        .flatMap((id) => this.#sources.get(id) ?? [])
        .sort((a, b) => this.#ranks[a]! - this.#ranks[b]!),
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
