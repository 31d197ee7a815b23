import { isUnstarted } from '../../core/backup/restore-state.js';
import { KvError, refusesIdentity } from '../../core/errors.js';
import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import { LIMITS } from '../../core/limits.js';
import type { ControlRequest, Hello } from '../../core/messages.js';
import type { Member, NodeAddresses } from '../../core/metadata/cluster-metadata.js';
import { acrossHosts } from '../../core/views/locations.js';
import type { PeerAddress, PeerLink } from '../../env/transport.js';
import { cloneError } from '../identity/hello-validation.js';
import type { OtherClusters } from '../identity/other-clusters.js';
import type { UnknownPeers } from '../metadata/unknown-peers.js';
import type { NodeReadiness } from '../readiness/node-readiness.js';
import type { NodeContext } from '../services.js';
import type { OpenedDirectory } from './open-directory.js';

/** What the services need from the `KvNode` that owns them. */
export interface NodeOwner {
  /** Returns an empty string until the node has joined its cluster. */
  readonly clusterId: () => string;
  /** Stops the node with a fatal error. */
  readonly end: (error: KvError) => void;
  /** Like `end`, for a peer's refusal of this node's identity, which later starts must obey. */
  readonly endRefused: (error: KvError) => void;
}

interface IntroductionParts extends NodeContext {
  readonly readiness: NodeReadiness;
  readonly owner: NodeOwner;
  readonly directory: OpenedDirectory;
  readonly addresses: NodeAddresses;
  readonly unknownPeers: UnknownPeers;
  readonly others: OtherClusters;
}

/**
 * Lets peers check a restarted node before it has any effect on the cluster. The node's first
 * hellos are tentative: peers check them but do not record the boot, and the node does not gossip.
 * Otherwise a copy that one peer refuses could make the others record its boot, and then refuse the
 * original.
 */
export class Introduction {
  readonly #parts: IntroductionParts;
  #isTentative: boolean;

  constructor(parts: IntroductionParts) {
    this.#parts = parts;
    this.#isTentative = parts.directory.plan.kind === 'member';
  }

  isTentative(): boolean {
    return this.#isTentative;
  }

