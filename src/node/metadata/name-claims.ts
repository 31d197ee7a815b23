import { KvError } from '../../core/errors.js';
import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import type {
  ClusterMetadata,
  Member,
  NodeDescriptor,
} from '../../core/metadata/cluster-metadata.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { inPlaceStep } from '../../core/rebalance/in-place.js';
import type { NodeReport } from '../../core/views/node-views.js';
import type { Clock } from '../../env/clock.js';
import type { PeerDirectory } from '../services.js';

/** How long a claim lasts unless it is renewed. A waiting node renews it every two seconds. */
const CLAIM_MS = 6_000;

/**
 * Tracks new nodes that ask for the name of a silent member, at most one for each name. The log
 * records nothing until an operator decides, because the member's volume may only be unmounted.
 */
export class NameClaims {
  readonly #clock: Clock;
  readonly #peers: PeerDirectory;
  readonly #claims = new Map<string, { node: NodeDescriptor; untilMs: number }>();

  constructor(clock: Clock, peers: PeerDirectory) {
    this.#clock = clock;
    this.#peers = peers;
  }

  /** Probes a member, because a pod restarts sooner than gossip notices that it was gone. */
  async responds({ nodeId }: Member): Promise<boolean> {
    const link = this.#peers.linkTo(nodeId);
    try {
      await link?.control({ kind: 'probe' }, GOSSIP_LIMITS.probeMs);
      return link?.remote()?.nodeId === nodeId;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      return false;
    }
  }

  /** Notes a claim, and returns the error that makes the new node wait. */
  add(state: ClusterMetadata, holder: Member, node: NodeDescriptor): KvError {
    this.#claims.set(node.name, { node, untilMs: this.#clock.monotonicMs() + CLAIM_MS });
    return new KvError(
      'KV_PLAN_REFUSED',
      `${node.name} is already a member, but this directory does not have its data: mount its volume and restart, or if the data is lost, use another node to ${inPlaceStep(state, holder)}`,
    );
  }

  report(): NodeReport['claims'] {
    for (const [name, { untilMs }] of this.#claims)
      if (untilMs < this.#clock.monotonicMs()) this.#claims.delete(name);
    const nodes = [...this.#claims.values()].map(({ node }) => node);
    return nodes.length === 0 ? undefined : { nodes };
  }
}

/** Returns the nodes that still wait for a name according to any report, each once. */
export function claimantsIn(
  state: ClusterMetadata,
  reports: Iterable<Pick<NodeReport, 'claims'>>,
): readonly NodeDescriptor[] {
  const nodes = [...reports].flatMap(({ claims }) => claims?.nodes ?? []);
  const waiting = nodes.filter(({ nodeId }) => memberOf(state, nodeId) === undefined);
  return [...new Map(waiting.map((node) => [node.nodeId, node])).values()];
}
