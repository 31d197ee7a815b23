import type { KvError } from '../../core/errors.js';
import { LeftCluster } from '../../core/left-cluster.js';
import type { ClusterMetadata, NodeDescriptor } from '../../core/metadata/cluster-metadata.js';

/** Knows whether this node was to leave by a plan: then that it is removed is no failure, but how it learns that it has left. */
export class Departure {
  readonly #self: Pick<NodeDescriptor, 'nodeId' | 'name'>;
  /** The cluster that it leaves, as far as it has heard. */
  #from: string | undefined;

  constructor(self: Pick<NodeDescriptor, 'nodeId' | 'name'>) {
    this.#self = self;
  }

  /** Who is removed or replaced as a dead one is leaving as well, and has handed nothing over. */
  note({ members, plan, clusterName }: ClusterMetadata): void {
    const state = members.find(({ nodeId }) => nodeId === this.#self.nodeId)?.state;
    // The plan is gone from the state that removes it: what was known before holds.
    if (state === 'removed') return;
    const handsOver = plan?.changes.some(
      (one) => one.kind === 'leave' && one.nodeId === this.#self.nodeId && !one.isDead,
    );
    this.#from = state === 'leaving' && handsOver === true ? clusterName : undefined;
  }

  /** The good end that a refusal tells of; peers may refuse it before it has heard of the end of the plan. */
  endOf({ code }: KvError): KvError | undefined {
    if (code !== 'KV_IDENTITY_REMOVED' || this.#from === undefined) return undefined;
    return new LeftCluster(this.#self.name, this.#from);
  }
}