  /**
   * Greets a few members, and this node's previous address, where the original may still run. It
   * also pulls the log from seeds that this node does not know. A refusal arrives through
   * `onRefused`, which fails the node's readiness.
   * @throws KvError if one of them refuses this node or has different metadata, or if most of them
   * run a release that this one does not work with
   */
  async run(seeds: readonly PeerAddress[]): Promise<void> {
    if (!this.#isTentative) return;
    const { directory, readiness, addresses: own } = this.#parts;
    const { members = [], voters = [] } = directory.stored.log.state ?? {};
    const present = members.filter(({ state }) => state !== 'removed');
    const self = present.filter(({ nodeId }) => nodeId === directory.nodeId);
    const rank = ({ nodeId }: Member): number => (voters.includes(nodeId) ? 0 : 1);
    const others = present.filter((one) => one !== self[0]).sort((a, b) => rank(a) - rank(b));
    // The first metadata of a restore by node has no addresses, so only the seeds lead to its members.
    const unlisted = seeds.flatMap(({ nodeId, host, port }) => {
      const member = present.find((one) => one.nodeId === nodeId);
      return member !== undefined && isUnstarted(member.addresses.peerPort) && !isUnstarted(port)
        ? { nodeId: member.nodeId, host, port }
        : [];
    });
    // A node without peers greets nobody: its copy is a separate cluster, and cannot disturb it.
    const greeted = (others.length > 0 ? [...self, ...acrossHosts(others, self[0])] : [])
      .slice(0, LIMITS.metadataPullPeers + 1)
      .map(({ nodeId, addresses: { host, peerPort: port } }) => ({
        nodeId,
        ...(directory.addresses.get(nodeId)?.[0] ?? { host, port }),
      }))
      .concat(unlisted.slice(0, LIMITS.metadataPullPeers))
      .filter(({ host, port }) => host !== own.host || port !== own.peerPort);
    const greet = (link: PeerLink): Promise<unknown> =>
      link.control({ kind: 'probe' }, LIMITS.metadataPullMs);
    const [replies] = await Promise.all([
      Promise.all(greeted.map((address) => this.#useNewLink(address, greet))),
      this.#parts.unknownPeers.pullFrom(seeds),
    ]);
    const failure = readiness.failure() ?? this.#refuseFork() ?? refusalOfMost(replies);
    if (failure !== undefined) throw failure;
    this.#isTentative = false;
  }

  /**
   * Checks a control request while either side is tentative. Only probes are allowed then. A fresh
   * copy of a running node looks like that node's next boot, so this node probes the sender's known
   * address. A reply with the same id and another nonce shows that the original still runs.
   * @throws KvError KV_CLONE, KV_NOT_READY
   */
  async check(from: Hello, { kind }: ControlRequest): Promise<void> {
    if (kind !== 'probe') throw new KvError('KV_NOT_READY', 'the node is starting');
    const { nodeId } = from;
    const known = this.#parts.liveness.addressesOf(nodeId);
    if (known === undefined || this.#parts.liveness.stateOf(nodeId) === 'down') return;
    const other = await this.#useNewLink(
      { nodeId, host: known.host, port: known.peerPort },
      async (link) => {
        await link.control({ kind: 'probe' }, GOSSIP_LIMITS.probeMs);
        return link.remote();
      },
    );
    if (other instanceof KvError || other?.nodeId !== nodeId || other.nonce === from.nonce) return;
    const refusal = cloneError(from);
    const message = `refused: ${refusal.message}`;
    this.#parts.events.emit({ kind: 'transport', severity: 'bad', message });
    throw refusal;
  }

  /** Ends this process if a peer has refused its identity. */
  onRefused(error: KvError, by: Hello | undefined): void {
    const { directory } = this.#parts;
    const { endRefused } = this.#parts.owner;
    if (!refusesIdentity(error.code)) return;
    if (this.#isTentative || error.code !== 'KV_CLONE') endRefused(error);
    // A twin with this node's id may stop it only while it is starting. Otherwise a copy could stop
    // the running original.
    else if (by?.nodeId !== directory.nodeId) endRefused(error);
  }

  /**
   * Refuses to start an abstaining node that has met a fork of its log. Old images that ran without
   * meeting a newer member may have decided an epoch for a second time.
   */
  #refuseFork(): KvError | undefined {
    const { directory } = this.#parts;
    const fork = this.#parts.others.all().find((one) => one.clusterId === directory.clusterId);
    if (fork === undefined || !directory.starts.abstains()) return undefined;
    return new KvError(
      'KV_CLUSTER_MISMATCH',
      `${fork.name} and this node have different metadata, because restored nodes changed it on their own: ` +
        `stop those nodes, restore their images again and give --accept-rollback at their first start, or else stop the side of ${fork.name} for good`,
    );
  }

  /** Uses a new link, because a link keeps its first hello. Returns the error of a failure. */
  async #useNewLink<T>(
    address: PeerAddress,
    use: (link: PeerLink) => Promise<T>,
  ): Promise<T | KvError> {
    const { transport, log } = this.#parts;
    const link = transport.link(address);
    try {
      return await use(link);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      log.debug('a greeting failed', { peer: address.nodeId, code: error.code });
      return error;
    } finally {
      link.close();
    }
  }
}

/**
 * Stops a rolling upgrade that skips a release at its first node, before it costs a quorum. A single
 * member that was left behind stops nobody.
 */
function refusalOfMost(replies: readonly unknown[]): KvError | undefined {
  const refusals = replies
    .filter((reply) => reply instanceof KvError)
    .filter(({ code }) => code === 'KV_FORMAT_UNKNOWN');
  return refusals.length > replies.length / 2 ? refusals[0] : undefined;
}
