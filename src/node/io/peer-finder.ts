import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { TaskGroup } from '../../env/task-group.js';
import type { HostPort } from '../../host/host-port.js';
import { describeAt } from '../../rpc/grpc-admin-calls.js';
import { formatAddress } from '../../stdx/address.js';
import type { KvNode } from '../node.js';
import type { SeedEnv } from './seeds.js';

export interface PeerFinderParts {
  readonly env: SeedEnv;
  readonly tasks: TaskGroup;
  readonly node: Pick<KvNode, 'nodeId' | 'clusterId' | 'peers' | 'unknownPeers'>;
  /** Client addresses from --join. */
  readonly join: readonly HostPort[];
}

/** Delay before each round of queries. */
const RETRY_MS = 2_000;
/** The delay once a peer responds. It may be as far behind as this node. */
const IN_CONTACT_MS = 30_000;

/**
 * Rediscovers peers when all nodes restart at new addresses. It polls the --join addresses until
 * gossip has told this node of every member. One peer of the running cluster is enough, even one
 * that joined while this node was down.
 */
export async function findPeers(parts: PeerFinderParts): Promise<void> {
  const { node, join, tasks } = parts;
  while (join.length > 0) {
    // Wait first: a node whose peers are reachable hears from them in this time and sends no query.
    await tasks.pause(node.peers.isAlone() ? RETRY_MS : IN_CONTACT_MS);
    if (tasks.isStopping() || !node.peers.missesMembers()) return;
    await Promise.all(join.map((endpoint) => query(endpoint, parts)));
  }
}

async function query(endpoint: HostPort, { env, node, tasks }: PeerFinderParts): Promise<void> {
  try {
    const view = await describeAt(endpoint, env, LIMITS.requestMs);
    // Trust only the responder's own address. Its addresses for other nodes may be stale.
    const there = view.nodes.find(({ nodeId }) => nodeId === view.nodeId);
    if (there === undefined || view.clusterId !== node.clusterId()) return;
    if (there.nodeId === node.nodeId || tasks.isStopping()) return;
    const address = { host: there.addressHost, port: there.peerPort };
    env.log[node.peers.isAlone() ? 'info' : 'debug'](
      `${there.name} is at ${formatAddress(address)}, according to ${formatAddress(endpoint)}`,
    );
    node.peers.setAddress(there.nodeId, address);
    await node.unknownPeers.pullFrom([{ nodeId: there.nodeId, ...address }]);
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    env.log.debug('a --join address is not responding', {
      address: formatAddress(endpoint),
      code: error.code,
    });
  }
}
