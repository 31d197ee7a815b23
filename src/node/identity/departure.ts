import type { KvError } from '../../core/errors.js';
import { LeftCluster } from '../../core/left-cluster.js';
import type { ClusterMetadata, NodeDescriptor } from '../../core/metadata/cluster-metadata.js';

/**
 * Tracks whether this node is leaving under a plan. If so, its removal means that it has left, and
 * is not a failure.
 */
export class Departure {
  readonly #self: Pick<NodeDescriptor, 'nodeId' | 'name'>;
  /** Name of the cluster that the node is leaving, according to the latest metadata. */
  #from: string | undefined;

  constructor(self: Pick<NodeDescriptor, 'nodeId' | 'name'>) {
    this.#self = self;
  }

  get isLeaving(): boolean {
    return this.#from !== undefined;
  }

  /**
   * Updates the state from new metadata. A node that is removed or replaced as dead is also
   * `leaving`, but does not count because it hands over no data.
   */
  note({ members, plan, clusterName }: ClusterMetadata): void {
    const state = members.find(({ nodeId }) => nodeId === this.#self.nodeId)?.state;
    // The epoch that removes the node no longer contains the plan, so keep the previous state.
    if (state === 'removed') return;
    const handsOver = plan?.changes.some(
      (one) => one.kind === 'leave' && one.nodeId === this.#self.nodeId && !one.isDead,
    );
    this.#from = state === 'leaving' && handsOver === true ? clusterName : undefined;
  }

  /**
   * Returns `LeftCluster` if a refusal means that the planned departure is complete. Peers may
   * refuse the node before it learns that the plan has finished.
   */
  endOf({ code }: KvError): KvError | undefined {
    if (code !== 'KV_IDENTITY_REMOVED' || this.#from === undefined) return undefined;
    return new LeftCluster(this.#self.name, this.#from);
  }
}
