import type { KvError } from '../../core/errors.js';
import { WIRE_VERSION, type Hello } from '../../core/messages.js';
import { METADATA_FORMAT } from '../../core/metadata/cluster-metadata.js';
import type { LogHistory } from '../../core/metadata/recoveries.js';
import type { EventLog } from '../readiness/event-log.js';
import { Departure } from '../identity/departure.js';
import { OtherClusters } from '../identity/other-clusters.js';
import { PeerAdmission } from '../identity/peer-admission.js';
import { PeerMemoryWriter } from '../identity/peer-memory-writer.js';
import { FACT, FAILED } from '../membership/fact-names.js';
import { Membership } from '../membership/membership.js';
import { LogService } from '../metadata/metadata-service.js';
import { UnknownPeers } from '../metadata/unknown-peers.js';
import { SecurityAdmin } from '../security/security-admin.js';
import { Introduction } from './introduction.js';
import type { NodeResources } from './node-resources.js';

/** The services that track the cluster and its members. */
export interface ClusterServices {
  /**
   * Dependencies shared with other services. `Membership` appears under each interface that it
   * implements.
   */
  readonly shared: {
    readonly liveness: Membership;
    readonly peers: Membership;
    readonly directory: Membership;
    readonly events: EventLog;
    readonly others: OtherClusters;
  };
  readonly membership: Membership;
  readonly metadata: LogService;
  readonly peerMemory: PeerMemoryWriter;
  readonly admission: PeerAdmission;
  readonly introduction: Introduction;
  readonly unknownPeers: UnknownPeers;
  readonly departure: Departure;
  readonly security: SecurityAdmin;
  /** Builds the hello that this node sends to its peers. */
  readonly hello: () => Hello;
}

/** Creates gossip, the metadata log and peer admission, without starting them. */
export function wireCluster(resources: NodeResources): ClusterServices {
  const { env, directory, events, readiness, end } = resources;
  const { nodeId, name, boot, meta: storage, stored } = directory;
  // The hello includes the history of the metadata log.
  const hello = helloOf(
    resources,
    () => metadata.history(),
    () => introduction.isTentative(),
  );
  // Gossip triggers log pulls and identity checks, and both depend on gossip. The callbacks break
  // that cycle.
  const membership: Membership = new Membership({
    env,
    self: { nodeId, name, ...boot },
    events,
    lead: resources.lead,
    intervalMs: resources.gossipIntervalMs,
    addresses: { storage, stored: directory.addresses, onFailed: (error) => failLog(error) },
    onEpochSeen: (epoch, holder) => {
      metadata.observeEpoch(epoch, holder);
    },
    onPeerSeen: (seen) => {
      admission.onBootClaim(seen);
    },
    identityRefusalOf: (id) => admission.identityRefusalOf(id),
  });
  readiness.subscribe(() => {
    const hasFailed = readiness.failure() !== undefined || readiness.isStalled();
    if (hasFailed !== membership.hasFailed(nodeId))
      membership.setFact(FACT.disk, hasFailed ? FAILED : 'ok');
    // A stall also stops the metadata log, but only while it lasts.
    if (readiness.failure() === undefined && hasFailed !== membership.hasFailedLog(nodeId))
      membership.setFact(FACT.log, hasFailed ? FAILED : 'ok');
  });
  // The store is a separate database. If only the store fails, the node still applies committed
  // entries.
  const failLog = (error: KvError): void => {
    membership.setFact(FACT.log, FAILED);
    readiness.fail(error);
  };
  const shared = { liveness: membership, peers: membership, directory: membership, events };
  const log = { env, self: nodeId, storage, stored, onFatal: end, ...shared };
  const metadata: LogService = new LogService({
    ...log,
    abstains: directory.starts.abstains(),
    newerPeer: () => unknownPeers.newer(),
    readiness: { fail: failLog, refusesToVote: () => readiness.refusesToVote() },
  });
  const peerMemory = peerMemoryOf(resources, failLog);
  const admission: PeerAdmission = new PeerAdmission({
    own: hello,
    metadata: () => metadata.current()?.metadata,
    entryAt: (epoch) => metadata.entryAt(epoch),
    memory: peerMemory.memory,
    events,
    onOwnConflict: resources.endRefused,
  });
  const unknownPeers: UnknownPeers = new UnknownPeers({ ...env, tasks: resources.tasks }, metadata);
  const known = { ...shared, others: othersOf(resources) };
  const introduction: Introduction = new Introduction(resources, { unknownPeers, ...known });
  const departure = new Departure(directory);
  const stopping = resources.tasks.signal;
  const security = new SecurityAdmin({ ...env, ...shared, ownId: nodeId, metadata, stopping });
  const identity = { peerMemory, admission, introduction, unknownPeers, departure, hello };
  return { shared: known, membership, metadata, security, ...identity };
}

/** Creates the tracker for nodes of other clusters and registers its metric. */
function othersOf({ env, clusterId }: NodeResources): OtherClusters {
  const others = new OtherClusters(env.clock);
  env.metrics.gaugeFrom(
    {
      name: 'kv_node_other_clusters',
      help: 'Nodes of other clusters that respond at the address of a member or connect to this node.',
    },
    () => others.all().filter((one) => one.clusterId !== clusterId()).length,
  );
  return others;
}

function peerMemoryOf(
  { env, directory }: NodeResources,
  onFailed: (error: KvError) => void,
): PeerMemoryWriter {
  return new PeerMemoryWriter({
    storage: directory.meta,
    stored: directory.peers,
    clock: env.clock,
    onFailed,
  });
}

function helloOf(
  { directory, store, clusterId, addresses }: NodeResources,
  history: () => LogHistory | undefined,
  isTentative: () => boolean,
): () => Hello {
  return () => ({
    clusterId: clusterId(),
    nodeId: directory.nodeId,
    name: directory.name,
    ...directory.boot,
    sequence: store.openedSequence(),
    wireMin: WIRE_VERSION.min,
    wireMax: WIRE_VERSION.max,
    format: METADATA_FORMAT,
    history: history(),
    address: { host: addresses.host, port: addresses.peerPort },
    lineage: directory.starts.lineage(isTentative()),
  });
}
